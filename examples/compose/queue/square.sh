#!/bin/sh
printf 'Content-Type: text/plain\r\n\r\n'
number=$(echo "$QUERY_STRING" | grep -xE '[1-9][0-9]{0,8}') || { echo "give a number"; exit; }
printf 'GET square:%s\r\nQUIT\r\n' "$number" | nc queue 6379 | grep worker && exit
printf 'RPUSH numbers %s\r\nQUIT\r\n' "$number" | nc queue 6379 >/dev/null && echo queued
