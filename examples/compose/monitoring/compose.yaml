# Prometheus, which finds an exporter on every node through DNS.
#   curl 'http://NODE:8084/api/v1/query?query=node_load1'
services:
  prometheus:
    image: prom/prometheus
    ports: ["8084:9090"]
    volumes: ["metrics:/prometheus"]
    configs:
      - {source: prometheus, target: /etc/prometheus/prometheus.yml}
    deploy:
      placement:
        constraints: [node.platform.os == linux]
      resources:
        limits: {memory: 512M}

  node_exporter:
    image: busybox:1
    command: httpd -f -p 9100 -h /www
    stop_grace_period: 1s
    read_only: true
    user: "65534"
    cap_drop: [ALL]
    environment:
      NODE: "{{.Node.Hostname}}"
    volumes:
      - /proc:/host/proc:ro
      - ./metrics.sh:/www/cgi-bin/metrics:ro
    deploy:
      mode: global

volumes:
  metrics:

configs:
  prometheus:
    content: |
      scrape_configs:
        - job_name: nodes
          scrape_interval: 3s
          metrics_path: /cgi-bin/metrics
          dns_sd_configs:
            - {names: [tasks.node_exporter], type: A, port: 9100, refresh_interval: 3s}
