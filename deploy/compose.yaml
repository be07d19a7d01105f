# Three nodes and their database on one machine. The project needs the package pg.
# Set DATABASE_PASSWORD (letters and digits), then: docker compose -f deploy/compose.yaml up --build
# Services on this machine connect to ws://127.0.0.1:7101, :7102 and :7103, and those in containers to ws://a:7101 and so on.

x-node: &node
  image: jobs
  build: { context: .., dockerfile: deploy/Dockerfile }
  secrets: [muster]
  configs: [{ source: store, target: /run/store.json }]
  depends_on: { database: { condition: service_healthy } }
  stop_grace_period: 45s # longer than a drain, which takes up to 30 s
  restart: on-failure

services:
  a:
    <<: *node
    command: >-
      --id a --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise a:7101,127.0.0.1:7101
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json --snapshots-in-logs
    ports: ['127.0.0.1:7101:7101']
    volumes: ['a:/data']
  b:
    <<: *node
    command: >-
      --id b --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise b:7101,127.0.0.1:7102
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json --snapshots-in-logs
    ports: ['127.0.0.1:7102:7101']
    volumes: ['b:/data']
  c:
    <<: *node
    command: >-
      --id c --secret /run/secrets/muster --listen ws://0.0.0.0:7101 --plaintext --advertise c:7101,127.0.0.1:7103
      --peers ws://a:7101,ws://b:7101,ws://c:7101 --logs /run/store.json --snapshots-in-logs
    ports: ['127.0.0.1:7103:7101']
    volumes: ['c:/data']
  database:
    image: postgres:17
    environment: { POSTGRES_PASSWORD: '${DATABASE_PASSWORD:?}' }
    healthcheck: { test: pg_isready -h 127.0.0.1 -U postgres, interval: 2s, retries: 30 }
    volumes: ['database:/var/lib/postgresql/data']
    restart: on-failure

volumes: { a, b, c, database }

configs:
  store:
    content: '{ "kind": "postgres", "url": "postgres://postgres:${DATABASE_PASSWORD:?}@database/postgres" }'

secrets:
  muster:
    file: ../secret # user 1000 must be able to read it
