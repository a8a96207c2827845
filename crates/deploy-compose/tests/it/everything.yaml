x-defaults: &defaults
  image: registry.internal/app:1
  stop_grace_period: 1m30s

services:
  web:
    <<: *defaults
    entrypoint: sh -c
    command: ["echo $$(date) $$HOME"]
    environment: {NODE: "{{.Node.Hostname}}", FORMAT: "{{.Level}}"}
    user: 1000:root
    labels: [team=shop]
    ports: ["80-81:8080-8081", "53:53/udp", "9000"]
    networks: [default, back]
    extra_hosts: {mail: 10.0.0.5, smtp: 10.0.0.5}
    tmpfs: /tmp:size=16m
    configs: [{source: site, mode: 0440}]
    security_opt: ["no-new-privileges:true"]
    depends_on:
      my_db: {condition: service_healthy}
    deploy:
      replicas: 4
      resources:
        limits: {cpus: 0.5, memory: 1.5g}
        reservations: {memory: 64M}
      placement:
        constraints: [node.labels.disk != hdd, node.platform.arch==x86_64]
        preferences: [{spread: node.labels.zone}]
        max_replicas_per_node: 2
      update_config: {parallelism: 2, delay: 5s, order: start-first, failure_action: rollback, monitor: 20s, max_failure_ratio: 0.3}

  my_db:
    <<: *defaults
    ports: ["127.0.0.1:5432:5432"]
    networks:
      back: {aliases: [sql]}
    volumes: ["data:/data", "backup:/backup:nocopy", "/etc/ssl:/etc/ssl:ro"]
    secrets: [password]
    healthcheck: {test: pg_isready, interval: 10s, start_period: 1m}

networks:
  back: {internal: true}

volumes:
  data:
  backup:
    driver_opts: {type: nfs, o: addr=10.0.0.9, device: ":/backup"}

configs:
  site: {content: hello}

secrets:
  password: {external: true}
