# Three nodes and their database on one machine. The project needs the package pg.
# Set CLUSTER_SECRET and DATABASE_PASSWORD (letters and digits) in deploy/.env, then: docker compose -f deploy/compose.yaml up --build -d
# Services on this machine connect to ws://127.0.0.1:7101, :7102 and :7103, and those in containers to ws://a:7101 and so on.

x-node: &node
  image: jobs
  build: { context: .., dockerfile: deploy/Dockerfile }
  secrets: [{ source: muster, uid: '1000', gid: '1000', mode: 0400 }]
  # For commands: docker compose -f deploy/compose.yaml exec a node_modules/.bin/muster ps
  environment: { MUSTER_NODES: 'ws://a:7101,ws://b:7101,ws://c:7101', MUSTER_SECRET_FILE: /run/secrets/muster }
  configs: [{ source: store, target: /run/store.json }]
  depends_on: { database: { condition: service_healthy } }
  stop_grace_period: 45s # longer than a drain, which takes up to 30 s
  restart: unless-stopped # also after a reboot
  mem_limit: 2g # a node runs as many jobs at a time as this allows
  healthcheck:
    test: [CMD, node, -e, "fetch('http://127.0.0.1:7180/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"]
    interval: 10s
    start_period: 2m

services:
  a:
    <<: *node
    command: >-
      --id a --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise a:7101,127.0.0.1:7101
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json
      --health-port 7180
    ports: ['127.0.0.1:7101:7101']
    volumes: ['node-a:/data']
  b:
    <<: *node
    command: >-
      --id b --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise b:7101,127.0.0.1:7102
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json
      --health-port 7180
    ports: ['127.0.0.1:7102:7101']
    volumes: ['node-b:/data']
  c:
    <<: *node
    command: >-
      --id c --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise c:7101,127.0.0.1:7103
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json
      --health-port 7180
    ports: ['127.0.0.1:7103:7101']
    volumes: ['node-c:/data']
  database:
    image: postgres:17
    environment: { POSTGRES_PASSWORD: '${DATABASE_PASSWORD:?}' }
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 2s, retries: 30 }
    volumes: ['database:/var/lib/postgresql/data']
    restart: unless-stopped
    mem_limit: 1g

volumes: { node-a, node-b, node-c, database } # Compose would take a name of one letter for a drive of Windows

configs:
  store:
    content: '{ "kind": "postgres", "url": "postgres://postgres:${DATABASE_PASSWORD:?}@database/postgres" }'

secrets:
  muster:
    environment: CLUSTER_SECRET # a file would keep its owner on the host, and the image's user could not read it
