# The real macOS and Windows. .ci/run checks everything else on Linux, where it can only imitate them.
name: systems

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest]
        node: [20, 24]
    runs-on: ${{ matrix.os }}
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-node@v4
        with:
          node-version: ${{ matrix.node }}
          cache: npm
      - name: Build and pack
        run: npm run pack
      - name: Install from the tarball and from Git, and run jobs, commands and the demo
        run: npm run test:long
      - name: Unit tests
        if: ${{ !cancelled() }}
        run: npm test && npm run test:full
        env:
          # These machines have no Redis or NATS, and where CI is set a skipped test fails the run.
          CI: ''
