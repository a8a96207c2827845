# A voting application: votes pass through Redis and a worker into PostgreSQL. Only the worker reaches the database.
#   curl 'http://NODE:8082/cgi-bin/vote?cats'; curl http://NODE:8083
services:
  vote:
    image: busybox:1
    command: httpd -f -p 80 -h /www
    stop_grace_period: 1s
    ports: ["8082:80"]
    networks: [front]
    configs:
      - {source: vote, target: /www/cgi-bin/vote, mode: 0555}
    depends_on:
      redis: {condition: service_healthy}
    deploy:
      replicas: 2

  redis:
    image: redis:7-alpine
    networks: [front]
    healthcheck:
      test: redis-cli ping

  worker:
    image: postgres:15-alpine
    command: sh /worker
    stop_grace_period: 1s
    environment: [PGHOST=db, PGUSER=postgres, "PGPASSWORD=${DB_PASSWORD:?choose a password}"]
    networks: [front, back]
    configs: [worker]
    volumes: ["results:/results"]
    depends_on:
      db: {condition: service_healthy}

  db:
    image: postgres:15-alpine
    environment:
      POSTGRES_PASSWORD: ${DB_PASSWORD}
    networks: [back]
    volumes: ["db-data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h 127.0.0.1 -U postgres
      start_period: 2m

  result:
    image: nginx:alpine
    ports: ["8083:80"]
    volumes: ["results:/usr/share/nginx/html:ro"]

networks:
  front:
  back:
    internal: true

volumes:
  db-data:
  results:

configs:
  vote: {file: vote.sh}
  worker: {file: worker.sh}
