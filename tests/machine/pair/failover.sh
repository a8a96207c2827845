# shellcheck shell=bash disable=SC2154
# PostgreSQL takes inserts through power cuts and cut links, and keeps every row that it has acknowledged. ROUNDS is their number, from FIRST_ROUND on.
skep apply -f - <<'YAML'
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsUser: 999}
      containers:
      - name: db
        image: local/postgres:1
        command:
        - sh
        - -ec
        - |
          if [ ! -e /data/db ]; then
            rm -rf /data/new; initdb --no-locale --no-sync --auth=trust /data/new
            echo 'host all all all trust' >>/data/new/pg_hba.conf; sync; mv /data/new /data/db; sync
          fi
          exec postgres -D /data/db -h 0.0.0.0 -k /tmp -c jit=off -c shared_buffers=16MB -c recovery_init_sync_method=syncfs
        ports: [{containerPort: 5432, hostPort: 5432}]
        readinessProbe: {tcpSocket: {port: 5432}, periodSeconds: 1}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {storageClassName: replicated, accessModes: [ReadWriteOnce], resources: {requests: {storage: 160Mi}}}
YAML
export PGUSER=postgres PGCONNECT_TIMEOUT=5
acknowledged=$work/acknowledged
: >"$acknowledged"

sql() { timeout 60 psql --host "${address[$1]}" --quiet --no-align --tuples-only --command "$2"; }
takes_writes() { sql "$1" "insert into rows values ('probe')"; }
takes_writes_somewhere() { takes_writes a || takes_writes b; }
has_no_pod() { [ -z "$(skep get pods --selector app=db -o name)" ]; }
read_rows() { sql "$1" 'select name from rows' >"$work/stored"; }
db_uid() { skep get pod db-0 -o 'jsonpath={.metadata.uid}'; }
has_more_rows() { [ "$(wc -l <"$acknowledged")" -gt "$1" ]; }
has_more_rows_or_no_writer() { has_more_rows "$1" || ! kill -0 "$(<"$work/writer.pid")"; }

# One connection, which stays when its machine is cut off: an old primary must not answer it.
connect_writer() {
  seq --format "insert into rows values ('$2-%.0f') returning name;" 100000 2>/dev/null |
    psql --host "${address[$1]}" --quiet --no-align --tuples-only >>"$acknowledged" 2>"$work/writer.log" &
  echo $! >"$work/writer.pid"
}

# A machine that has just caught up may accept no connection in time.
start_writer() {
  local count attempt
  count=$(wc -l <"$acknowledged")
  for attempt in 1 2 3; do
    connect_writer "$1" "$2.$attempt"
    eventually has_more_rows_or_no_writer $((count + 50))
    has_more_rows $((count + 50)) && return
    say "  the writer has ended: $(head -n 1 "$work/writer.log")"
  done
  fail "the database takes no writer"
}

check_rows() {
  local lost
  kill "$(<"$work/writer.pid")" 2>/dev/null || true
  rm "$work/writer.pid"
  eventually read_rows "$1"
  lost=$(comm -23 <(sort "$acknowledged") <(sort "$work/stored"))
  [ -z "$lost" ] || fail "acknowledged rows are lost: $(head -n 5 <<<"$lost" | xargs)"
}

# What the emulator needs for the pod where nothing has failed, to compare a failover with.
time_pod_start() {
  local start
  skep scale statefulset/db --replicas 0
  eventually has_no_pod
  start=$SECONDS
  skep scale statefulset/db --replicas 1
  eventually takes_writes_somewhere
  say "without a fault, a new pod writes a row after $((SECONDS - start)) s"
}

# Each fault is given the primary and the secondary, and ends when all is connected again.
primary_loses_power() {
  power_off "$1"
  local start=$SECONDS promoted
  eventually on "$2" 'grep -q ro:Primary /proc/drbd'
  promoted=$((SECONDS - start))
  eventually takes_writes "$2"
  say "  promoted after $promoted s; a row is written after $((SECONDS - start)) s"
  power_on "$1"
}

secondary_loses_power() {
  local uid
  use_server "$1" && uid=$(db_uid)
  power_off "$2"
  eventually takes_writes "$1"
  eventually says data-db-0 "$1,$2(outdated)"
  [ "$(db_uid)" = "$uid" ] || fail "the pod was replaced"
  power_on "$2"
}

link_is_cut() {
  cut_ports "$1" 17000:17499
  eventually says data-db-0 '(outdated)'
  eventually takes_writes "$(primary data-db-0)"
  mend "$1"
}

servers_are_cut_off() {
  cut_ports "$1" 7443
  takes_writes "$1" || fail "two connected copies do not go on without the servers"
  eventually takes_writes "$2"
  mend "$1"
}

all_is_cut_off() {
  cut_ports "$1" 7443,17000:17499
  eventually takes_writes "$2"
  mend "$1"
}

# The secondary may have lost writes from its cache, and so waits for the primary.
both_lose_power() {
  power_off "$1" "$2"
  power_on "$2"
  eventually says data-db-0 "node $2 has restarted since"
  power_on "$1"
}

eventually is_redundant data-db-0
eventually sql "$(primary data-db-0)" 'create table rows (name text)'
time_pod_start
faults=(primary_loses_power all_is_cut_off link_is_cut secondary_loses_power servers_are_cut_off both_lose_power)
first_round=${FIRST_ROUND:-1}
for round in $(seq "$first_round" $((first_round + ${ROUNDS:-${#faults[@]}} - 1))); do
  fault=${faults[(round - 1) % ${#faults[@]}]} first=$(primary data-db-0)
  say "round $round at $SECONDS s: ${fault//_/ }; the primary is $first"
  use_server "${other[$first]}"
  start_writer "$first" "$round"
  "$fault" "$first" "${other[$first]}"
  await a && await b
  eventually has_three_voters
  eventually on "$first" 'grep -q "cs:Connected .* ds:UpToDate/UpToDate" /proc/drbd'
  eventually is_redundant data-db-0
  eventually takes_writes "$(primary data-db-0)"
  check_rows "$(primary data-db-0)"
done
skep delete statefulset/db pvc/data-db-0
say "all $(wc -l <"$acknowledged") acknowledged rows are there"
