# shellcheck shell=bash
# Functions for the commands of transcripts.
set -o pipefail
export REPOSITORY=$FILES/../../..

kubectl() { timeout 120 "$KUBECTL" "$@"; }

# field OBJECT JSONPATH
field() { kubectl get "$1" -o jsonpath="$2"; }

# `kubectl events`, which is an alpha command in the oldest version.
events() {
  if kubectl events --help >/dev/null 2>&1; then kubectl events "$@"; else kubectl alpha events "$@"; fi
}

# Saves the server's address and the credentials for `http`.
save_credentials() {
  setting() { kubectl config view --raw --minify -o jsonpath="{..$1}"; }
  setting cluster.server >server
  setting certificate-authority-data | base64 -d >ca.pem
  setting client-certificate-data | base64 -d >cert.pem
  setting client-key-data | base64 -d >key.pem
}

# http METHOD PATH [CURL OPTION]...: prints the body, then the status code. A relative path is in the namespace `default`.
http() {
  local method=$1 path=$2
  [[ $path == /* ]] || path=/api/v1/namespaces/default/$path
  curl -sS --http1.1 --max-time 60 --cacert ca.pem --cert cert.pem --key key.pem \
    -X "$method" -w '\n%{http_code}\n' "${@:3}" "$(<server)$path"
}

# send METHOD PATH SUBTYPE BODY [CURL OPTION]...
send() { http "$1" "$2" -H "Content-Type: application/$3" --data-binary "$4" "${@:5}"; }

# first NAME: the first string of this name in the JSON on standard input.
first() { grep -o "\"$1\":\"[^\"]*" | sed -n '1s/.*"//p'; }

# number NAME: the first number of this name in the JSON on standard input.
number() { grep -o "\"$1\":[0-9]*" | sed -n '1s/.*://p'; }

# jwt PART: the header (1) or the claims (2) of the token on standard input.
jwt() { cut -d. -f"$1" | tr -- '_-' '/+' | sed -e ':a' -e '/^\(....\)*$/!{s/$/=/;ba' -e '}' | base64 -d; }

# quietly COMMAND...: without warnings, of which skep has more than Kubernetes.
quietly() { "$@" 2>&1 | sed '/^Warning: /d'; }

# patch_metadata_by_status OBJECT: writes four fields of the metadata to /status, and prints those that come back.
patch_metadata_by_status() {
  local owner='{"apiVersion":"example.com/v1","kind":"Unserved","name":"owner","uid":"1"}'
  kubectl patch "$1" --subresource=status --type=merge \
    -p '{"metadata":{"annotations":{"a":"annotation"},"labels":{"a":"label"},"finalizers":["example.com/hold"],"ownerReferences":['"$owner"']}}' \
    -o jsonpath='{.metadata.annotations.a} {.metadata.labels.a} {.metadata.finalizers[?(@=="example.com/hold")]} {.metadata.ownerReferences[*].name}'
}

# put_unconditionally PATH: writes an object back without its resourceVersion, and prints the status code.
put_unconditionally() {
  http GET "$1" -w '' | sed 's/"resourceVersion": *"[0-9]*"/"resourceVersion":""/' | send PUT "$1" json @- -o /dev/null
}

# rewrite PATH: reads an object as protobuf and writes it back, again after a conflict with a controller. Prints the status code.
rewrite() {
  local type=vnd.kubernetes.protobuf code
  for _ in {1..9}; do
    http GET "$1" -H "Accept: application/$type" -o object.bin >/dev/null
    code=$(send PUT "$1" $type @object.bin -o /dev/null)
    [[ $code == *409 ]] || break
  done
  echo "$code"
}

# life_cycle PATH FIELDS [STATUS [NAME NAME]]: creates two objects; patches, watches, rewrites and deletes the first, and deletes the
# second as a collection. Prints the codes, the event, the count before and after, and `kept` if the status has kept its words `by hand`.
# kube-apiserver indents its answers to curl, hence another user agent.
life_cycle() {
  local one=$1/${4:-first} selected="$1?labelSelector=life=cycle" name revision
  living() { http GET "$selected" -A client | awk -v RS=, '/"creationTimestamp"/ {n++} /"deletionTimestamp"/ {n--} END {print n + 0}'; }
  for name in "${4:-first}" "${5:-second}"; do
    send POST "$1" yaml "{metadata: {name: '$name', labels: {life: cycle}}, $2}" -o /dev/null
  done
  living
  revision=$(http GET "$selected" -A client | first resourceVersion)
  send PATCH "$one" merge-patch+json '{"metadata":{"annotations":{"seen":"yes"}}}' -o /dev/null
  grep -m1 '"seen": *"yes"' < <(http GET "$selected&watch=1&timeoutSeconds=9&resourceVersion=$revision" -N -A client 2>/dev/null) | first type
  rewrite "$one"
  if [[ ${3:-} ]]; then
    send PATCH "$one/status" merge-patch+json "{\"status\":$3}" | grep -o 'by hand' | sed 's/.*/kept/;q'
    rewrite "$one/status"
  fi
  http DELETE "$one" -o /dev/null
  http DELETE "$selected" -o /dev/null
  living
}

# families COMMAND...: the policy, families and kinds of addresses of the Service that a write returns, or the field that it refuses.
families() {
  "$@" -o jsonpath='{.spec.ipFamilyPolicy} {.spec.ipFamilies[*]} / {.spec.clusterIP} / {.spec.clusterIPs[*]}' 2>&1 |
    sed -E '/^Warning/d; s/^The Service.* is invalid: *(\* )?//; /^$/d; s/^(\* )?(spec\.[a-zA-Z]*).*/refused: \2/; s/clusterIPs$/clusterIP/; s/10\.[0-9.]+/v4/g; s/fd00:[0-9a-f:]+/v6/g' | sed -n 1p
  echo
}

# service NAME FIELDS: creates a Service with a selector and a port.
service() {
  echo "{apiVersion: v1, kind: Service, metadata: {name: $1}, spec: {selector: {a: b}, ports: [{port: 80}], $2}}" | sed '1i---' | families kubectl create -f -
}

# change NAME FIELDS: patches the spec of a Service.
change() { families kubectl patch "service/$1" --type=merge -p "{\"spec\": {$2}}"; }

# claim NAME STORAGE_CLASS ATTRIBUTES_CLASS
claim() {
  kubectl create -f - <<<"---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: $1},
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}, storageClassName: $2, volumeAttributesClassName: $3}}"
}

# acting_as USER PATH [CURL OPTION]...: prints the status code of a request with the token in the file `token`.
acting_as() {
  curl -sS --cacert ca.pem -o /dev/null -w '%{http_code}\n' -H "Authorization: Bearer $(<token)" -H "Impersonate-User: $1" "${@:3}" "$(<server)$2"
}
