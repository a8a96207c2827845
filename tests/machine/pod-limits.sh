# shellcheck shell=bash disable=SC1091
# The containers of a pod share its limits on cgroup v2, with either cgroup driver of the engine; a privileged container's mounts reach the node.
. /story/lib.sh
make_image
install_skep

# $1 is the pod's cgroup, with UID for its uid.
check() {
  local uid cgroup code=0 allocate=(skep exec pair -c side -- busybox dd if=/dev/zero of=/dev/null bs=60M count=1)
  skep apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: { name: pair }
spec:
  terminationGracePeriodSeconds: 1
  resources: { limits: { memory: 100Mi, cpu: 900m } }
  containers:
  - { name: main, image: "local/box:1", command: [sleep, "1000000"] }
  - { name: side, image: "local/box:1", command: [sleep, "1000000"] }
YAML
  skep wait --for=condition=Ready pod/pair --timeout=240s || fail "the pod does not start"
  uid=$(skep get pod pair -o jsonpath='{.metadata.uid}')
  cgroup=/sys/fs/cgroup/${1/UID/${uid//-/}}
  systemctl daemon-reload
  [ "$(cat "$cgroup/cpu.max")" = "90000 100000" ] || fail "$cgroup has no CPU limit"
  skep cp -c main /etc/hostname pair:/tmp
  "${allocate[@]}"
  skep exec pair -c main -- busybox dd if=/dev/zero of=/dev/shm/held bs=1M count=60
  "${allocate[@]}" || code=$?
  [ "$code" = 137 ] || fail "the containers have more memory than their pod: exit code $code"
  skep delete pod pair
  [ ! -e "$cgroup" ] || fail "$cgroup is left"
  say "limited by $cgroup"
}

check system.slice/system-skep_UID.slice

skep apply -f - <<'YAML'
apiVersion: v1
kind: Pod
metadata: { name: mounter }
spec:
  restartPolicy: Never
  volumes: [{ name: host, hostPath: { path: /mnt } }]
  containers:
  - name: main
    image: local/box:1
    command: [sh, -c, "busybox mkdir /host/new && busybox mount -t tmpfs none /host/new"]
    securityContext: { privileged: true }
    volumeMounts: [{ name: host, mountPath: /host, mountPropagation: Bidirectional }]
YAML
eventually mountpoint /mnt/new
say "a Bidirectional mount has reached the node"

mkdir -p /etc/docker
echo '{"exec-opts": ["native.cgroupdriver=cgroupfs"]}' >/etc/docker/daemon.json
systemctl restart docker
rm /etc/docker/daemon.json
check docker/skep_UID
