# shellcheck shell=bash
# Starts the tests' device plug-in and its users. Needs IMAGE, with busybox, and STORE, a directory with plugin.py and `devices`.

quietly() { kubectl "$@" >/dev/null; }
ready() { quietly wait --timeout=100s --for=condition=Ready "pod/$1"; }
inside() { kubectl exec "$1" -c main -- sh -c "$2"; }

# cards CAPACITY/ALLOCATABLE
cards() { [ "$(kubectl get nodes -o 'jsonpath={..capacity.example\.com/card}/{..allocatable.example\.com/card}')" = "$1" ]; }

eventually() {
  local deadline=$((SECONDS + 100))
  until "$@" 2>/dev/null; do
    [ "$SECONDS" -lt "$deadline" ] || { echo "not within 100 s: $*"; kubectl get events; kubectl logs plugin; exit 1; } >&2
    sleep 0.5
  done
}

# The plug-in runs on the machine's Python. A kubelet has `device-plugins` in one place, whatever its directory is.
# plugin socket|registry
plugin() {
  local kubelet=${KUBELET_DIR:-/var/lib/kubelet}
  quietly apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: plugin}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: main
    image: $IMAGE
    command: [/usr/bin/python3, /store/plugin.py, $1]
    env: [{name: STORE, value: $STORE}]
    volumeMounts:
    - {name: plugins, mountPath: /device-plugins}
    - {name: registry, mountPath: /plugins_registry}
    - {name: resources, mountPath: /pod-resources}
    - {name: cdi, mountPath: /cdi}
    - {name: store, mountPath: /store}
    - {name: usr, mountPath: /usr, readOnly: true}
    - {name: lib, mountPath: /lib, readOnly: true}
    - {name: lib64, mountPath: /lib64, readOnly: true}
  volumes:
  - {name: plugins, hostPath: {path: /var/lib/kubelet/device-plugins, type: Directory}}
  - {name: registry, hostPath: {path: $kubelet/plugins_registry, type: Directory}}
  - {name: resources, hostPath: {path: $kubelet/pod-resources, type: Directory}}
  - {name: cdi, hostPath: {path: /var/run/cdi, type: DirectoryOrCreate}}
  - {name: store, hostPath: {path: $STORE}}
  - {name: usr, hostPath: {path: /usr}}
  - {name: lib, hostPath: {path: /usr/lib}}
  - {name: lib64, hostPath: {path: /usr/lib64}}
YAML
}

# user NAME COUNT [FIELD OF THE SPEC]
user() {
  quietly apply -f - <<YAML
apiVersion: v1
kind: Pod
metadata: {name: $1}
spec:
  ${3:-}
  containers:
  - name: main
    image: $IMAGE
    command: [sh, -c, 'trap exit TERM; sleep 1d & wait']
    env: [{name: OWNER, value: pod}]
    resources: {limits: {example.com/card: $2}}
YAML
}
