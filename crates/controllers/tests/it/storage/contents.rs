//! The VolumeSnapshotContents of skep's own volumes, as Velero uses them.

use skep_api::{Kind, VolumeSnapshot, csi::part};

use super::*;

impl Store {
    fn with_contents() -> Self {
        let mut store = Self::new();
        let newest = skep_state::Format::newest("test");
        store
            .led
            .apply(vec![Change::new(skep_state::Verb::Raise(newest))]);
        store
    }

    fn content_kind(&self) -> Kind {
        self.led
            .state
            .catalog()
            .defined_by("volumesnapshotcontents.snapshot.storage.k8s.io")
            .unwrap()
    }

    fn content_of(&self, snapshot: &str) -> Object {
        let state = &self.led.state;
        let status = &state
            .get::<VolumeSnapshot>(&key::<VolumeSnapshot>(snapshot))
            .unwrap()
            .status;
        assert!(status.ready_to_use, "{status:?}");
        let name = ObjectKey::cluster(&status.bound_volume_snapshot_content_name);
        Object::clone(state.object(self.content_kind(), &name).unwrap())
    }

    /// A content for data that exists, and a snapshot of it.
    fn import(&mut self, name: &str, handle: &str, policy: &str) {
        let content = json!({
            "apiVersion": "snapshot.storage.k8s.io/v1", "kind": "VolumeSnapshotContent", "metadata": {"name": name},
            "spec": {"deletionPolicy": policy, "driver": "skep.io/local", "source": {"snapshotHandle": handle},
                "volumeSnapshotRef": {"namespace": "default", "name": name}},
        });
        let decoded = self
            .led
            .state
            .decode(content, skep_api::admit::Validation::Strict);
        self.led.create(decoded.unwrap().object);
        self.take(name, &format!("source: {{volumeSnapshotContentName: {name}}}"));
    }

    fn take(&mut self, name: &str, spec: &str) {
        self.led.create(object(&format!(
            "{{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {{name: {name}}}, spec: {{{spec}}}}}"
        )));
        self.run();
    }
}

#[test]
fn a_retained_snapshot_comes_back_by_its_handle_and_is_erased_by_its_last_content() {
    let mut store = Store::with_contents();
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: kept},
        driver: skep.io/local, deletionPolicy: Retain}",
    ));
    store.used("data", "2Gi", "");
    store.take(
        "monday",
        "volumeSnapshotClassName: kept, source: {persistentVolumeClaimName: data}",
    );
    let content = store.content_of("monday");
    let handle: String = part(&content, "status.snapshotHandle");
    assert_eq!(part::<i64>(&content, "status.restoreSize"), 2 << 30);
    store.delete::<VolumeSnapshot>("monday");
    store.run();
    store
        .led
        .apply(vec![Change::delete(&content, DeleteOptions::default())]);
    store.import("again", &handle, "Delete");
    store.led.create(claim(
        "restored",
        "2Gi",
        "dataSource: {kind: VolumeSnapshot, name: again}",
    ));
    store.check(&expect_test::expect![[r#"
        claim data: Bound 2Gi a
        claim restored: Bound 2Gi a
        volume of monday: its claim gave it up or was removed by force; the data is kept, unless its disk was lost
        pod data: a
    "#]]);
    store.delete::<VolumeSnapshot>("again");
    store.run();
    assert_eq!(store.erased, ["monday"]);
    assert_eq!(store.led.state.count(store.content_kind()), 0);
}

#[test]
fn the_real_controller_finds_a_default_class_for_a_snapshot_that_names_none() {
    let mut store = Store::with_contents();
    store.used("data", "2Gi", "");
    store.take("monday", "source: {persistentVolumeClaimName: data}");
    assert_eq!(store.led.state.count(Kind::VolumeSnapshotClass), 0);
    let system = ObjectKey::cluster(skep_controllers::SYSTEM_NAMESPACE);
    if store.led.state.object(Kind::Namespace, &system).is_none() {
        store.led.create(skep_test_kit::namespace(&system.name).object());
        store.run();
    }
    let mut system = store
        .led
        .state
        .get::<skep_api::Namespace>(&system)
        .unwrap()
        .clone();
    let annotations = &mut system.metadata.annotations;
    annotations.insert(
        skep_api::marks::SERVED_BY.to_owned(),
        "snapshot-controller=program".to_owned(),
    );
    store.led.apply(vec![Change::update(system)]);
    store.run();
    let classes = store.led.state.list::<skep_api::VolumeSnapshotClass>(None);
    let classes = classes.map(|class| (&*class.driver, class.is_default(), class.deletion_policy));
    assert_eq!(
        Vec::from_iter(classes),
        [("skep.io/local", true, skep_api::ReclaimPolicy::Delete)]
    );
}

#[test]
fn a_handle_never_leads_to_the_volume_of_a_claim() {
    let mut store = Store::with_contents();
    store.used("data", "2Gi", "");
    store.run();
    let volume = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("data"))
        .unwrap()
        .spec
        .volume_name
        .clone();
    store.import("theft", &volume, "Delete");
    let snapshot = store
        .led
        .state
        .get::<VolumeSnapshot>(&key::<VolumeSnapshot>("theft"))
        .unwrap();
    assert!(!snapshot.status.ready_to_use && snapshot.status.error.is_some());
    store.delete::<VolumeSnapshot>("theft");
    store.run();
    assert!(store.erased.is_empty());
}
