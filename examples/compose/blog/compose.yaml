# A blog: a job renders the posts into a volume, and nginx serves it. Edit a post and deploy again.
#   curl http://NODE:8085
services:
  render:
    image: busybox:1
    command: [sh, -c, 'echo "<h1>$$TITLE</h1>" | cat - /posts/* >/site/index.html']
    environment: [TITLE] # from .env
    network_mode: none
    volumes:
      - ./posts:/posts:ro
      - site:/site
    deploy:
      mode: replicated-job

  web:
    image: nginx:alpine
    restart: unless-stopped
    ports: ["${BLOG_PORT}:80"]
    volumes: ["site:/usr/share/nginx/html:ro"]
    depends_on:
      render: {condition: service_completed_successfully}

volumes:
  site:
