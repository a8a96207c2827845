# Hosts for the comparison: the annotations of an Ingress, and the directives with the effect that ingress-nginx gives them.
# `location` and `server` are added to those blocks. `service` is the backend (default: web), `path` a pattern (default: all paths).
# `requests` are asked besides the generated ones: a method and a target, then headers, separated by ` | `.

plain: {}
unbuffered:
  annotations: {proxy-request-buffering: "off"}
  location: proxy_request_buffering off;
large:
  annotations: {proxy-body-size: 8m}
  location: client_max_body_size 8m;
alias:
  service: alias
vhost:
  annotations: {upstream-vhost: $service_name.$namespace.svc}
  host: $service_name.$namespace.svc

rewrite:
  path: /app(/|$)(.*)
  annotations: {rewrite-target: /$2, x-forwarded-prefix: /app}
  location: rewrite "(?i)/app(/|$)(.*)" /$2 break; proxy_set_header X-Forwarded-Prefix /app;
  requests: [GET /app, GET /APP/x?a=1, GET /app/caf%E9, GET /app/a%20b%3Fc, GET /app/z%C3%BCrich, GET /app/a/../b, GET /apple]
rewrite-away:
  path: /(.*)
  annotations: {rewrite-target: "https://new.example/$1"}
  location: rewrite "(?i)/(.*)" https://new.example/$1 break;
  requests: [GET /a/b?c=d]
moved:
  annotations: {permanent-redirect: "$scheme://new.$host$request_uri", permanent-redirect-code: "308"}
  location: return 308 $scheme://new.$host$request_uri;
  requests: [GET /a%2Fb?c=d, POST /]
parts:
  annotations: {temporal-redirect: "https://b.example$uri$is_args$args#$arg_b-$cookie_c-$http_x_d"}
  location: return 302 "https://b.example$uri$is_args$args#$arg_b-$cookie_c-$http_x_d";
  requests: [GET /a, "GET /a//b?a=1&B=2 | cookie: a=0; c=3 | x-d: 4"]

headers:
  annotations:
    configuration-snippet: &snippet |
      more_set_headers "X-Frame-Options: DENY" "X-Echo: $http_x_a";
      more_clear_headers X-Powered-By;
      add_header X-Success 1;
      add_header X-Always 2 always;
      proxy_set_header X-Route "$namespace/$service_name:$service_port $request_method";
      proxy_set_header X-Secret "";
      proxy_set_header X-Path $proxy_add_x_forwarded_for;
  location: *snippet
  requests: ["GET / | x-a: b | x-secret: c | x-forwarded-for: 192.0.2.1", GET /status/404, GET /status/302]

basic:
  annotations: {auth-type: basic, auth-secret: users, auth-realm: Staff only}
  location: &basic auth_basic "Staff only"; auth_basic_user_file users; proxy_set_header Authorization "";
  requests: &logins
    - GET /
    - GET / | user apr1:sésame
    - GET / | user md5:sésame
    - GET / | user sha256:sésame
    - GET / | user sha512:sésame
    - GET / | user bcrypt:sésame
    - GET / | user sha1:sésame
    - GET / | user plain:sésame
    - "GET / | user long:a password of more than sixteen bytes, with a colon:"
    - GET / | user apr1:wrong
    - GET / | user bcrypt:wrong
    - GET / | user sha512:wrong
    - GET / | user sha1:wrong
    - "GET / | user plain:"
    - GET / | user nobody:sésame
    - "GET / | authorization: Bearer abc"
    - "GET / | authorization: Basic !!!"
basic-and-list:
  annotations: {auth-type: basic, auth-secret: users, auth-realm: Staff only, allowlist-source-range: 192.0.2.0/24}
  location: [*basic, allow 192.0.2.0/24; deny all;]
  requests: [GET /, GET / | user apr1:sésame]
basic-or-list:
  annotations: {auth-type: basic, auth-secret: users, auth-realm: Staff only, allowlist-source-range: 192.0.2.0/24, satisfy: any}
  location: [*basic, allow 192.0.2.0/24; deny all; satisfy any;]
  requests: [GET /, GET / | user apr1:sésame]
