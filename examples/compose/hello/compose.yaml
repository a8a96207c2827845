# The stack of `./dev demo`, which makes the image.
x-server: &server
  image: registry.internal/api-gateway:${VERSION:-v2.2.0}
  healthcheck:
    test: wget -qO- http://127.0.0.1:8080/health

services:
  api:
    <<: *server
    deploy:
      replicas: 2

  site:
    <<: *server
    command:
      - sh
      - -ec
      - |
        version=$$(wget -qO- http://api:8080/api/version)
        echo "Hello from a stack. The API has version $$version." >/www/index.html
        exec /start
    ports: ["127.0.0.1:18081:8080"]
    depends_on:
      api: {condition: service_healthy}
