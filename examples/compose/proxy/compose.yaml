# A reverse proxy in front of two applications, which do not reach each other.
#   curl http://NODE:8087/; curl http://NODE:8087/api/
x-backend: &backend
  image: busybox:1
  command: httpd -f -p 8000 -h /www
  stop_grace_period: 1s
  expose: [8000]
  healthcheck:
    test: wget -qO- http://127.0.0.1:8000
  deploy:
    # nginx resolves names only when it starts, so it needs addresses that outlast updates.
    endpoint_mode: vip
    update_config: {order: start-first, failure_action: rollback}

services:
  proxy:
    image: nginx:alpine
    ports: ["8087:80"]
    networks: [site, api]
    volumes: ["./proxy.conf:/etc/nginx/conf.d/default.conf:ro"]
    depends_on: [site, rest_api]

  site:
    <<: *backend
    networks:
      site: {aliases: [www.internal]}
    configs: [{source: site, target: /www/index.html}]

  rest_api:
    <<: *backend
    networks: [api]
    configs: [{source: api, target: /www/index.html}]

networks:
  site:
  api:

configs:
  site: {content: "${GREETING:-Welcome}"}
  api: {content: '{"status": "ok"}'}
