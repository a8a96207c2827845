# shellcheck shell=bash disable=SC1091
# A running machine is sealed to its TPM, and its container keeps running. First of three boots.
# tpm: yes
# packages: tpm2-tools
. /story/lib.sh
cd /root || exit
make_image
skep install up --advertise 127.0.0.1
skep create deployment box --image local/box:1 -- sh -c 'trap exit TERM; sleep 1000000 & wait'
eventually skep exec deployment/box -- echo
before=$(docker ps -q --filter label=skep.io/container-kind=app)
token=$(cat /var/lib/skep/token)

skep install --tpm up >output || fail "cannot seal"
sed -n 's/^recovery key: //p' output | grep . >recovery || fail "no recovery key"
skep server lock --rotate
shred -u .skep/config
ln -s /run/skep-admin/config .skep/config
skep install up >output
if grep 'recovery key' output; then fail "a second recovery key"; fi
if grep -rlF -D skip -e 'PRIVATE KEY' -e '{"keys":' -e "$token" -f recovery /var/lib/skep .skep; then fail "plain keys are left"; fi
eventually skep exec deployment/box -- echo
[ "$(docker ps -q --filter label=skep.io/container-kind=app)" = "$before" ] || fail "sealing has touched containers"
say "sealed, also after a rotation and another install"
