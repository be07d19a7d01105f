# A worker node with the jobs of a project. In the project: docker build -f deploy/Dockerfile -t jobs .
# The full image has git, which npm needs for packages from a Git URL.
FROM node:24 AS packages
WORKDIR /srv/app
COPY package*.json *.tgz ./
RUN npm ci --omit=dev

FROM node:24-slim
WORKDIR /srv/app
RUN mkdir /data && chown 1000 /data
COPY --from=packages /srv/app/node_modules node_modules
COPY . .
# A number, so that Kubernetes sees that it is not root.
USER 1000
ENTRYPOINT ["node_modules/.bin/muster-worker", "--jobs", "jobs.mjs", "--data-dir", "/data"]
