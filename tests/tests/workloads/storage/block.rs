//! A disk of the node as a `local` block volume.

use std::{fs, path::Path, process::Command};

use skep_tests::{Cluster, SLEEPER, assert_fails, manifest};

use super::{sh, shows};

struct LoopDevice(String);

impl LoopDevice {
    fn attach(file: &Path) -> Self {
        let output = Command::new("losetup")
            .args(["--find", "--show"])
            .arg(file)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        Self(String::from_utf8_lossy(&output.stdout).trim().to_owned())
    }
}

impl Drop for LoopDevice {
    fn drop(&mut self) {
        drop(Command::new("losetup").args(["--detach", &self.0]).status());
    }
}

#[test]
fn a_local_device_goes_to_one_pod_after_the_other() {
    let cluster = Cluster::start();
    let file = cluster.path("disk");
    fs::write(&file, vec![0_u8; 1 << 20]).unwrap();
    let device = LoopDevice::attach(&file);
    let common = "storageClassName: '', volumeMode: Block, accessModes: [ReadWriteOncePod]";
    let nodes = "{required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}";
    cluster.apply(&format!(
        "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: disk}},
          spec: {{{common}, capacity: {{storage: 1Mi}}, local: {{path: {}}}, nodeAffinity: {nodes}}}}}\n---\n\
         {{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: disk}}, spec: {{{common}, resources: {{requests: {{storage: 1Mi}}}}}}}}",
        device.0
    ));
    let container =
        format!("{{name: main, image: '{SLEEPER}', volumeDevices: [{{name: disk, devicePath: /dev/data}}]}}");
    let volumes = "volumes: [{name: disk, persistentVolumeClaim: {claimName: disk}}]";
    cluster.apply(&manifest::pod("first", &container, volumes));
    assert_eq!(
        sh(&cluster, "first", "printf kept | dd of=/dev/data conv=fsync").code,
        0
    );
    assert!(fs::read(&file).unwrap().starts_with(b"kept"));
    let archive = cluster.path("disk.tar.gz").display().to_string();
    assert_fails(
        &cluster.skep(&["volume", "backup", "disk", &archive]),
        "has no files",
    );

    let pinned = format!("{volumes}\nnodeName: {}", cluster.node());
    cluster.apply(&manifest::pod("second", &container, &pinned));
    shows(
        &cluster,
        &["describe", "pod", "second"],
        "already in use by another pod: first",
    );
    cluster.ok(&["delete", "pod", "first"]);
    assert_eq!(sh(&cluster, "second", "head -c 4 /dev/data").stdout, "kept");
}
