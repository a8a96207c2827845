# objects.yaml is what `skep convert -f compose.yaml earlier` of format 6 has made of this file.
x-web: &web {image: "skep-test/web:v1", stop_grace_period: 0s}
volumes: {data: {name: rows}}
services:
  db:
    <<: *web
    volumes: ["data:/data", "./compose.yaml:/etc/db.yaml", /cache]
    labels: {backup: daily}
    healthcheck: {test: [CMD, sh, -c, ":"], interval: 5s}
  web:
    <<: *web
    environment: {VERSION: "${VERSION:-1}"}
    depends_on: {db: {condition: service_healthy}}
  seed:
    <<: *web
    restart: "no"
    volumes: ["data:/data"]
    entrypoint: [sh, -c, "echo row >>/data/rows"]
