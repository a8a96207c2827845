//! Repositories on a NAS: OpenSSH, and rclone's REST server with a certificate of its own.

use skep_tests::{assert_contains, assert_fails};

use super::{
    apps::{Flavour, Release, exec},
    founded, schedule,
};

const SERVERS: &str = r#"
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out ca.crt -subj /CN=nas -addext subjectAltName=IP:127.0.0.1
setsid rclone serve restic /srv/rest --addr 127.0.0.1:8443 --cert ca.crt --key tls.key --user north --pass 'p@ss word/1' >rclone.log 2>&1 &
for key in host ssh-privatekey; do ssh-keygen -q -t ed25519 -N '' -f $key; done; mkdir -p /run/sshd
/usr/sbin/sshd -f /dev/null -h /srv/host -o ListenAddress=127.0.0.1:2222 -o AuthorizedKeysFile=/srv/ssh-privatekey.pub -o StrictModes=no -o UsePAM=yes -o 'Subsystem=sftp internal-sftp'
echo "[127.0.0.1]:2222 $(cat host.pub)" >known_hosts; sed -i 's/$/\r/' ssh-privatekey
skep create secret generic nas -n kube-system --from-literal "RESTIC_PASSWORD=$RESTIC_PASSWORD" --from-file ca.crt --from-file ssh-privatekey --from-file known_hosts \
  --from-literal RESTIC_REST_USERNAME=north --from-literal 'RESTIC_REST_PASSWORD=p@ss word/1'
for place in rest:https://127.0.0.1:8443/ sftp://root@127.0.0.1:2222//srv/sftp; do
  skep apply -f - <<<"{apiVersion: skep.io/v1, kind: BackupSchedule, metadata: {name: ${place%%:*}}, spec: {schedule: '@daily', suspend: true, repository: '$place', secretName: nas}}"
done"#;

#[test]
fn sftp_and_rest_work_and_one_that_hangs_holds_up_no_other() {
    let site = founded();
    site.ok(1, SERVERS);
    // Its files always count as changed, and it cannot be renamed.
    site.ok(1, "mkdir -p shop/data; mount -t tmpfs none shop/data");
    site.ok(1, &Flavour::StackPath.install("shop", Release::default()));
    site.until(1, "grep Serving rclone.log");
    for name in ["rest", "sftp"] {
        site.ok(1, &format!("echo {name} >shop/data/rows; skep backup now {name}; echo newer >shop/data/rows; skep backup restore {name} -n shop --replace"));
        assert_eq!(site.until(1, &exec("shop", "cat /data/rows")).trim(), name);
    }
    let list = "RESTIC_REST_USERNAME=north RESTIC_REST_PASSWORD='p@ss word/1' skep backup ls --repository rest:https://127.0.0.1:8443/";
    assert_fails(&site.run(1, list), "certificate");
    assert_contains(&site.ok(1, &format!("{list} --cacert ca.crt")), "good");

    site.ok(1, "kill -STOP $(cat /run/sshd.pid); skep annotate backupschedule sftp --overwrite backup.skep.io/request=hangs");
    site.until(1, "skep get backupschedule sftp | grep opening");
    site.ok(
        1,
        &(schedule("") + "skep backup now nightly; skep backup cancel sftp"),
    );
    assert_contains(
        &site.ok(1, "skep status"),
        "BackupSchedule sftp: its last attempt has failed: it was cancelled",
    );
    site.ok(
        1,
        "kill -CONT $(cat /run/sshd.pid); skep backup now sftp; skep status --check",
    );
}
