# shellcheck shell=bash disable=SC1091
# kernel: cgroup_disable=memory
# Without the memory controller, as Raspberry Pi OS boots, pods run, and nothing claims that their memory is limited.
. /story/lib.sh
make_image
install_skep
names_remedy() { { "$@" || true; } | grep cgroup_enable=memory; }
eventually names_remedy journalctl -u skep
eventually names_remedy skep get nodes -o yaml
if names_remedy skep status; then fail "the node needs attention although no pod has a limit"; fi

skep apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: { name: limited }
spec:
  terminationGracePeriodSeconds: 1
  resources: { limits: { memory: 64Mi } }
  containers:
    - { name: main, image: "local/box:1", command: [sleep, "1000000"], resources: { limits: { memory: 32Mi } } }
    - { name: other, image: "local/box:1", command: [sleep, "1000000"] }
YAML
skep wait --for=condition=Ready pod/limited --timeout=240s || fail "the pod does not start"
eventually names_remedy skep events --for pod/limited
eventually names_remedy skep status
claimed=$(skep get pod limited -o 'jsonpath={.status.containerStatuses[*].resources.limits.memory}')
[ -z "$claimed" ] || fail "the status claims a limit of $claimed"
skep delete pod limited
say "the log, the node, the pod and skep status name the remedy"
