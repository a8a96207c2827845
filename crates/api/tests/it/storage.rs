//! Validation of storage classes, volumes and claims.

use expect_test::expect;
use serde_json::json;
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

#[test]
fn each_former_source_becomes_that_of_its_driver() {
    let zones = |zones: &str| json!({ "labels": { "topology.kubernetes.io/zone": zones } });
    let login = json!({ "annotations": { "openstorage.io/auth-secret-name": "token", "openstorage.io/auth-secret-namespace": "px" } });
    let cases = json!([
        [{}, { "awsElasticBlockStore": { "volumeID": "vol-1", "fsType": "xfs", "readOnly": true } }],
        [{}, { "awsElasticBlockStore": { "volumeID": "aws://eu-west-1a/vol-1", "partition": 2 } }],
        [{}, { "awsElasticBlockStore": { "volumeID": "aws://eu-west-1a/disk" } }],
        [{}, { "azureDisk": { "diskURI": "/disks/a", "kind": "Managed", "cachingMode": "None", "fsType": "ext4" } }],
        [{}, { "azureDisk": { "diskURI": "/disks/a", "kind": "Shared" } }],
        [{ "name": "files" }, { "azureFile": { "secretName": "azure-storage-account-one-secret", "shareName": "share" }, "claimRef": { "namespace": "shop" } }],
        [{}, { "azureFile": { "secretName": "one", "shareName": "share" } }],
        [{}, { "cinder": { "volumeID": "7" } }],
        [{}, { "gcePersistentDisk": { "pdName": "disk" } }],
        [zones("europe-west1-b"), { "gcePersistentDisk": { "pdName": "disk", "partition": 1 } }],
        [zones("europe-west1-b__europe-west1-c"), { "gcePersistentDisk": { "pdName": "disk" } }],
        [login, { "portworxVolume": { "volumeID": "7" } }],
        [{}, { "vsphereVolume": { "volumePath": "[store] a.vmdk", "storagePolicyName": "gold" } }],
        [{}, { "iscsi": { "iqn": "a" } }],
    ]);
    let lines = cases.as_array().unwrap().iter().map(|case| {
        let volume: skep_api::PersistentVolume =
            serde_json::from_value(json!({ "metadata": case[0], "spec": case[1] })).unwrap();
        format!("{}\n", json!(volume.external()))
    });
    expect![[r##"
        {"driver":"ebs.csi.aws.com","fsType":"xfs","readOnly":true,"volumeAttributes":{"partition":"0"},"volumeHandle":"vol-1"}
        {"driver":"ebs.csi.aws.com","volumeAttributes":{"partition":"2"},"volumeHandle":"vol-1"}
        null
        {"driver":"disk.csi.azure.com","fsType":"ext4","volumeAttributes":{"cachingmode":"None","fstype":"ext4","kind":"Managed"},"volumeHandle":"/disks/a"}
        null
        {"driver":"file.csi.azure.com","nodeStageSecretRef":{"name":"azure-storage-account-one-secret","namespace":"shop"},"volumeAttributes":{"sharename":"share"},"volumeHandle":"#one#share#files#shop"}
        null
        {"driver":"cinder.csi.openstack.org","volumeHandle":"7"}
        {"driver":"pd.csi.storage.gke.io","volumeAttributes":{"partition":""},"volumeHandle":"projects/UNSPECIFIED/zones/UNSPECIFIED/disks/disk"}
        {"driver":"pd.csi.storage.gke.io","volumeAttributes":{"partition":"1"},"volumeHandle":"projects/UNSPECIFIED/zones/europe-west1-b/disks/disk"}
        {"driver":"pd.csi.storage.gke.io","volumeAttributes":{"partition":""},"volumeHandle":"projects/UNSPECIFIED/regions/europe-west1/disks/disk"}
        {"controllerExpandSecretRef":{"name":"token","namespace":"px"},"controllerPublishSecretRef":{"name":"token","namespace":"px"},"driver":"pxd.portworx.com","nodeExpandSecretRef":{"name":"token","namespace":"px"},"nodePublishSecretRef":{"name":"token","namespace":"px"},"nodeStageSecretRef":{"name":"token","namespace":"px"},"volumeHandle":"7"}
        {"driver":"csi.vsphere.vmware.com","volumeAttributes":{"storagepolicyname":"gold"},"volumeHandle":"[store] a.vmdk"}
        null
    "##]].assert_eq(&lines.collect::<String>());
}
