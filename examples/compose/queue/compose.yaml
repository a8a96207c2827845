# A queue with numbered workers, which square numbers. `--profile debug` adds a service that logs all commands.
#   curl 'http://NODE:8086/cgi-bin/square?12'      (again for the result)
services:
  queue:
    image: redis:7-alpine
    healthcheck:
      test: redis-cli ping

  api:
    extends: {file: common.yaml, service: client}
    image: busybox:1
    command: httpd -f -p 80 -h /www
    ports: ["8086:80"]
    volumes: ["./square.sh:/www/cgi-bin/square:ro"]

  worker:
    extends: {file: common.yaml, service: client}
    command: /worker.sh
    environment:
      WORKER: worker-{{.Task.Slot}}
    volumes: ["./worker.sh:/worker.sh:ro"]
    deploy:
      replicas: ${WORKERS:-2}

  monitor:
    extends: {file: common.yaml, service: client}
    command: redis-cli -h queue monitor
    profiles: [debug]
