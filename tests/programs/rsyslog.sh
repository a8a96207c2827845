# shellcheck shell=bash
# The lines of a pod that starts after the shipper arrive with the pod's name and labels, also those of its restarted container.
shipped() { skep exec shipper -- grep --count --line-regexp --fixed-strings "$1" /tmp/shipped; }

eventually skep wait --for=condition=Ready pod/shipper
skep run till --image skep-test/programs:1 --labels team=shop --command -- sh -c 'echo opened; until [ -e /tmp/close ]; do sleep 1; done' >/dev/null
eventually prints 1 shipped 'rsyslog/till/till shop opened'
skep exec till -- touch /tmp/close
eventually prints 2 shipped 'rsyslog/till/till shop opened'
skep delete pod till --grace-period 1 >/dev/null
eventually prints '' find /var/log/containers /var/log/pods -name '*till*'
say "lines arrive with their pod's name and labels"
