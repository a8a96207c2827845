# shellcheck shell=bash disable=SC1091
# packages: selinux-policy-default policycoreutils
# kernel: security=selinux enforcing=0
# seconds: 900
# With SELinux enforcing, a confined pod uses all files that skep gives it, and a hostPath keeps its label.
. /story/lib.sh
trap '[ $? = 0 ] || journalctl -b --no-pager | grep "avc:.*permissive=0" | tail -n 30' EXIT
mkdir -p /etc/docker /srv/own/part
echo private >/srv/own/part/file
# Debian's policy lets the engine mount no other type. The category distinguishes this label from skep's.
chcon -R -t container_file_t -l s0:c7 /srv/own
echo '{ "selinux-enabled": true }' >/etc/docker/daemon.json
systemctl restart docker
make_image
setenforce 1
docker run --rm --network none local/box:1 echo "the engine runs containers" || fail "the policy stops the engine itself"
install_skep
before=$(ls -RZa /srv/own)

skep apply -f - <<'YAML'
{ apiVersion: v1, kind: Secret, metadata: { name: word }, stringData: { word: first } }
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: data }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 16Mi } } }
---
apiVersion: v1
kind: Pod
metadata: { name: confined }
spec:
  terminationGracePeriodSeconds: 1
  automountServiceAccountToken: true
  containers:
    - name: main
      image: local/box:1
      # The first run ends, so that one with other categories continues its files.
      command: [sh, -ec, "echo run >>/data/runs; echo run >>/scratch/runs; [ $(wc -l </data/runs) -gt 1 ]; exec sleep 1000000"]
      volumeMounts:
        - { name: data, mountPath: /data }
        - { name: scratch, mountPath: /scratch }
        - { name: secret, mountPath: /secret }
        - { name: own, mountPath: /own }
        - { name: own, mountPath: /part, subPath: part }
  volumes:
    - { name: data, persistentVolumeClaim: { claimName: data } }
    - { name: scratch, emptyDir: {} }
    - { name: secret, secret: { secretName: word } }
    - { name: own, hostPath: { path: /srv/own } }
YAML
inside() { skep exec confined -- sh -ec "$1"; }
eventually inside 'wc -l </scratch/runs | busybox grep 2'
inside 'busybox grep -q container_t /proc/1/attr/current' || fail "the container is not confined"
inside 'cat /etc/hosts /etc/resolv.conf /secret/word /var/run/secrets/kubernetes.io/serviceaccount/token; echo >/dev/termination-log' >/dev/null ||
  fail "the container cannot use its files"
skep apply -f - <<<'{ "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "word" }, "stringData": { "word": "second" } }'
eventually inside 'busybox grep second /secret/word'
[ "$(ls -RZa /srv/own)" = "$before" ] || fail "the hostPath was relabelled"
skep delete pod confined
setenforce 0
say "a confined pod has its files, and the machine's keep their labels"
