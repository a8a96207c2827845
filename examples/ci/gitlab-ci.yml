# For .gitlab-ci.yml. The runner needs skep, a route to the server, and the variables SKEP_SERVER_URL and SKEP_CA_BASE64: docs/security/ci.md
deploy:
  rules:
    - if: $CI_COMMIT_BRANCH == "main"
  id_tokens:
    ID_TOKEN: {aud: skep}
  variables:
    SKEP_CONFIG: skep.conf
  script:
    - |
      trap 'rm -f "$SKEP_CONFIG"' EXIT
      umask 077
      cat >"$SKEP_CONFIG" <<EOF
      clusters: [{name: ci, cluster: {server: "$SKEP_SERVER_URL", certificate-authority-data: "$SKEP_CA_BASE64"}}]
      users: [{name: ci, user: {token: "$ID_TOKEN"}}]
      contexts: [{name: ci, context: {cluster: ci, user: ci, namespace: shop}}]
      current-context: ci
      EOF
      skep fleet apply -f deploy/ -R --all --app shop --timeout 20m --rollback-on-failure
