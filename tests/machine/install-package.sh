# shellcheck shell=bash disable=SC1091
# The upgrade has survived the power cut. The Debian package takes over, and is upgraded and removed. Last of three boots.
# before: for n in 1 2; do { cat skep; echo $n; } >packaged-$n; packaging/deb packaged-$n amd64 $n skep-$n.deb; done
# before: packaging/image skep amd64 1 image.tar.gz
. /story/lib.sh
cd /root || exit
five_run() { [ "$(running_containers)" -eq 5 ]; }
eventually five_run
runs_program next || fail "the upgrade is lost"
try_packages deployment/box