listed:
  annotations: {auth-type: basic, auth-secret: users, auth-realm: Staff only, allowlist-source-range: 127.0.0.0/8, satisfy: any}
  location: [*basic, allow 127.0.0.0/8; deny all; satisfy any;]
  requests: [GET /]

login:
  annotations: &login
    auth-url: http://login.shop.svc.cluster.local/check?for=$host
    auth-response-headers: X-User, X-Question
  server: &ask |
    location = /_login {
      internal;
      proxy_pass_request_body off;
      proxy_set_header Content-Length "";
      proxy_set_header X-Forwarded-Proto "";
      proxy_set_header Host login.shop.svc.cluster.local;
      proxy_set_header X-Original-URL $scheme://$http_host$request_uri;
      proxy_set_header X-Original-Method $request_method;
      proxy_set_header X-Auth-Request-Redirect $request_uri;
      proxy_set_header X-Sent-From nginx-ingress-controller;
      proxy_set_header X-Request-ID $req_id;
      proxy_set_header X-Real-IP $remote_addr;
      proxy_set_header X-Forwarded-For $remote_addr;
      proxy_pass http://login/check?for=$host;
    }
  location: &request |
    auth_request /_login;
    auth_request_set $renewed $upstream_http_set_cookie;
    auth_request_set $user $upstream_http_x_user;
    auth_request_set $question $upstream_http_x_question;
    add_header Set-Cookie $renewed;
    proxy_set_header X-User $user;
    proxy_set_header X-Question $question;
  requests: &verdicts
    - GET /a?b=c
    - "GET /a?b=c | x-verdict: 200 | x-name: ann | cookie: s=1"
    - "POST /a | x-verdict: 202 | x-user: root | x_user: root | body 5"
    - "GET /status/404 | x-verdict: 200"
    - "GET / | x-verdict: 403"
    - "GET / | x-verdict: 302"
    - "GET / | x-verdict: 500"
sign-in:
  annotations: {<<: *login, auth-signin: "https://$host/start"}
  server:
    - *ask
    - location @start { add_header Set-Cookie $renewed; return 302 https://$host/start?rd=$scheme://$http_host$escaped_request_uri; }
  location: [*request, set_escape_uri $escaped_request_uri $request_uri; error_page 401 = @start;]
  requests: *verdicts
basic-or-login:
  annotations: {<<: *login, auth-type: basic, auth-secret: users, auth-realm: Staff only, satisfy: any}
  server: *ask
  location: [*basic, *request, satisfy any;]
  requests: ["GET / | x-verdict: 403", "GET / | x-verdict: 200", "GET / | user apr1:sésame | x-user: root"]

retries:
  service: flaky
  requests: [GET /, PUT / | body 100000, DELETE /]
no-retries:
  service: broken
  requests: [GET /, POST / | body 5]
retries-by-status:
  service: busy
  annotations: {proxy-next-upstream: error http_503 non_idempotent}
  location: proxy_next_upstream error http_503 non_idempotent;
  requests: [GET /, POST / | body 5]

pages:
  annotations: {default-backend: pages, custom-http-errors: "404,413"}
  location: proxy_intercept_errors on; error_page 404 = @page;
  server: |
    location @page {
      proxy_set_header Host $http_host;
      proxy_set_header X-Code 404;
      proxy_set_header X-Format $http_accept;
      proxy_set_header X-Original-URI $request_uri;
      proxy_set_header X-Namespace $namespace;
      proxy_set_header X-Ingress-Name $ingress_name;
      proxy_set_header X-Service-Name $service_name;
      proxy_set_header X-Service-Port $service_port;
      proxy_set_header X-Request-ID $req_id;
      proxy_set_header X-Forwarded-For $remote_addr;
      rewrite (.*) /? break;
      proxy_pass http://pages;
    }
  requests: ["GET /status/404?a=b | accept: text/html", GET /status/500]
