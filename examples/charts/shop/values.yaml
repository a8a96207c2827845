web:
  # Serves /ready and /version on port 8080, and has wget.
  image: registry.internal/shop:v1
  minReplicas: 2
  maxReplicas: 4
database:
  # Has redis-server and redis-cli.
  image: registry.internal/redis:7
  size: 64Mi
ingress:
  enabled: true
  host: shop.internal
discount: 10
