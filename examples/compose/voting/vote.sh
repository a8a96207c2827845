#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n'
case $QUERY_STRING in
  cats | dogs) printf 'RPUSH votes %s\r\nQUIT\r\n' "$QUERY_STRING" | nc redis 6379 >/dev/null && echo counted ;;
  *) echo "vote for cats or dogs" ;;
esac
