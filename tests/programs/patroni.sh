# shellcheck shell=bash
# The leader's pod is deleted: the replica takes over with all rows, the Service follows, and the new pod becomes its replica.
sql() { skep exec db-1 -- psql --quiet --no-align --tuples-only "host=$1 user=postgres connect_timeout=5" --command "$2"; }
leader() { skep get endpoints db -o 'jsonpath={.metadata.annotations.leader}'; }

eventually prints db-0 leader
eventually sql db 'create table if not exists orders as select 1 as id'
eventually prints 1 sql replicas 'select count(*) from orders'
skep delete pod db-0 >/dev/null
eventually prints db-1 leader
eventually sql db 'insert into orders select 2 except select id from orders'
eventually prints '2|t' sql replicas 'select count(*), pg_is_in_recovery() from orders'
say "the replica took over, and the former leader follows it"
