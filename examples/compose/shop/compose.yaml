# A web application with a database and a cache. A migration runs before the application starts.
#   DB_PASSWORD=... skep stack up --wait
#   curl http://NODE:8081/cgi-bin/products
services:
  web:
    image: busybox:1
    command: httpd -f -p 80 -h /www
    stop_grace_period: 1s
    ports: ["8081:80"]
    volumes: ["./products.sh:/www/cgi-bin/products:ro"]
    depends_on:
      migrate: {condition: service_completed_successfully}

  migrate:
    image: postgres:15-alpine
    command: /migrate.sh
    volumes: ["./migrate.sh:/migrate.sh:ro"]
    secrets: [db_password]
    depends_on:
      db: {condition: service_healthy}
      cache: {condition: service_healthy}

  db:
    image: postgres:15-alpine
    environment:
      POSTGRES_PASSWORD_FILE: /run/secrets/db_password
    secrets: [db_password]
    volumes: ["db_data:/var/lib/postgresql/data"]
    healthcheck:
      test: pg_isready -h db -U postgres
      start_period: 2m

  cache:
    image: redis:7-alpine
    healthcheck:
      test: [CMD, redis-cli, ping]

volumes:
  db_data:

secrets:
  db_password:
    environment: DB_PASSWORD
