# shellcheck shell=bash disable=SC1091
# The sealed machine boots alone. After PCR 7 has changed, the recovery key seals it anew.
# tpm: yes
. /story/lib.sh
eventually skep exec deployment/box -- echo
skep server status | grep 'by the TPM' || fail "the seal is gone"
say "booted alone"

tpm2_pcrextend --tcti device:/dev/tpmrm0 "7:sha256=$(printf '%064d' 1)"
if systemctl restart skep; then fail "started although PCR 7 has changed"; fi
skep install --tpm --recovery-key-file /root/recovery up || fail "cannot seal anew"
eventually skep exec deployment/box -- echo
sha256sum /var/lib/skep/{token,server/seal.key,agent/checkpoint.key} >/root/sums
