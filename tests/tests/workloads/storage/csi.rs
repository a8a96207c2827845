//! The tests' CSI driver in a pod: its calls beside those of a kubelet, and drivers that hang, lie or refuse.

use std::{fs, thread};

use nix::mount::{MntFlags, umount2};
use serde_json::Value;
use skep_tests::{
    Cluster, Engine, SLEEPER, assert_contains, assert_fails, eventually, kubernetes::in_repository, manifest,
    words,
};

use super::{SOON, backups::schedule, sh, shows, user};

const PROGRAM: &str = env!("CARGO_BIN_EXE_csi_driver");

/// A cluster with a kubelet's directory of its own. Docker 28 runs privileged containers also where it lacks a capability itself.
struct CsiCluster(Cluster);

impl CsiCluster {
    fn start() -> Self {
        let mut cluster = Cluster::prepare(Engine::newest("csi", 47));
        cluster.listen();
        fs::create_dir(cluster.path("store")).unwrap();
        let mut csi_cluster = Self(cluster);
        csi_cluster
            .0
            .set_args(&["--kubelet-dir", &csi_cluster.path("kubelet")]);
        csi_cluster.0.up_and_wait();
        csi_cluster
    }

    /// With the driver, and the claim `data` on a volume that needs no attaching.
    fn with_claim() -> Self {
        let csi_cluster = Self::start();
        assert!(
            !csi_cluster.0.path("kubelet").exists(),
            "the directory is created for a driver"
        );
        let manifest =
            include_str!("../../../csi/driver.yaml").replace("podInfoOnMount: true", "attachRequired: false");
        let manifest = manifest.replace("IMAGE", SLEEPER).replace("PROGRAM", PROGRAM);
        csi_cluster.0.apply(
            &manifest
                .replace("KUBELET_DIR", &csi_cluster.path("kubelet"))
                .replace("STORE", &csi_cluster.path("store")),
        );
        let common = "storageClassName: '', accessModes: [ReadWriteOnce]";
        csi_cluster.0.apply(&format!(
            "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: data}},
              spec: {{{common}, capacity: {{storage: 8Mi}}, csi: {{driver: test.csi.example.com, volumeHandle: data}}}}}}\n---\n\
             {{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: data}}, spec: {{{common}, resources: {{requests: {{storage: 8Mi}}}}}}}}"
        ));
        csi_cluster
    }

    fn path(&self, name: &str) -> String {
        self.0.path(name).display().to_string()
    }

    fn set_fault(&self, method: &str, fault: &str) {
        fs::write(self.0.path("store").join(method), fault).unwrap();
    }

    fn calls(&self, text: &str) -> usize {
        fs::read_to_string(self.0.path("store/calls"))
            .unwrap_or_default()
            .matches(text)
            .count()
    }

    fn await_call(&self, text: &str) {
        eventually(text, SOON, || (self.calls(text) > 0).then_some(()));
    }

    fn mounts(&self) -> usize {
        let table = fs::read_to_string("/proc/self/mountinfo").unwrap();
        table.matches(&format!(" {}/", self.path("kubelet"))).count()
    }
}

impl Drop for CsiCluster {
    fn drop(&mut self) {
        self.0.kill();
        let _ = umount2(&self.0.path("kubelet"), MntFlags::MNT_DETACH);
    }
}

#[test]
fn a_driver_gets_the_calls_of_a_kubelet() {
    let csi_cluster = CsiCluster::start();
    let path = format!(
        "{}:{}",
        in_repository("target/clients/bin").display(),
        std::env::var("PATH").unwrap()
    );
    let output = csi_cluster
        .0
        .engine
        .command(in_repository("tests/csi/story"))
        .args([
            PROGRAM,
            SLEEPER,
            &csi_cluster.path("kubelet"),
            &csi_cluster.path("store"),
        ])
        .env("KUBECONFIG", csi_cluster.0.path("config"))
        .env("PATH", path)
        .output()
        .unwrap();
    let seen = String::from_utf8_lossy(&output.stdout);
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{seen}{errors}");
    let recorded = include_str!("../../../csi/kubelet.txt");
    for (seen, recorded) in seen.lines().zip(recorded.lines()) {
        assert_eq!(seen, recorded);
    }
    assert_eq!(seen.lines().count(), recorded.lines().count());
}

