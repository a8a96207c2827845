# shellcheck shell=bash disable=SC1091
# A bundle's crun is registered without a restart of the engine, and a configuration that the engine refuses is put back.
# packages: crun
. /story/lib.sh
cd /root || exit
engine=$(pidof dockerd)
mkdir -p /etc/docker
echo '{"no-such-setting": 1}' | tee refused >/etc/docker/daemon.json
if skep install --crun; then fail "success although the engine refuses its file"; fi
cmp refused /etc/docker/daemon.json || fail "the file was not put back"

echo '{"labels": ["kept=yes"]}' >/etc/docker/daemon.json
mv /usr/bin/crun .
if skep install --crun; then fail "success without a crun"; fi
make_image
skep bundle create --image local/box:1 --crun crun -o box.bundle
tar xf box.bundle install.sh
PREFIX=/opt/skep sh install.sh box.bundle
docker run --rm --network none --runtime crun local/box:1 echo || fail "crun runs no container"
grep kept=yes /etc/docker/daemon.json || fail "a setting is lost"
[ "$(pidof dockerd)" = "$engine" ] || fail "the engine was restarted"
