"""The operator's stores read the real Vault over TLS, with each auth method and both versions of the KV engine."""

import os

from harness import apply, has_values, ok, operator, start, start_server, until

URL = "https://127.0.0.1:8200"


def reads(name: str, key: str, auth: object, **engine: str) -> None:
    vault = {"server": URL, "caProvider": {"type": "ConfigMap", "name": "vault", "key": "vault-ca.pem"}, "auth": auth, **engine}
    apply(operator("SecretStore", name, {"provider": {"vault": vault}}))
    apply(operator("ExternalSecret", name, {"secretStoreRef": {"name": name}, "dataFrom": [{"extract": {"key": key}}]}))
    has_values(name, password=engine.get("version", "v2").encode())


os.environ.update(VAULT_ADDR=URL, VAULT_TOKEN="root", VAULT_CACERT="vault-ca.pem")
start("vault server -dev-tls -dev-tls-cert-dir . -dev-root-token-id root", 8200)
start_server()
until("vault kv put 'secret/my db' password=v2")
ok("vault policy write read -", 'path "secret/*" { capabilities = ["read"] }')
ok("""
vault secrets enable -path plain -version 1 kv
vault kv put plain/db password=v1
vault auth enable approle
vault write auth/approle/role/shop policies=read role_id=shop
skep create secret generic vault -n shop --from-literal token=root --from-literal id=$(vault write -f -field secret_id auth/approle/role/shop/secret-id)
skep create configmap vault -n shop --from-file vault-ca.pem
skep create serviceaccount reader -n shop
skep create clusterrolebinding reviews --clusterrole system:auth-delegator --serviceaccount shop:reader
skep get configmap kube-root-ca.crt -o json | jq -r '.data[]' >cluster.crt
vault auth enable kubernetes
vault write auth/kubernetes/config kubernetes_host=https://127.0.0.1:7443 kubernetes_ca_cert=@cluster.crt disable_local_ca_jwt=true
vault write auth/kubernetes/role/shop policies=read bound_service_account_names=reader bound_service_account_namespaces=shop
""")
reads("token", "db", {"tokenSecretRef": {"name": "vault", "key": "token"}}, path="plain", version="v1")
reads("role", "secret/my db", {"appRole": {"roleId": "shop", "secretRef": {"name": "vault", "key": "id"}}})
reads("account", "my db", {"kubernetes": {"role": "shop", "serviceAccountRef": {"name": "reader"}}}, path="secret")

ok("vault lease revoke -sync -prefix auth/kubernetes; vault kv put 'secret/my db' password=next")
ok("skep annotate es account -n shop force-sync=1")
until("skep get secret account -n shop -o jsonpath={.data.password} | base64 -d", "next")
