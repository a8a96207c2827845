# shellcheck shell=bash disable=SC1091
# The sealed disk is in a machine without a TPM: skep names the remedy and changes nothing, and the recovery key opens it.
. /story/lib.sh
eventually sh -c 'journalctl -b -u skep | grep "no-tpm --recovery-key-file"'
if skep install --tpm up; then fail "sealed without a TPM"; fi
if printf '%064d\n' 1 | skep install --no-tpm --recovery-key-file - up; then fail "a wrong key was accepted"; fi
sha256sum --check /root/sums || fail "a key was replaced"
skep install --no-tpm --recovery-key-file /root/recovery up || fail "cannot recover"
eventually skep exec deployment/box -- echo
[ ! -e /var/lib/skep/agent/checkpoint.damaged ] || fail "the checkpoint was set aside"
say "recovered"
