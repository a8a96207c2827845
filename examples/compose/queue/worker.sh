#!/bin/sh -e
echo "$WORKER is ready"
while :; do
  number=$(redis-cli -h queue blpop numbers 0 | tail -n 1)
  redis-cli -h queue set "square:$number" "$((number * number)) by $WORKER"
done
