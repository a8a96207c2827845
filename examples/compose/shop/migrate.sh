#!/bin/sh -e
# Creates the table, and warms the cache from it.
PGPASSWORD=$(cat /run/secrets/db_password)
export PGPASSWORD PGHOST=db PGUSER=postgres
psql -c "create table if not exists products as select unnest(array['honey', 'wax']) as name"
products=$(psql -Atc "select string_agg(name, ',' order by name) from products")
printf 'SET products %s\r\nQUIT\r\n' "$products" | nc cache 6379
