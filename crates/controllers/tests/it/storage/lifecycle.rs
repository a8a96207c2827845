//! The life of a bound claim: expansion, copies, the loss of its node, and deletion.

use expect_test::expect;
use skep_api::{
    ClaimPhase, Condition, ConditionStatus, Node, OwnerReference, PersistentVolume,
    PersistentVolumeClaim as Claim, Pod, Resource, STORAGE, Secret, StatefulSet, VolumeSnapshot, well_known,
};
use skep_state::Change;
use skep_test_kit::{quantity, secret};

use super::{Store, claim, key, object};
use crate::sim::Sim;

#[test]
fn only_a_properly_deleted_claim_erases_data() {
    let mut store = Store::new();
    store.class("kept", "skep.io/local, reclaimPolicy: Retain");
    for (name, class) in [
        ("deleted", "local"),
        ("forced", "local"),
        ("in-use", "local"),
        ("retained", "kept"),
    ] {
        store.used(name, "1Gi", &format!("storageClassName: {class}"));
    }
    store.run();
    let first = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("deleted"))
        .unwrap()
        .spec
        .volume_name
        .clone();
    store.delete::<PersistentVolume>(&first);
    store.delete::<Claim>("in-use");
    for name in ["deleted", "forced", "retained"] {
        store.delete::<Claim>(name);
        store.delete::<Pod>(name);
    }
    store
        .led
        .edit::<Claim>(&key::<Claim>("forced"), |claim| claim.metadata.finalizers.clear());
    store.check(&expect![[r#"
        claim in-use: Bound 1Gi a it is deleted once pod in-use is gone
        volume of retained: its claim was deleted; the data is kept (Retain)
        volume of forced: its claim gave it up or was removed by force; the data is kept, unless its disk was lost
        pod in-use: a
        erased deleted
    "#]]);
}

#[test]
fn the_claim_of_a_removed_node_waits_for_a_person() {
    let mut store = Store::new();
    store.used("data", "1Gi", "");
    store.run();
    store.delete::<Pod>("data");
    store.run();
    store.delete::<Node>("a");
    store.pod("data", "data", "");
    store.check(&expect![[r#"
        claim data: Bound 1Gi a its data is on node a, which has left the cluster; if that is for good: skep volume lost data -n default
        pod data: claim data: its data is on node a, which has left the cluster; if that is for good: skep volume lost data -n default
    "#]]);
    store.led.edit::<Claim>(&key::<Claim>("data"), |claim| {
        claim.metadata.annotations.insert(
            well_known::ABANDONED_VOLUME.to_owned(),
            std::mem::take(&mut claim.spec.volume_name),
        );
    });
    store.check(&expect![[r#"
        claim data: Bound 1Gi b
        volume of data: its claim gave it up or was removed by force; the data is kept, unless its disk was lost
        pod data: b
    "#]]);
}

#[test]
fn the_claims_of_a_stateful_set_go_only_as_its_policy_specifies() {
    for (policy, erased) in [
        ("", ""),
        ("whenScaled: Delete", "data-db-1"),
        ("whenDeleted: Delete", "data-db-0 data-db-1"),
    ] {
        let mut store = Store::new();
        store.set(policy);
        store.delete::<Pod>("db-1");
        store.run();
        assert_eq!(store.erased, [""; 0], "a replaced pod keeps its claim");
        store
            .led
            .edit::<StatefulSet>(&key::<StatefulSet>("db"), |set| set.spec.replicas = 1);
        store.run();
        store.delete::<StatefulSet>("db");
        store.run();
        store.erased.sort();
        assert_eq!(store.erased.join(" "), erased, "{policy}");
    }
}

#[test]
fn a_larger_template_expands_claims_within_the_quota() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: v1, kind: ResourceQuota, metadata: {name: q}, spec: {hard: {requests.storage: 5Gi}}}",
    ));
    store.set("");
    store.led.edit::<StatefulSet>(&key::<StatefulSet>("db"), |set| {
        set.spec.volume_claim_templates[0]
            .spec
            .resources
            .requests
            .insert(STORAGE.to_owned(), quantity("3Gi"));
    });
    store.check(&expect![[r#"
        claim data-db-0: Bound 3Gi a
        claim data-db-1: Bound 1Gi b
        pod db-0: a
        pod db-1: b
    "#]]);
    let set = store
        .led
        .state
        .get::<StatefulSet>(&key::<StatefulSet>("db"))
        .unwrap();
    expect!["claim data-db-1 is forbidden: exceeded quota: q, requested: requests.storage=2Gi, used: requests.storage=4Gi, limited: requests.storage=5Gi"].assert_eq(&set.status.conditions[0].message);
}

#[test]
fn copies_are_made_on_the_node_of_their_source() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: monday},
        spec: {source: {persistentVolumeClaimName: data}}}",
    ));
    store.led.create(claim(
        "restored",
        "2Gi",
        "dataSource: {kind: VolumeSnapshot, name: monday}",
    ));
    store.led.create(claim(
        "clone",
        "3Gi",
        "dataSource: {kind: PersistentVolumeClaim, name: data}",
    ));
    store.led.create(claim(
        "small",
        "1Gi",
        "dataSource: {kind: PersistentVolumeClaim, name: data}",
    ));
    store.used("data", "2Gi", "");
    store.run();
    store.delete::<VolumeSnapshot>("monday");
    store.check(&expect![[r#"
        claim clone: Bound 3Gi a
        claim data: Bound 2Gi a
        claim restored: Bound 2Gi a
        claim small: Pending its dataSource data has 2Gi: request at least that
        pod data: a
        erased monday
    "#]]);
}

#[test]
fn a_snapshot_of_another_drivers_class_waits_and_reports_why() {
    let mut store = Store::new();
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {name: other},
        driver: disks.example.com, deletionPolicy: Delete}",
    ));
    store.led.create(object(
        "{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshot, metadata: {name: monday},
        spec: {volumeSnapshotClassName: other, source: {persistentVolumeClaimName: data}}}",
    ));
    store.used("data", "2Gi", "");
    store.run();
    let state = &store.led.state;
    let snapshot = state
        .get::<VolumeSnapshot>(&key::<VolumeSnapshot>("monday"))
        .unwrap();
    let message = &snapshot.status.error.as_ref().unwrap().message;
    assert!(
        message.contains("`disks.example.com` of its class cannot copy this claim"),
        "{message}"
    );
}

#[test]
fn an_ephemeral_volume_goes_with_its_pod() {
    let mut store = Store::new();
    store.led.create(object("{apiVersion: v1, kind: Pod, metadata: {name: job}, spec: {containers: [{name: c, image: c}], volumes: [{name: tmp,
        ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}}}]}}"));
    store.check(&expect![[r#"
        claim job-tmp: Bound 1Gi a
        pod job: a
    "#]]);
    store.delete::<Pod>("job");
    store.check(&expect![[r#"
        erased job-tmp
    "#]]);
}

#[test]
fn a_limit_range_and_the_class_bound_the_size() {
    let mut store = Store::new();
    store.class("fixed", "skep.io/local");
    store.led.create(object(
        "{apiVersion: v1, kind: LimitRange, metadata: {name: r},
        spec: {limits: [{type: PersistentVolumeClaim, max: {storage: 2Gi}}]}}",
    ));
    store.used("data", "1Gi", "storageClassName: fixed");
    store.run();
    let mut larger = store
        .led
        .state
        .get::<Claim>(&key::<Claim>("data"))
        .unwrap()
        .clone();
    larger
        .spec
        .resources
        .requests
        .insert(STORAGE.to_owned(), quantity("3Gi"));
    let errors = skep_admission::check(&store.led.state, &larger.into()).unwrap_err();
    expect![[r#"
        spec.resources.requests[storage]: maximum storage usage per PersistentVolumeClaim is 2Gi, but limit is 3Gi (limit range r)
        spec.resources.requests[storage]: storage class fixed needs `allowVolumeExpansion: true` for this
    "#]].assert_eq(
        &errors
            .iter()
            .map(|error| format!("{error}\n"))
            .collect::<String>(),
    );
}

#[test]
fn a_pod_with_a_local_volume_is_not_evicted_from_a_silent_node() {
    let store = Store::new();
    let mut sim = Sim::new();
    for class in store.led.state.list::<skep_api::StorageClass>(None) {
        sim.create(class.clone());
    }
    for name in ["a", "b", "c"] {
        sim.status::<Node>(name, |node| {
            node.status.storage_drivers = vec!["skep.io/local".to_owned()];
        });
    }
    sim.create(claim("data", "1Gi", ""));
    sim.create(object("{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {selector: {matchLabels: {app: db}},
        template: {spec: {containers: [{name: c, image: c}], volumes: [{name: v, persistentVolumeClaim: {claimName: data}}]}}}}"));
    sim.advance(10);
    let before = sim.pods()[0].clone();
    sim.kubelet.dead.insert(before.spec.node_name.clone());
    sim.advance(1000);
    let pods: Vec<_> = sim
        .pods()
        .iter()
        .map(|pod| (pod.key(), pod.metadata.is_deleting()))
        .collect();
    assert_eq!(pods, [(before.key(), false)]);
    assert!(
        sim.get::<Claim>("data")
            .waits_for()
            .unwrap()
            .contains("which is not ready")
    );
}

#[test]
fn a_set_owns_a_claim_beside_an_owner_that_is_no_controller() {
    let mut store = Store::new();
    store.led.create(secret("bundle").build());
    let bundle = store.led.state.get::<Secret>(&key::<Secret>("bundle")).unwrap();
    let mut data = claim("data-db-0", "1Gi", "");
    data.meta_mut().owner_references.push(OwnerReference {
        controller: None,
        ..OwnerReference::controller_of(Secret::KIND, &bundle.metadata)
    });
    store.led.create(data);
    store.set("whenDeleted: Delete");
    store.delete::<Secret>("bundle");
    store.run();
    let data = store.led.state.get::<Claim>(&key::<Claim>("data-db-0")).unwrap();
    assert!(!data.metadata.is_deleting());
    assert_eq!(data.metadata.controller().unwrap().name, "db");
}

#[test]
fn a_condition_of_another_program_stays_on_a_claim() {
    let mut store = Store::new();
    store.led.create(claim("data", "1Gi", ""));
    store.run();
    let stored = |store: &Store| {
        store
            .led
            .state
            .get::<Claim>(&key::<Claim>("data"))
            .unwrap()
            .clone()
    };
    let mut data = stored(&store);
    let own = Condition::new("BackedUp", ConditionStatus::True, "", "");
    data.status.conditions.push(own.clone());
    store.led.apply(vec![Change::update_status(data)]);
    store.pod("user", "data", "");
    store.run();
    assert_eq!(stored(&store).status.conditions, [own]);
}

#[test]
fn a_claim_is_never_bound_to_a_new_volume_that_lacks_its_data() {
    let mut store = Store::new();
    store.used("data", "1Gi", "");
    store.run();
    let revision = store.led.state.revision();
    store.led.edit::<Claim>(&key::<Claim>("data"), |claim| {
        let old = std::mem::take(&mut claim.spec.volume_name);
        let annotations = [
            (well_known::ABANDONED_VOLUME, &*old),
            (well_known::MOVING_FROM, "local/1Gi"),
            (well_known::FROM_BACKUP, "true"),
        ];
        claim
            .metadata
            .annotations
            .extend(annotations.map(|(key, value)| (key.to_owned(), value.to_owned())));
    });
    store.led.advance(10);
    let changes = store.led.state.changes_since(revision).unwrap();
    let mut phases = Vec::from_iter(changes.filter_map(|change| {
        let claim = Claim::from_object(change.after.as_deref()?)?;
        (!claim.spec.volume_name.is_empty()).then_some(claim.status.phase)
    }));
    phases.dedup();
    assert_eq!(phases, [ClaimPhase::Pending]);
}