#[test]
fn a_driver_that_refuses_or_lies_gets_no_pod_onto_an_empty_directory() {
    let csi_cluster = CsiCluster::with_claim();
    let cluster = &csi_cluster.0;
    csi_cluster.set_fault("NodeStageVolume", "3");
    cluster.apply(&user("refused", &["data"]));
    shows(
        cluster,
        &["describe", "pod", "refused"],
        "NodeStageVolume: InvalidArgument: as ordered",
    );
    cluster.ok(&["delete", "pod", "refused"]);
    assert_eq!(csi_cluster.calls("NodeUn"), 0, "a refused call is not undone");

    csi_cluster.set_fault("NodeStageVolume", "stumble");
    cluster.apply(&user("half", &["data"]));
    shows(cluster, &["describe", "pod", "half"], "stumbled");
    cluster.ok(&["delete", "pod", "half"]);
    assert_eq!(
        (csi_cluster.calls("NodeUnstageVolume"), csi_cluster.mounts()),
        (1, 0)
    );

    csi_cluster.set_fault("NodeStageVolume", "");
    csi_cluster.set_fault("NodePublishVolume", "lie");
    cluster.apply(&user("db", &["data"]));
    shows(cluster, &["describe", "pod", "db"], "reports success, but");
    assert_eq!(cluster.object("pod/db")["status"]["phase"], "Pending");
    csi_cluster.set_fault("NodePublishVolume", "");
    assert_eq!(sh(cluster, "db", "echo kept >/data/file").code, 0);
    assert_contains(&cluster.ok(&["volume", "usage", "data"]), "3.0 MiB");
    cluster.ok(&["volume", "backup", "data", &csi_cluster.path("data.tar.gz")]);
    cluster.ok(&[
        "volume",
        "restore",
        &csi_cluster.path("data.tar.gz"),
        "copy",
        "--class",
        "local",
    ]);
    cluster.ok(&[
        "create",
        "rolebinding",
        "mover",
        "--clusterrole=edit",
        "--user=mover",
    ]);
    for user in [&[][..], &["--as=mover"]] {
        assert_fails(
            &cluster.skep(&[user, &["volume", "move", "data", "--class", "local"]].concat()),
            "skep volume backup",
        );
    }
    cluster.apply(&user("reader", &["copy"]));
    assert_eq!(sh(cluster, "reader", "cat /copy/file").stdout, "kept\n");

    csi_cluster.set_fault("NodeUnpublishVolume", "lie");
    cluster.ok(&["delete", "pod", "db", "--wait=false"]);
    shows(cluster, &["describe", "pod", "db"], "is still mounted");
    csi_cluster.set_fault("NodeUnpublishVolume", "");
    cluster.ok(&["wait", "--for=delete", "pod/db", "--timeout=180s"]);
    assert_eq!(
        (
            csi_cluster.mounts(),
            fs::read_to_string(cluster.path("store/data/file")).unwrap()
        ),
        (0, "kept\n".to_owned())
    );
}

#[test]
fn a_killed_agent_undoes_a_call_that_hung_and_leaves_running_pods_their_volumes() {
    let mut csi_cluster = CsiCluster::with_claim();
    csi_cluster.0.apply(&user("db", &["data"]));
    assert_eq!(sh(&csi_cluster.0, "db", "echo kept >/data/file").code, 0);
    csi_cluster.set_fault("NodePublishVolume", "hang");
    csi_cluster.0.apply(&user("stuck", &["data"]));
    csi_cluster.await_call("NodePublishVolume meets the fault hang");
    csi_cluster.0.apply(&user("bystander", &[]));
    assert_eq!(sh(&csi_cluster.0, "bystander", "true").code, 0);
    csi_cluster
        .0
        .ok(&["delete", "pod", "stuck", "--force", "--grace-period=0"]);

    csi_cluster.0.kill();
    csi_cluster.0.up_and_wait();
    csi_cluster.await_call("NodeUnpublishVolume");
    assert_eq!(sh(&csi_cluster.0, "db", "cat /data/file").stdout, "kept\n");
    assert_eq!(csi_cluster.calls("NodeUnstageVolume"), 0);
    csi_cluster.0.ok(&["delete", "pod", "db"]);
    assert_eq!(
        (csi_cluster.calls("NodeUnstageVolume"), csi_cluster.mounts()),
        (1, 0)
    );
}

