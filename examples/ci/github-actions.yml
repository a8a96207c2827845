# For .github/workflows/deploy.yml. The runner needs skep, and a route to the server: docs/security/ci.md
name: deploy
on:
  push:
    branches: [main]
permissions:
  contents: read
  id-token: write
jobs:
  deploy:
    runs-on: self-hosted
    env:
      SKEP_SERVER_URL: ${{ vars.SKEP_SERVER_URL }}
      SKEP_CA_BASE64: ${{ vars.SKEP_CA_BASE64 }}
      SKEP_CONFIG: skep.conf
    steps:
      - uses: actions/checkout@v4
      - run: |
          trap 'rm -f "$SKEP_CONFIG"' EXIT
          ID_TOKEN=$(curl -fsS -H "Authorization: bearer $ACTIONS_ID_TOKEN_REQUEST_TOKEN" "$ACTIONS_ID_TOKEN_REQUEST_URL&audience=skep" | jq -er .value)
          umask 077
          cat >"$SKEP_CONFIG" <<EOF
          clusters: [{name: ci, cluster: {server: "$SKEP_SERVER_URL", certificate-authority-data: "$SKEP_CA_BASE64"}}]
          users: [{name: ci, user: {token: "$ID_TOKEN"}}]
          contexts: [{name: ci, context: {cluster: ci, user: ci, namespace: shop}}]
          current-context: ci
          EOF
          skep fleet apply -f deploy/ -R --all --app shop --timeout 2m --rollback-on-failure
