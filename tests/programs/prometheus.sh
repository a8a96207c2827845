# shellcheck shell=bash
# Each job finds its target, and gets the figures that boards ask for.
has_series() { get "http://$(address_of prometheus)/api/v1/query" --data-urlencode "query=$1" | grep '"value"'; }

eventually has_series 'apiserver_request_total{job="api"}'
eventually has_series 'kubelet_running_pods{job="kubelet"} == 2'
eventually has_series 'container_memory_working_set_bytes{job="cadvisor", pod="exporter", container="exporter"} > 0'
eventually has_series 'container_cpu_usage_seconds_total{job="proxied", pod="prometheus"} > 0'
eventually has_series 'prometheus_build_info{job="pods"}'
eventually has_series 'node_load1{job="endpoints"}'
eventually has_series 'count(up) == 6 and sum(up) == 6'
eventually has_series 'absent(container_memory_working_set_bytes{job="api"})'
say "API server, kubelet, cAdvisor, pods and endpoints are up"
