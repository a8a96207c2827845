//! The volumes of a CSI driver under the controllers; the tests play its sidecars.

use expect_test::expect;
use serde_json::{Value, json};
use skep_api::{
    ConditionStatus, Event, Kind, Node, NodeCsiDriver, Object, PersistentVolume,
    PersistentVolumeClaim as Claim, Pod, VolumeSnapshot,
    admit::Validation,
    csi::{Attachment, part},
    merge::merge_patch,
    well_known, yaml,
};
use skep_state::{Change, DeleteOptions, Format, Verb};

use super::{Store, claim, key, object};

const DRIVER: &str = "disk.example.com";
const IN_USE: &str = "kubernetes.io/csi/disk.example.com^data";

impl Store {
    /// Both nodes have the driver, for two volumes each.
    pub(super) fn with_driver() -> Self {
        let mut store = Self::new();
        store
            .led
            .apply(vec![Change::new(Verb::Raise(Format::newest("test")))]);
        for node in ["a", "b"] {
            let driver = NodeCsiDriver {
                name: DRIVER.to_owned(),
                node_id: node.to_owned(),
                topology: [("rack".to_owned(), node.to_owned())].into(),
                volumes_max: 2,
            };
            store.node_status(node, |node| node.status.csi_drivers = vec![driver]);
        }
        store
    }

    fn node_status(&mut self, name: &str, edit: impl FnOnce(&mut Node)) {
        let mut node = self.led.state.get::<Node>(&key::<Node>(name)).unwrap().clone();
        edit(&mut node);
        self.led.apply(vec![Change::update_status(node)]);
    }

    /// A claim with its volume, both of this name.
    pub(super) fn disk(&mut self, name: &str, mode: &str) {
        self.led.create(object(&format!(
            "{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: {name}}},
            spec: {{storageClassName: manual, accessModes: [{mode}], capacity: {{storage: 1Gi}}, persistentVolumeReclaimPolicy: Delete,
            csi: {{driver: {DRIVER}, volumeHandle: {name}}}}}}}"
        )));
        self.led.create(claim(
            name,
            "1Gi",
            &format!("volumeName: {name}, accessModes: [{mode}]"),
        ));
    }

    fn create(&mut self, text: &str) {
        let decoded = self
            .led
            .state
            .decode(yaml::documents(text).unwrap().remove(0), Validation::Strict);
        self.led.create(decoded.unwrap().object);
    }

    /// Merges into the only object of a kind that is kept as JSON, as a sidecar would.
    fn patch(&mut self, kind: &str, patch: &Value) {
        let stored = self.only(kind).unwrap();
        let document = merge_patch(&stored.to_value(), patch);
        let mut changed = self
            .led
            .state
            .decode(document, Validation::Strict)
            .unwrap()
            .object;
        if let (Object::Custom(changed), Some(status)) = (&mut changed, patch.get("status")) {
            changed.fields.insert("status".to_owned(), status.clone());
        }
        let write = if patch.get("status").is_some() {
            Change::update_status
        } else {
            Change::update
        };
        self.led.apply(vec![write(changed)]).remove(0).unwrap();
        self.run();
    }

    fn only(&self, kind: &str) -> Option<Object> {
        let state = &self.led.state;
        state
            .objects(state.catalog().find(kind).unwrap(), None)
            .next()
            .map(|one| Object::clone(one))
    }

    fn attached_to(&mut self) -> String {
        self.run();
        self.attachments()
    }

    fn attachments(&self) -> String {
        let all = self.led.state.objects(Kind::VolumeAttachment, None);
        let mut nodes = Vec::from_iter(all.map(|one| {
            Attachment(one).node()
                + if one.meta().is_deleting() {
                    "(detaching)"
                } else {
                    ""
                }
        }));
        nodes.sort();
        nodes.join(" ")
    }

    fn has_event(&self, text: &str) -> bool {
        self.led
            .state
            .list::<Event>(None)
            .any(|event| event.message.contains(text))
    }

    fn snapshot(&mut self, source: &str) -> &VolumeSnapshot {
        if self.only("VolumeSnapshot").is_none() {
            self.create(&format!("{{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {{name: s, namespace: default}}, spec: {{source: {{{source}}}}}}}"));
        }
        self.run();
        self.led.state.list(None).next().unwrap()
    }
}

