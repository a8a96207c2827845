#!/bin/sh
set -e
psql -c 'create table if not exists votes (choice text)'
while :; do
  vote=$(printf 'LPOP votes\r\nQUIT\r\n' | nc redis 6379 | grep -oE 'cats|dogs') || { sleep 1; continue; }
  psql -c "insert into votes values ('$vote')"
  psql -AtF ': ' -c 'select choice, count(*) from votes group by 1 order by 1' >/results/index.html
done
