# shellcheck shell=bash disable=SC2154
# The memory that replicated volumes add on the machine of their second copies, whose skep is a server too.
use_server a
count=4

# In KiB: skep's anonymous memory, and the kernel's slabs and virtual allocations.
memory_kib() {
  on b 'grep RssAnon /proc/$(systemctl show --property MainPID --value skep)/status; grep -E "^(SUnreclaim|VmallocUsed)" /proc/meminfo' |
    awk '{ sum[$1 == "RssAnon:"] += $2 } END { print sum[1], sum[0] }'
}

create_claim() {
  skep apply -f - <<YAML
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: $1, labels: {story: memory}, annotations: {volume.kubernetes.io/selected-node: a}}
spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 16Mi}}}
YAML
}

# One at a time: several at once keep the emulated servers from answering.
add_volumes() {
  local number
  for number; do
    eventually create_claim "memory-$number"
    eventually is_redundant "memory-$number"
  done
}

# The first one loads the module.
add_volumes 0
read -r own kernel < <(memory_kib)
# shellcheck disable=SC2046 # numbers
add_volumes $(seq $count)
read -r own_after kernel_after < <(memory_kib)
say "for each of $count volumes: $(((own_after - own) / count)) KiB in skep, $(((kernel_after - kernel) / count)) KiB in the kernel"
skep delete pvc --selector story=memory
