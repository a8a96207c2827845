#!/bin/sh
read -r load _ </host/proc/loadavg
printf 'Content-Type: text/plain; version=0.0.4\r\n\r\nnode_load1{node="%s"} %s\n' "$NODE" "$load"
