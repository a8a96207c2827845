# shellcheck shell=bash
# Two brokers form one cluster. Each would be just as ready alone.
eventually prints 2 skep get statefulset broker -o 'jsonpath={.status.readyReplicas}'
eventually skep exec broker-0 -- rabbitmqctl await_online_nodes 2 --timeout 10
say "two brokers are one cluster"
