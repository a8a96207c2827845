//! Validation of storage classes, volumes and claims.

use expect_test::expect;
use skep_api::{
    FieldError, Object,
    admit::{Validation, decode},
    validate, yaml,
};

const CLAIM: &str =
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: a}, status: {capacity: {storage: 2Gi}},
    spec: {accessModes: [ReadWriteOnce], volumeName: one, resources: {requests: {storage: 9Gi}}}}";

fn read(text: &str) -> Result<Object, Vec<FieldError>> {
    decode(yaml::documents(text).expect("YAML").remove(0), Validation::Strict).map(|decoded| decoded.object)
}

fn lines(errors: &[FieldError]) -> String {
    errors.iter().map(|error| format!("{error}\n")).collect()
}

#[test]
fn mistakes_are_named_with_their_remedies() {
    let documents = [
        "apiVersion: v1, kind: PersistentVolumeClaim, spec: {resources: {requests: {storage: -1}}, dataSource: {kind: Pod, name: b}}",
        "apiVersion: v1, kind: PersistentVolumeClaim, spec: {volumeMode: Block}",
        "apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: skep.io/local, parameters: {limit: hard, size: x}, mountOptions: [ro]",
        "apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: skep.io/nfs, parameters: {server: '-o x'}",
        "apiVersion: v1, kind: PersistentVolume, spec: {accessModes: [ReadWriteOnce], csi: {driver: skep.io/local, volumeHandle: ../pods}}",
    ];
    let errors =
        documents.map(|fields| lines(&read(&format!("{{metadata: {{name: a}}, {fields}}}")).unwrap_err()));
    expect![[r#"
        spec.accessModes: is missing; write for example [ReadWriteOnce]
        spec.resources.requests[storage]: -1 must be above 0 and at most 1Ei
        spec.dataSource.kind: `Pod` cannot be copied; write PersistentVolumeClaim or VolumeSnapshot
        spec.accessModes: is missing; write for example [ReadWriteOnce]
        spec.resources.requests[storage]: is missing; write for example 10Gi
        parameters[limit]: `hard` is not one of auto, loop, none
        parameters[size]: is no parameter of skep.io/local, which has limit, path, iops and throughput
        parameters[share]: is missing; skep.io/nfs needs server and share
        parameters[server]: `-o x` must consist of lower-case letters, digits, `-` and `.`, and each part between dots must start and end with a letter or digit
        spec.capacity[storage]: is missing; write for example 10Gi
        spec.csi.volumeHandle: `../pods` must be up to 200 letters, digits, `-`, `_` and `.`, beginning with a letter or digit
        spec.nodeAffinity: is missing; a local volume has to select its node, for example by kubernetes.io/hostname
    "#]].assert_eq(&errors.concat());
}

#[test]
fn a_bound_claim_keeps_its_volume_and_does_not_shrink() {
    let changed = |text: &str| lines(&validate::update(&read(CLAIM).unwrap(), &read(text).unwrap()));
    assert_eq!(
        changed(&CLAIM.replace("9Gi", "3Gi")),
        "",
        "a growth that has not happened is taken back"
    );
    expect![[r#"
        spec.volumeName: may not change once the claim has a volume; create another claim with this one as its dataSource
        spec.resources.requests[storage]: 1Gi is less than the volume's 2Gi: volumes only grow
    "#]].assert_eq(&changed(&CLAIM.replace("9Gi", "1Gi").replace("one", "two")));
}

#[test]
fn rates_of_classes_and_host_devices_are_checked() {
    let class = "apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: skep.io/local, parameters";
    let device = "apiVersion: skep.io/v1, kind: HostDevice, spec";
    for (kind, fields, expected) in [
        (class, "iops: '500'", "limit: loop"),
        (class, "limit: loop, iops: '0'", "operations per second"),
        (class, "limit: loop, throughput: '125'", "such as 125Mi"),
        (device, "namespaces: [a]", "names no hardware"),
        (device, "serial: A7", "spec.namespaces: is missing"),
        (device, "usb: '403:6001'", "as `lsusb` prints them"),
        (device, "path: /dev/../tmp/a", "a file below /dev"),
        (device, "serial: A7, shares: 0", "from 1 to 1000"),
    ] {
        let errors = lines(&read(&format!("{{metadata: {{name: a}}, {kind}: {{{fields}}}}}")).unwrap_err());
        assert!(errors.contains(expected), "{errors}");
    }
}