#[test]
fn a_pod_past_its_deadline_keeps_its_volume_until_its_containers_have_stopped() {
    let csi_cluster = CsiCluster::with_claim();
    let container = format!(
        "{{name: main, image: '{SLEEPER}', command: [sh, -c, 'trap \"sleep 7; echo stopped >>/store/calls; exit\" TERM; sleep 600 & wait'],
          volumeMounts: [{{name: data, mountPath: /data}}, {{name: store, mountPath: /store}}]}}"
    );
    let volumes = format!(
        "terminationGracePeriodSeconds: 60, volumes: [{{name: data, persistentVolumeClaim: {{claimName: data}}}}, {{name: store, hostPath: {{path: {}}}}}]",
        csi_cluster.path("store")
    );
    csi_cluster.0.apply(&format!("{{apiVersion: v1, kind: Pod, metadata: {{name: late}}, spec: {{containers: [{container}], {volumes}}}}}"));
    assert_eq!(sh(&csi_cluster.0, "late", "true").code, 0);
    csi_cluster.0.ok(&[
        "patch",
        "pod",
        "late",
        "-p",
        r#"{"spec":{"activeDeadlineSeconds":1}}"#,
    ]);
    csi_cluster.await_call("NodeUnstageVolume");
    let calls = fs::read_to_string(csi_cluster.0.path("store/calls")).unwrap();
    assert_contains(&calls, "stopped\nNodeUnpublishVolume");
}

#[test]
fn a_shutdown_releases_volumes_before_their_driver_stops_and_its_cancellation_mounts_them_again() {
    let csi_cluster = CsiCluster::with_claim();
    let cluster = &csi_cluster.0;
    cluster.apply(&user("db", &["data"]));
    assert_eq!(sh(cluster, "db", "echo kept >/data/file").code, 0);
    let agent = csi_cluster.path("data/agent");
    cluster.ok(&["agent", "shutdown", "--data-dir", &agent, "--grace-period=40s"]);
    assert_eq!(csi_cluster.calls("NodeUnpublishVolume"), 1);
    assert_eq!(csi_cluster.calls("NodeUnstageVolume"), 1);
    assert_eq!(csi_cluster.mounts(), 0);

    cluster.ok(&["agent", "shutdown", "--data-dir", &agent, "--cancel"]);
    assert_eq!(sh(cluster, "db", "cat /data/file").stdout, "kept\n");
    assert_eq!(csi_cluster.mounts(), 2, "staged and published");
}

/// Does the work of the external provisioner for the claim that asks for it.
fn provision(cluster: &Cluster, handle: &str) {
    let uid = eventually("a claim asks for a volume", SOON, || {
        let claims = cluster.object("pvc")["items"].take();
        let asks = |claim: &&Value| {
            claim["metadata"]["annotations"]["volume.kubernetes.io/selected-node"].is_string()
                && claim["metadata"]["annotations"]["volume.kubernetes.io/storage-provisioner"].is_string()
                && claim["spec"]["volumeName"].is_null()
        };
        let meta = &claims.as_array()?.iter().find(asks)?["metadata"];
        Some(format!("name: {}, uid: {}", meta["name"], meta["uid"]))
    });
    cluster.apply(&format!(
        "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {handle}}}, spec: {{storageClassName: cloud, accessModes: [ReadWriteOnce],
          capacity: {{storage: 8Mi}}, persistentVolumeReclaimPolicy: Delete, claimRef: {{namespace: default, {uid}}},
          csi: {{driver: test.csi.example.com, volumeHandle: {handle}}}}}}}"
    ));
}

#[test]
fn a_backup_goes_onto_a_new_volume_of_a_driver_before_any_pod_sees_that() {
    let csi_cluster = CsiCluster::with_claim();
    let cluster = &csi_cluster.0;
    cluster.apply(
        "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: cloud}, provisioner: test.csi.example.com,
          volumeBindingMode: WaitForFirstConsumer}",
    );
    fs::create_dir(cluster.path("repository")).unwrap();
    schedule(cluster, &csi_cluster.path("repository"));
    cluster.apply(&user("db", &["data"]));
    assert_eq!(sh(cluster, "db", "echo 42 >/data/rows").code, 0);
    cluster.ok(&words("backup now nightly"));
    cluster.ok(&words("delete pod/db pvc/data"));
    let restore = words("backup restore nightly -n default --claim data --class cloud");

    let mut interrupted = cluster.command(&restore).spawn().unwrap();
    csi_cluster.set_fault("NodeStageVolume", "14");
    provision(cluster, "first");
    shows(cluster, &words("get pv first"), "Bound");
    interrupted.kill().unwrap();
    interrupted.wait().unwrap();
    cluster.apply(&user("early", &["data"]));
    shows(
        cluster,
        &words("describe pvc data"),
        "has yet to fill a volume for it",
    );
    csi_cluster.set_fault("NodeStageVolume", "");

    thread::scope(|threads| {
        threads.spawn(|| provision(cluster, "second"));
        cluster.ok(&restore);
    });
    assert_eq!(
        sh(cluster, "early", "ls -A /data; cat /data/rows").stdout,
        "rows\n42\n"
    );
    assert_eq!(
        cluster.ok(&words("get pvc -o name")),
        "persistentvolumeclaim/data\n"
    );
    assert_eq!(cluster.object("pv/first")["status"]["phase"], "Released");

    let stale = r#"{"spec": {"claimRef": {"name": "gone", "uid": "of-an-export"}}}"#;
    let patched = cluster.skep(&["patch", "pv", "second", "-p", stale]);
    assert_contains(&patched.stderr, "the volume stays bound to default/data");
    assert_eq!(cluster.object("pv/second")["spec"]["claimRef"]["name"], "data");

    cluster.ok(&words("delete pod early"));
    thread::scope(|threads| {
        threads.spawn(|| provision(cluster, "third"));
        cluster.ok(&[&restore[..], &["--replace"]].concat());
    });
    assert_eq!(cluster.object("pvc/data")["spec"]["volumeName"], "third");
    assert_eq!(
        cluster.object("pv/second")["spec"]["persistentVolumeReclaimPolicy"],
        "Retain"
    );
    assert_eq!(
        fs::read_to_string(cluster.path("store/third/rows")).unwrap(),
        "42\n"
    );
}

