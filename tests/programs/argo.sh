# shellcheck shell=bash
# Argo CD installs a repository twice, by client-side and by server-side apply. It mends drift, follows a commit, prunes and removes.
commit() { skep exec argo -c git -- sh -ec "cd /srv; $1; git add -A; git -c user.name=ci -c user.email=ci@example.com commit -qm change"; }
state() { skep get "applications.argoproj.io/$1" -o 'jsonpath={.status.sync.status} {.status.health.status} {.status.operationState.phase}'; }
target() { story=$1 skep get "${@:2}"; }
application() {
  skep apply -f - >/dev/null <<YAML
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: $1
  finalizers: [resources-finalizer.argocd.argoproj.io]
  annotations: { argocd.argoproj.io/compare-options: ServerSideDiff=$2 }
spec:
  project: default
  source: { repoURL: "git://localhost/.git", path: . }
  destination: { server: "https://kubernetes.default.svc", namespace: $1 }
  syncPolicy: { automated: { prune: true, selfHeal: true }, syncOptions: [CreateNamespace=true, ServerSideApply=$2] }
YAML
}

eventually commit 'git init -q; cp /files/*.yaml .'
skep apply -f - >/dev/null <<'YAML'
apiVersion: argoproj.io/v1alpha1
kind: AppProject
metadata: { name: default }
spec: { sourceRepos: ["*"], destinations: [{ server: "*", namespace: "*" }], clusterResourceWhitelist: [{ group: "*", kind: "*" }] }
YAML
application client-side false
application server-side true
for name in client-side server-side; do
  eventually prints "Synced Healthy Succeeded" state $name
  prints 1 target $name job/migrate -o 'jsonpath={.status.succeeded}' >/dev/null || fail "the hook of $name has not run"
  story=$name skep patch configmap/settings -p '{"data": {"version": "by hand"}}' >/dev/null
  eventually prints one target $name configmap/settings -o 'jsonpath={.data.version}'
done
commit 'rm dropped.yaml; sed -i "s/version: one/version: two/" shop.yaml'
skep annotate applications.argoproj.io --all argocd.argoproj.io/refresh=normal >/dev/null
for name in client-side server-side; do
  eventually prints two target $name pods -l app=web -o 'jsonpath={.items[*].metadata.labels.version}'
  eventually prints "Synced Healthy Succeeded" state $name
  prints "" target $name configmap/dropped --ignore-not-found >/dev/null || fail "$name is not pruned"
  skep delete "applications.argoproj.io/$name" --timeout 120s >/dev/null
  prints "" target $name deployment/web --ignore-not-found >/dev/null || fail "$name is not removed"
done
say "syncs with a hook and waves, mends, prunes and removes, by both kinds of apply"
