# shellcheck shell=bash
# Vault stores its pod's token once, so that token has to last. A ServiceAccount logs in by both methods, until it is deleted.
account=/var/run/secrets/kubernetes.io/serviceaccount
issuer=https://kubernetes.default.svc.cluster.local
vault() { skep exec vault -- vault "$@"; }
log_in() { vault write -field=token "auth/$1/login" role=shop "jwt=$token"; }
token_days() {
  skep exec vault -- python3 -c "
import base64, json
claims = json.loads(base64.urlsafe_b64decode(open('$account/token').read().split('.')[1] + '=='))
print((claims['exp'] - claims['iat']) // 86400)"
}

eventually vault auth enable kubernetes
prints 365 token_days >/dev/null || fail "the pod's token lasts $(token_days) days"
{
  vault write auth/kubernetes/config "kubernetes_host=$issuer" disable_local_ca_jwt=true \
    "token_reviewer_jwt=@$account/token" "kubernetes_ca_cert=@$account/ca.crt"
  vault write auth/kubernetes/role/shop audience=vault bound_service_account_names=shop bound_service_account_namespaces=vault
  vault auth enable jwt
  vault write auth/jwt/config "oidc_discovery_url=$issuer" "oidc_discovery_ca_pem=@$account/ca.crt"
  vault write auth/jwt/role/shop role_type=jwt bound_audiences=vault user_claim=sub bound_subject=system:serviceaccount:vault:shop
} >/dev/null
token=$(skep create token shop --audience vault)
log_in kubernetes >/dev/null || fail "no login by TokenReview"
log_in jwt >/dev/null || fail "no login by the issuer's keys"
skep delete serviceaccount shop >/dev/null
[[ "$(log_in kubernetes 2>&1)" == *"permission denied"* ]] || fail "the token of a deleted ServiceAccount is not refused"
say "logins by TokenReview and by the issuer's keys"