#[test]
fn a_reset_unmounts_the_volumes_of_a_driver_and_erases_none() {
    let mut csi_cluster = CsiCluster::with_claim();
    csi_cluster.0.apply(&user("db", &["data"]));
    assert_eq!(sh(&csi_cluster.0, "db", "echo kept >/data/file").code, 0);
    assert_eq!(csi_cluster.mounts(), 2, "staged and published");
    csi_cluster.0.kill();
    let engine = csi_cluster.0.engine.host();
    let data = csi_cluster.path("data");
    csi_cluster
        .0
        .ok(&["reset", "--yes", "--docker-host", &engine, "--data-dir", &data]);
    assert_eq!(csi_cluster.mounts(), 0);
    assert_eq!(
        fs::read_to_string(csi_cluster.0.path("store/data/file")).unwrap(),
        "kept\n"
    );
}

#[test]
fn a_driver_can_change_its_limit_of_volumes_and_get_tokens_as_secrets() {
    let csi_cluster = CsiCluster::with_claim();
    let cluster = &csi_cluster.0;
    let limit = [
        "get",
        "csinode",
        cluster.node(),
        "-o",
        "jsonpath=limit={.spec.drivers[*].allocatable.count}",
    ];
    csi_cluster.await_call("NotifyRegistrationStatus");
    fs::write(cluster.path("store/volumes-max"), "5").unwrap();
    let patch = "spec: {nodeAllocatableUpdatePeriodSeconds: 10, serviceAccountTokenInSecrets: true}";
    cluster.ok(&["patch", "csidriver", "test.csi.example.com", "-p", patch]);
    eventually("the node has the new limit", SOON, || {
        cluster.skep(&limit).stdout.contains("limit=5").then_some(())
    });

    cluster.apply(&user("reader", &["data"]));
    csi_cluster.await_call(r#"secrets: {"csi.storage.k8s.io/serviceAccount.tokens""#);
    assert_eq!(
        csi_cluster.calls(r#"volume_context: {"csi.storage.k8s.io/serviceAccount.tokens""#),
        0
    );
}

#[test]
fn a_driver_is_not_called_for_a_volume_that_no_container_uses() {
    let csi_cluster = CsiCluster::with_claim();
    csi_cluster.0.apply(&manifest::pod(
        "idle",
        &format!("{{name: main, image: '{SLEEPER}'}}"),
        "volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]",
    ));
    assert_eq!(sh(&csi_cluster.0, "idle", "true").code, 0);
    assert_eq!(csi_cluster.calls("NodeStageVolume"), 0);
}

#[test]
fn a_plain_directory_is_a_volume_only_without_the_mount_check() {
    let mut csi_cluster = CsiCluster::with_claim();
    let kubelet_dir = csi_cluster.path("kubelet");
    let cluster = &mut csi_cluster.0;
    fs::write(cluster.path("store/plain"), "").unwrap();
    cluster.apply(&user("db", &["data"]));
    shows(cluster, &["describe", "pod", "db"], "--no-csi-mount-check");
    cluster.kill();
    cluster.set_args(&["--kubelet-dir", &kubelet_dir, "--no-csi-mount-check"]);
    cluster.up_and_wait();
    assert_eq!(sh(cluster, "db", "ls /data").code, 0);
}
