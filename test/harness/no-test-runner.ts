// Set up before each file with real processes. Its services stand for those of users, and would get a temporary folder under a test runner.
// So a cluster with state whose jobs module is in this repository needs `temporary` or a `dataDir`.
delete process.env['VITEST'];
delete process.env['NODE_ENV'];
