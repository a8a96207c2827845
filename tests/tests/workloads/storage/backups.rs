//! Scheduled backups with Debian's restic: to a directory and to MinIO, restored into the same cluster and into a new one.

use std::{
    env, fs,
    net::TcpStream,
    os::unix::fs::PermissionsExt,
    path::Path,
    process::{Command, Stdio},
};

use serde_json::Value;
use skep_tests::{
    Background, Cluster, SLEEPER, assert_contains, assert_fails, eventually, free_port, skep_binary, words,
};
use tempfile::TempDir;

use super::{SOON, directory_of, sh, shows};

const SHOP: &str = r#"
{apiVersion: v1, kind: Secret, metadata: {name: key}, stringData: {word: sesame}}
---
{apiVersion: v1, kind: Service, metadata: {name: db}, spec: {selector: {app: db}, ports: [{port: 80}]}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template:
    metadata:
      labels: {app: db}
      annotations: {backup.skep.io/before: 'echo dumped >/data/dump; [ ! -e /data/refuse ] || cat /none', backup.skep.io/after: rm /data/dump}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
      - {name: db, image: IMAGE, envFrom: [{secretRef: {name: key}}], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
"#;

/// The manual's block in this language.
fn manual(language: &str) -> &'static str {
    let mut blocks = include_str!("../../../../docs/storage/backup-repositories.md").split("```");
    blocks.find_map(|block| block.strip_prefix(language)).unwrap()
}

/// The manual's schedule and Secret for this repository. It is suspended, so that the test decides when backups are made.
pub(super) fn schedule(cluster: &Cluster, repository: &str) {
    let example =
        super::unindented(manual("yaml")).replace("s3:https://s3.internal/backups/north", repository);
    cluster.apply(&example.replace(
        "{last: 3, daily: 7, weekly: 4}",
        "{last: 2}\n  checkPercent: 100\n  suspend: true",
    ));
}

/// `null` gives whole archives.
fn set_full_every_days(cluster: &Cluster, days: &str) {
    let patch = format!("{{\"spec\":{{\"fullEveryDays\":{days}}}}}");
    cluster.ok(&["patch", "backupschedule", "nightly", "--type=merge", "-p", &patch]);
}

fn last_success(cluster: &Cluster) -> Value {
    cluster.object("backupschedule/nightly")["status"]["lastSuccess"].take()
}

/// The claim's files in a backup, extracted with the manual's commands.
fn without_skep(repository: &Path, backup: &str) -> TempDir {
    let directory = TempDir::new().unwrap();
    let script = manual("sh")
        .replace("shop.", "default.")
        .replace("20261230-030000.123", backup);
    restic(
        repository,
        &format!("set -e +o pipefail; cd {}; {script}", directory.path().display()),
    );
    directory
}

fn start_shop(cluster: &Cluster, mebibytes: u32) {
    cluster.apply(&SHOP.replace("IMAGE", SLEEPER));
    let script = format!(
        "cd /data; dd if=/dev/urandom of=table bs=1M count={mebibytes}; busybox ln -s table link; echo 1 >one; busybox ln one twin; \
         busybox mkdir -p 'odd name/deep'; busybox chown 70:71 'odd name'; busybox truncate -s 9M holes"
    );
    assert_eq!(sh(cluster, "db-0", &script).code, 0);
}

/// Names, types, owners, modes, links, times and checksums of a claim's files, apart from the one that the pod's commands write.
fn content(cluster: &Cluster) -> String {
    content_of(&directory_of(cluster, "data-db-0"))
}

fn content_of(volume: &Path) -> String {
    let script =
        "find . -mindepth 1 ! -name dump -printf '%p %y %U:%G %m %n %l %Ts\\n' | sort; sha256sum table holes";
    let listed = Command::new("sh")
        .args(["-c", script])
        .current_dir(volume.join("data"))
        .output()
        .unwrap();
    assert!(listed.status.success(), "{listed:?}");
    String::from_utf8(listed.stdout).unwrap()
}

/// Runs a script with the password in its environment.
fn restic(repository: &Path, script: &str) -> String {
    let output = Command::new("bash")
        .args(["-o", "pipefail", "-c", script])
        .env("RESTIC_PASSWORD", "a long password")
        .env("RESTIC_REPOSITORY", repository)
        .env("RESTIC_CACHE_DIR", repository.with_extension("cache"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

/// Starts the server with this script in the place of restic.
fn start_with_restic(cluster: &mut Cluster, script: &str) {
    let bin = cluster.path("bin");
    fs::create_dir_all(&bin).unwrap();
    fs::write(bin.join("restic"), script).unwrap();
    fs::set_permissions(bin.join("restic"), fs::Permissions::from_mode(0o755)).unwrap();
    let mut command = cluster.engine.command(skep_binary());
    command.env("PATH", format!("{}:{}", bin.display(), env::var("PATH").unwrap()));
    cluster.spawn(command);
}

fn states(table: &str) -> Vec<&str> {
    table
        .lines()
        .skip(1)
        .filter_map(|line| line.split_whitespace().last())
        .collect()
}

#[test]
fn a_site_is_saved_to_a_directory_and_restored_in_a_new_cluster() {
    let cluster = Cluster::start();
    let directory = cluster.path("repository");
    let now = words("backup now nightly");
    start_shop(&cluster, 8);
    cluster.ok(&words("create configmap owner"));
    let uid = cluster.object("configmap/owner")["metadata"]["uid"].take();
    cluster.apply(&format!(
        "{{apiVersion: v1, kind: ConfigMap, metadata: {{name: owned, ownerReferences: [{{apiVersion: v1, kind: ConfigMap, name: owner, uid: {uid}}}]}}}}"
    ));
    schedule(&cluster, directory.to_str().unwrap());
    assert_fails(&cluster.skep(&now), "create it, or mount its disk");
    assert_contains(&cluster.ok(&["status"]), "nightly has NO good one yet");
    fs::create_dir(&directory).unwrap();
    cluster.ok(&words(
        "patch backupschedule nightly --type=merge -p {\"spec\":{\"suspend\":false}}",
    ));
    shows(&cluster, &["status"], "the last good one of nightly is");
    assert!(last_success(&cluster)["bytes"].as_i64() > Some(8 << 20));
    // The third backup needs the base of the first, which expires.
    for script in ["echo 2 >/data/new", "cd /data; rm link; rm -r 'odd name/deep'"] {
        assert_eq!(sh(&cluster, "db-0", script).code, 0);
        cluster.ok(&now);
    }
    let saved = content(&cluster);
    let last = last_success(&cluster);
    assert!(last["bytes"].as_i64() < Some(1 << 20), "{last}");
    let by_hand = without_skep(&directory, last["backup"].as_str().unwrap());
    assert_eq!(content_of(by_hand.path()), saved);
    assert_eq!(restic(&directory, "restic list --quiet --no-lock locks"), "");
    assert_eq!(fs::read(by_hand.path().join("data/dump")).unwrap(), b"dumped\n");

    sh(&cluster, "db-0", "echo >/data/refuse");
    assert_fails(
        &cluster.skep(&now),
        "backup.skep.io/before of pod db-0: exit code 1",
    );
    assert_ne!(
        sh(&cluster, "db-0", "cat /data/dump").code,
        0,
        "the command after it has run"
    );
    assert_eq!(
        states(&cluster.ok(&words("backup ls nightly"))),
        ["good", "good", "partial"]
    );
    cluster.ok(&words("create rolebinding dev --clusterrole=edit --user=dev"));
    assert_fails(
        &cluster.skep(&words("--as=dev backup ls nightly")),
        "backupschedules",
    );

    let new = Cluster::start();
    let restore = [
        "backup",
        "restore",
        "-A",
        "--repository",
        directory.to_str().unwrap(),
        "--passphrase-file",
    ];
    let password = new.path("password");
    let restore = [&restore[..], &[password.to_str().unwrap()]].concat();
    fs::write(&password, "another").unwrap();
    assert_fails(&new.skep(&restore), "wrong password");
    fs::write(&password, "a long password\n").unwrap();
    new.ok(&["annotate", "node", new.node(), "skep.io/agent-format=15"]);
    assert_fails(&new.skep(&restore), "without an older agent");
    new.ok(&["annotate", "node", new.node(), "skep.io/agent-format-"]);
    assert_contains(&new.ok(&restore), "1 claims filled");
    assert_eq!(sh(&new, "db-0", "echo $word").stdout, "sesame\n");
    assert_eq!(content(&new), saved);
    assert_eq!(new.object("backupschedule/nightly")["spec"]["suspend"], true);
    a_repeated_restore_adds_the_missing_owners(&new, &restore);
    a_misspelt_namespace_displaces_no_backup(&new);
}

fn a_repeated_restore_adds_the_missing_owners(cluster: &Cluster, restore: &[&str]) {
    let interrupted =
        r#"{"metadata":{"ownerReferences":null,"annotations":{"backup.skep.io/lacks-owners":"true"}}}"#;
    cluster.ok(&["patch", "configmap", "owned", "--type=merge", "-p", interrupted]);
    assert_contains(&cluster.ok(restore), " 0 objects created");
    let meta = |name: &str| cluster.object(&format!("configmap/{name}"))["metadata"].take();
    assert_eq!(meta("owned")["ownerReferences"][0]["uid"], meta("owner")["uid"]);
    assert!(meta("owned")["annotations"]["backup.skep.io/lacks-owners"].is_null());
}

fn a_misspelt_namespace_displaces_no_backup(cluster: &Cluster) {
    let now = words("backup now nightly");
    cluster.ok(&now);
    let good = last_success(cluster)["backup"].take();
    cluster.ok(&words(
        "patch backupschedule nightly --type=merge -p {\"spec\":{\"namespaces\":[\"shpo\"]}}",
    ));
    assert_fails(&cluster.skep(&now), "there is no namespace shpo");
    assert_contains(
        &cluster.ok(&words("backup restore nightly -n default")),
        good.as_str().unwrap(),
    );
}

#[test]
fn backups_in_s3_are_incremental_and_a_damaged_one_restores_nothing() {
    let cluster = Cluster::start();
    let address = format!("127.0.0.1:{}", free_port());
    let disk = cluster.path("s3");
    let mut minio = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../target/minio/bin/minio"));
    minio
        .args(["server", "--address", &address])
        .arg(&disk)
        .stdout(Stdio::null());
    minio.envs([
        ("MINIO_ROOT_USER", "north"),
        ("MINIO_ROOT_PASSWORD", "a secret key"),
        ("MINIO_BROWSER", "off"),
        ("MINIO_UPDATE", "off"),
    ]);
    let _minio = Background(minio.spawn().unwrap());
    eventually("MinIO listens", SOON, || TcpStream::connect(&address).ok());
    start_shop(&cluster, 32);
    schedule(&cluster, &format!("s3:http://{address}/backups/north"));
    set_full_every_days(&cluster, "null");
    let now = words("backup now nightly");
    cluster.ok(&now);
    sh(
        &cluster,
        "db-0",
        "dd if=/dev/urandom of=/data/table bs=4k seek=5000 count=1 conv=notrunc",
    );
    cluster.ok(&now);
    let last = last_success(&cluster);
    // restic cuts pieces of at most 8 MiB: one has changed at the archive's head, and one in the table.
    assert!(
        last["bytes"].as_i64() > Some(32 << 20) && last["newBytes"].as_i64() < Some(17 << 20),
        "{last}"
    );

    // Nothing was pruned yet, so the largest pack has only data of the claim.
    let saved = content(&cluster);
    let restore = words("backup restore nightly -n default");
    cluster.ok(&words("delete sts/db secret/key pvc/data-db-0"));
    let hidden = cluster.path("hidden");
    let largest = restic(
        &disk,
        &format!(
            "du -s {}/backups/north/data/*/* | sort -n | tail -n 1 | cut -f 2",
            disk.display()
        ),
    );
    let rename = |from: &Path, to: &Path| {
        skep_sys::file::rename(from, to, skep_sys::file::Durability::Cached).unwrap();
    };
    rename(Path::new(largest.trim()), &hidden);
    assert_fails(
        &cluster.skep(&restore),
        "claim default/data-db-0 still waits for its data",
    );
    assert_eq!(cluster.object("pvc/data-db-0")["status"]["phase"], "Pending");
    let partial = cluster.skep(&now);
    assert_fails(&partial, "restic check failed");
    assert_fails(&partial, "its move or restore has not ended");
    rename(&hidden, Path::new(largest.trim()));
    cluster.ok(&restore);
    assert_eq!(sh(&cluster, "db-0", "echo $word").stdout, "sesame\n");
    assert_eq!(content(&cluster), saved);
    cluster.ok(&now);
    assert_eq!(states(&cluster.ok(&words("backup ls nightly"))), ["good", "good"]);
}

#[test]
fn no_pod_is_paused_for_a_full_repository_and_a_new_volume_gets_a_new_base() {
    let mut cluster = Cluster::start();
    let directory = cluster.path("repository");
    let full = cluster.path("full");
    let now = words("backup now nightly");
    [&directory, &full]
        .into_iter()
        .try_for_each(fs::create_dir)
        .unwrap();
    cluster.kill();
    let script = format!(
        "#!/bin/sh\ncase \" $* \" in *' backup '*) [ ! -e {} ] || {{ echo no space left >&2; exit 1; }} ;; esac\nexec /usr/bin/restic \"$@\"\n",
        full.display()
    );
    start_with_restic(&mut cluster, &script);
    cluster.wait_for_node();
    start_shop(&cluster, 4);
    schedule(&cluster, directory.to_str().unwrap());
    assert_fails(&cluster.skep(&now), "no space left");
    assert!(!cluster.ok(&["events"]).contains("Paused"));

    fs::remove_dir(full).unwrap();
    let reads_all = || {
        cluster.ok(&now);
        last_success(&cluster)["bytes"].as_i64() > Some(4 << 20)
    };
    assert_eq!([reads_all(), reads_all()], [true, false]);
    shows(&cluster, &["events"], "Paused");
    cluster.ok(&words("volume move data-db-0 --class=local --size=2Gi"));
    assert_eq!(sh(&cluster, "db-0", "true").code, 0);
    assert!(reads_all());
    let by_hand = without_skep(&directory, last_success(&cluster)["backup"].as_str().unwrap());
    assert_eq!(content_of(by_hand.path()), content(&cluster));
}

#[test]
fn damage_stays_reported_until_it_is_repaired_and_a_deleted_claim_in_use_is_saved() {
    let cluster = Cluster::start();
    let directory = cluster.path("repository");
    let now = words("backup now nightly");
    fs::create_dir(&directory).unwrap();
    start_shop(&cluster, 4);
    schedule(&cluster, directory.to_str().unwrap());
    set_full_every_days(&cluster, "null");
    cluster.ok(&now);
    let pack = restic(&directory, "ls -S $RESTIC_REPOSITORY/data/*/* | sed -n 1p");
    let pack = pack.trim();
    restic(
        &directory,
        &format!("dd if=/dev/zero of={pack} bs=4k seek=100 count=1 conv=notrunc"),
    );
    assert_fails(&cluster.skep(&now), "restic check failed");
    cluster.ok(&words(
        "patch backupschedule nightly --type=merge -p {\"spec\":{\"checkPercent\":0}}",
    ));
    assert_fails(&cluster.skep(&now), "restic check failed");
    let listed = cluster.ok(&words("backup ls nightly"));
    assert_eq!(states(&listed), ["suspect", "partial", "partial"]);
    assert_contains(&cluster.ok(&["status"]), "its repository is damaged");

    restic(&directory, &format!("rm {pack}; restic rebuild-index"));
    let complaints = restic(&directory, "! restic check 2>&1");
    for tree in complaints.split("error for tree ").skip(1) {
        restic(&directory, &manual("bash").replace("62c8b173", &tree[..8]));
    }
    cluster.ok(&words("delete pvc/data-db-0 --wait=false"));
    cluster.ok(&now);
    let saved = content(&cluster);
    let restore = words("backup restore nightly -n default");
    cluster.ok(&words("delete sts/db --wait=false"));
    assert_contains(&cluster.ok(&restore), "1 claims filled");
    assert_eq!(sh(&cluster, "db-0", "true").code, 0);
    assert_eq!(content(&cluster), saved);

    fs::remove_dir_all(directory_of(&cluster, "data-db-0")).unwrap();
    assert_fails(&cluster.skep(&now), "the data is missing");
    assert_contains(&cluster.ok(&restore), "1 claims filled");
    assert_eq!(content(&cluster), saved);
}

/// Before each run of restic in turn, the server is killed. Its restics go on, and so save files that are cut short.
#[test]
fn a_server_that_is_killed_at_any_step_leaves_the_earlier_backups_whole() {
    let mut cluster = Cluster::start();
    let directory = cluster.path("repository");
    let bin = cluster.path("bin");
    [&directory, &bin]
        .into_iter()
        .try_for_each(fs::create_dir)
        .unwrap();
    start_shop(&cluster, 4);
    schedule(&cluster, directory.to_str().unwrap());
    set_full_every_days(&cluster, "null");
    cluster.ok(&words("backup now nightly"));
    set_full_every_days(&cluster, "7");
    let saved = content(&cluster);
    // Two may run at once. The file `running` is locked until all have ended.
    let script = format!(
        "#!/bin/sh\ncd {}\nexec 9>running; flock --shared 9\n\
         left=$(flock left sh -c 'left=$(($(cat left) - 1)); echo $left >left; echo $left')\n\
         [ $left != 0 ] && exec /usr/bin/restic \"$@\"\n\
         kill -9 $PPID; /usr/bin/restic \"$@\" >/dev/null 2>&1; flock 9; touch killed\n",
        bin.display()
    );
    cluster.ok(&words(
        "annotate --overwrite backupschedule nightly backup.skep.io/request=last",
    ));

    for step in 1.. {
        cluster.kill();
        fs::write(bin.join("left"), step.to_string()).unwrap();
        start_with_restic(&mut cluster, &script);
        let has_ended = eventually("the backup ends, or its server", SOON, || {
            // `lastSuccess` is written before old backups are removed, `lastAttempt` after.
            let status = cluster.skep(&words(
                "get backupschedule nightly -o jsonpath={.status.lastAttempt.request}",
            ));
            (status.stdout == "last")
                .then_some(true)
                .or(fs::remove_file(bin.join("killed")).ok().map(|()| false))
        });
        let listed = restic(
            &directory,
            &format!(
                "env --ignore-signal=CHLD {} backup ls --repository $RESTIC_REPOSITORY",
                skep_binary().display()
            ),
        );
        let good = Vec::from_iter(
            listed
                .lines()
                .filter(|line| line.ends_with("good"))
                .filter_map(|line| line.split(' ').next()),
        );
        assert!(!good.is_empty(), "step {step}: {listed}");
        for name in good {
            assert_eq!(
                content_of(without_skep(&directory, name).path()),
                saved,
                "step {step}"
            );
        }
        if has_ended {
            assert!(step > 10, "{step}");
            break;
        }
    }
    assert_eq!(
        restic(
            &directory,
            "restic check --quiet --read-data; restic list --quiet snapshots"
        )
        .lines()
        .count(),
        10,
        "two backups of four files, their base and its listing"
    );
}

/// A pod with a claim, whose command before a backup fails while the file `refuse` exists.
const LEDGER: &str = r"
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, namespace: NAME}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db, namespace: NAME, annotations: {backup.skep.io/before: '[ ! -e /data/refuse ]'}}
spec:
  terminationGracePeriodSeconds: 0
  containers: [{name: db, image: IMAGE, volumeMounts: [{name: data, mountPath: /data}]}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
";

fn in_ledger(cluster: &Cluster, namespace: &str, script: &str) -> String {
    cluster.ok(&words(&format!(
        "wait -n {namespace} pod/db --for=condition=Ready --timeout=120s"
    )));
    cluster.ok(&["exec", "-n", namespace, "db", "--", "sh", "-c", script])
}

fn start_ledgers(cluster: &Cluster, namespaces: &[&str]) {
    for namespace in namespaces {
        cluster.ok(&["create", "namespace", namespace]);
        cluster.apply(&LEDGER.replace("IMAGE", SLEEPER).replace("NAME", namespace));
        in_ledger(cluster, namespace, "echo 1 >/data/rows");
    }
    let directory = cluster.path("repository");
    fs::create_dir(&directory).unwrap();
    schedule(cluster, directory.to_str().unwrap());
}

#[test]
fn a_namespace_that_fails_costs_the_others_no_data() {
    let cluster = Cluster::start();
    let now = words("backup now nightly");
    start_ledgers(&cluster, &["bank", "team"]);
    cluster.ok(&now);
    in_ledger(&cluster, "team", "echo 2 >/data/rows; echo >/data/refuse");
    in_ledger(&cluster, "bank", "echo 2 >/data/rows");
    assert_fails(&cluster.skep(&now), "claim team/data");

    cluster.ok(&words("delete namespace bank team --wait"));
    assert_contains(
        &cluster.ok(&words("backup restore nightly -A")),
        "2 claims filled",
    );
    assert_eq!(in_ledger(&cluster, "bank", "cat /data/rows"), "2\n");
    assert_eq!(in_ledger(&cluster, "team", "cat /data/rows"), "1\n");
    cluster.ok(&words("delete namespace bank --wait"));
    cluster.ok(&words("backup restore nightly -n bank"));
    assert_eq!(in_ledger(&cluster, "bank", "cat /data/rows"), "2\n");
}

/// Refuses the pods with a `hostPath`, unless an administrator creates them.
const NO_PATHS: &str = r#"
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: no-paths}
spec:
  matchConstraints: {resourceRules: [{operations: [CREATE], apiGroups: [""], apiVersions: [v1], resources: [pods]}]}
  matchConditions: [{name: no-admin, expression: "!('system:masters' in request.userInfo.groups)"}]
  validations: [{expression: "object.spec.volumes.all(v, !has(v.hostPath))", messageExpression: "'not for ' + request.userInfo.username"}]
---
{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingAdmissionPolicyBinding, metadata: {name: no-paths}, spec: {policyName: no-paths, validationActions: [Deny]}}
"#;

#[test]
fn a_path_that_a_policy_forbids_is_neither_saved_nor_mounted_for_a_workload() {
    let cluster = Cluster::start();
    let now = words("backup now nightly");
    start_ledgers(&cluster, &["team"]);
    cluster.ok(&words("delete pod db -n team"));
    let path = cluster.path("ledger");
    fs::create_dir(&path).unwrap();
    let path = path.display();
    cluster.apply(&format!(
        "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: a, namespace: team}}, spec: {{replicas: 0, selector: {{matchLabels: {{app: a}}}}, \
         template: {{metadata: {{labels: {{app: a}}, annotations: {{skep.io/stays-with: '{path}'}}}}, spec: {{\
         containers: [{{name: a, image: {SLEEPER}, volumeMounts: [{{name: p, mountPath: /p}}]}}], \
         volumes: [{{name: home, persistentVolumeClaim: {{claimName: data}}}}, {{name: p, hostPath: {{path: '{path}'}}}}]}}}}}}}}"
    ));
    cluster.ok(&now);
    assert_eq!(last_success(&cluster)["paths"], 1);

    cluster.apply(NO_PATHS);
    cluster.ok(&now);
    let last = last_success(&cluster);
    let refusal = "not for system:serviceaccount:kube-system:replicaset-controller";
    assert_eq!(last["paths"].as_i64().unwrap_or(0), 0);
    assert_contains(&last["leftOut"].to_string(), refusal);
    cluster.ok(&words("scale deployment a -n team --replicas=1"));
    shows(&cluster, &words("get replicasets -n team -o yaml"), refusal);
}
