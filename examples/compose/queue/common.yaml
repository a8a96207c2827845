services:
  client:
    image: redis:7-alpine
    stop_grace_period: 1s
    depends_on:
      queue: {condition: service_healthy}