#[test]
fn a_volume_is_attached_elsewhere_only_once_its_node_and_its_attacher_have_let_go() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    store.pod("one", "data", "nodeName: a");
    store.pod("two", "data", "nodeName: b");
    assert_eq!(store.attached_to(), "a");
    assert!(store.has_event("Multi-Attach error for volume \"data\": it is for one node, and node a has it"));
    store.patch(
        "VolumeAttachment",
        &json!({"metadata": {"finalizers": ["example.com/attacher"]}}),
    );
    store.node_status("a", |node| node.status.volumes_in_use = vec![IN_USE.to_owned()]);

    store.delete::<Pod>("one");
    store.led.advance(1200);
    assert_eq!(store.attached_to(), "a");
    store.node_status("a", |node| node.status.volumes_in_use.clear());
    assert_eq!(store.attached_to(), "a(detaching)");
    store.patch("VolumeAttachment", &json!({"metadata": {"finalizers": null}}));
    assert_eq!(store.attached_to(), "b");
}

#[test]
fn a_volume_with_a_former_source_of_kubernetes_is_attached_by_its_driver() {
    let mut store = Store::with_driver();
    store.node_status("b", |node| {
        node.status.csi_drivers[0].name = "ebs.csi.aws.com".to_owned();
    });
    store.led.create(object(
        "{apiVersion: v1, kind: PersistentVolume, metadata: {name: data}, spec: {storageClassName: manual,
        accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, awsElasticBlockStore: {volumeID: vol-1}}}",
    ));
    store.led.create(claim("data", "1Gi", "volumeName: data"));
    store.pod("one", "data", "");
    assert_eq!(store.attached_to(), "b");
    let attachment = store.only("VolumeAttachment").unwrap();
    let name = Attachment(&attachment).unique_name();
    assert_eq!(name, Some("kubernetes.io/csi/ebs.csi.aws.com^vol-1"));
}

#[test]
fn two_persistent_volumes_with_one_handle_are_attached_to_one_node() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    let mut twin = store
        .led
        .state
        .list::<PersistentVolume>(None)
        .next()
        .unwrap()
        .clone();
    twin.metadata.name = "twin".to_owned();
    store.led.create(twin);
    store.led.create(claim("twin", "1Gi", "volumeName: twin"));
    store.pod("one", "data", "nodeName: a");
    store.run();
    store.pod("two", "twin", "nodeName: b");
    assert_eq!(store.attached_to(), "a");
    store.delete::<Pod>("one");
    assert_eq!(store.attached_to(), "b");
}

#[test]
fn a_shared_volume_is_attached_to_each_node_unless_the_driver_needs_none() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteMany");
    store.pod("one", "data", "nodeName: a");
    store.pod("two", "data", "nodeName: b");
    assert_eq!(store.attached_to(), "a b");
    store.create(&format!("{{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {{name: {DRIVER}}}, spec: {{attachRequired: false}}}}"));
    assert_eq!(store.attached_to(), "");
}

#[test]
fn out_of_service_frees_the_pod_and_the_volume_of_a_node_that_is_not_ready() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    store.pod("one", "data", "nodeName: a");
    store.node_status("a", |node| node.status.volumes_in_use = vec![IN_USE.to_owned()]);
    store.run();
    store.led.kubelet.dead.insert("a".to_owned());
    store.node_status("a", |node| {
        node.status.conditions.last_mut().unwrap().status = ConditionStatus::False;
    });
    store.led.edit::<Pod>(&key::<Pod>("one"), |pod| {
        pod.metadata.finalizers.push("example.com/kept".to_owned());
    });
    store.delete::<Pod>("one");
    store.pod("two", "data", "");
    store.led.advance(12);
    assert_eq!(store.attachments(), "a");
    assert!(
        store.has_event("if it is switched off, run `skep taint node a node.kubernetes.io/out-of-service")
    );

    let taint = json!({"key": "node.kubernetes.io/out-of-service", "effect": "NoExecute"});
    store.led.edit::<Node>(&key::<Node>("a"), |node| {
        node.spec.taints.push(serde_json::from_value(taint).unwrap());
    });
    store.led.advance(12);
    assert_eq!(store.attachments(), "b");
    assert!(
        store
            .led
            .state
            .get::<Pod>(&key::<Pod>("one"))
            .unwrap()
            .is_terminal()
    );
}

#[test]
fn pods_go_to_nodes_that_have_the_driver_and_capacity_for_another_volume() {
    let mut store = Store::with_driver();
    store.node_status("b", |node| {
        node.status.csi_drivers[0].topology = [("skep.io/pool".to_owned(), "x".to_owned())].into();
    });
    for name in ["one", "three", "two"] {
        store.disk(name, "ReadWriteOnce");
    }
    store.run();
    for name in ["one", "three", "two"] {
        store.pod(name, name, "");
    }
    store.check(&expect![[r#"
        claim one: Bound 1Gi one
        claim three: Bound 1Gi three
        claim two: Bound 1Gi two
        pod one: a
        pod three: a
        pod two: node(s) exceed max volume count: the CSI driver disk.example.com takes at most 2 volumes on node a
    "#]]);
    assert!(store.has_event("its topology key \"skep.io/pool\" is reserved for skep"));
}

#[test]
fn a_new_volume_goes_where_the_driver_reports_free_space() {
    let mut store = Store::with_driver();
    store.class(
        "disks",
        &format!("{DRIVER}, volumeBindingMode: WaitForFirstConsumer"),
    );
    store.create(&format!("{{apiVersion: storage.k8s.io/v1, kind: CSIDriver, metadata: {{name: {DRIVER}}}, spec: {{storageCapacity: true}}}}"));
    let mut capacity = |node: &str, size: &str| {
        store.create(&format!(
            "{{apiVersion: storage.k8s.io/v1, kind: CSIStorageCapacity, metadata: {{name: {node}, namespace: default}},
            storageClassName: disks, nodeTopology: {{matchLabels: {{rack: {node}}}}}, capacity: {size}}}"
        ));
    };
    capacity("a", "1Gi");
    capacity("b", "9Gi");
    store.used("fits", "5Gi", "storageClassName: disks");
    store.used("huge", "10Gi", "storageClassName: disks");
    store.run();
    let claim = |name| store.led.state.get::<Claim>(&key::<Claim>(name)).unwrap();
    assert_eq!(claim("fits").metadata.annotations[well_known::SELECTED_NODE], "b");
    assert!(claim("huge").waits_for().unwrap().contains(
        "node(s) did not have enough free storage: the driver of class disks reports less than 10Gi free"
    ));
}

#[test]
fn a_snapshot_follows_its_content_and_goes_after_it() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    let error = store
        .snapshot("persistentVolumeClaimName: data")
        .status
        .error
        .clone();
    assert!(
        error
            .unwrap()
            .message
            .contains("has no default VolumeSnapshotClass")
    );
    store.create(&format!(
        "{{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, driver: {DRIVER}, deletionPolicy: Delete,
        metadata: {{name: disks, annotations: {{snapshot.storage.kubernetes.io/is-default-class: 'true'}}}},
        parameters: {{csi.storage.k8s.io/snapshotter-secret-name: 'of-${{volumesnapshot.name}}',
        csi.storage.k8s.io/snapshotter-secret-namespace: '${{volumesnapshot.namespace}}'}}}}"
    ));
    store.run();
    let content = store.only("vsc").unwrap();
    assert_eq!(part::<String>(&content, "spec.source.volumeHandle"), "data");
    assert_eq!(
        Vec::from_iter(content.meta().annotations.values()),
        ["of-s", "default"]
    );

    store.delete::<Claim>("data");
    store.run();
    assert!(store.only("pvc").is_some(), "the claim waits for its snapshot");
    store.patch("vsc", &json!({"status": {"readyToUse": true, "creationTime": 1_800_000_000_500_000_000_i64, "restoreSize": 1 << 30}}));
    assert!(store.only("pvc").is_none());
    let status = json!(store.snapshot("").status);
    assert_eq!(
        [
            &status["readyToUse"],
            &status["restoreSize"],
            &status["creationTime"]
        ],
        [&json!(true), &json!("1Gi"), &json!("2027-01-15T08:00:00Z")]
    );

    store.delete::<VolumeSnapshot>("s");
    assert!(store.snapshot("").metadata.is_deleting() && store.only("vsc").unwrap().meta().is_deleting());
    store.patch("vsc", &json!({"metadata": {"finalizers": null}}));
    assert_eq!((store.only("vsc"), store.only("VolumeSnapshot")), (None, None));
}

#[test]
fn an_existing_content_goes_only_to_the_snapshot_that_it_names_and_is_retained() {
    let mut store = Store::with_driver();
    store.create(&format!(
        "{{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotContent, metadata: {{name: old}}, spec: {{driver: {DRIVER},
        deletionPolicy: Retain, source: {{snapshotHandle: h}}, volumeSnapshotRef: {{namespace: other, name: s}}}}}}"
    ));
    let error = store
        .snapshot("volumeSnapshotContentName: old")
        .status
        .error
        .clone();
    assert!(error.unwrap().message.contains("is not reserved for it"));
    store.patch(
        "vsc",
        &json!({"spec": {"volumeSnapshotRef": {"namespace": "default"}}}),
    );
    assert_eq!(
        store.snapshot("").status.bound_volume_snapshot_content_name,
        "old"
    );

    let snapshot = store.only("VolumeSnapshot").unwrap();
    store
        .led
        .apply(vec![Change::delete(&snapshot, DeleteOptions::default())]);
    store.run();
    assert!(store.only("VolumeSnapshot").is_none() && !store.only("vsc").unwrap().meta().is_deleting());
}
