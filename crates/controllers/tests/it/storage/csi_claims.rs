//! The release and expansion of claims at a CSI driver.

use skep_api::{
    Condition, ConditionStatus, ObjectKey, PersistentVolume, PersistentVolumeClaim as Claim, ReclaimPolicy,
    STORAGE, VolumePhase, well_known,
};
use skep_state::Change;
use skep_test_kit::quantity;

use super::{Store, key};

fn volume(store: &Store) -> &PersistentVolume {
    store.led.state.list(None).next().unwrap()
}

fn claim(store: &Store) -> &Claim {
    store.led.state.list(None).next().unwrap()
}

fn request(store: &mut Store, size: &str) {
    store.led.edit::<Claim>(&key::<Claim>("data"), |claim| {
        claim
            .spec
            .resources
            .requests
            .insert(STORAGE.to_owned(), quantity(size));
    });
    store.run();
}

/// As the resizer: sets the volume's size, and leaves the rest to the node.
fn resize(store: &mut Store, size: &str) {
    store
        .led
        .edit::<PersistentVolume>(&ObjectKey::cluster("data"), |volume| {
            volume.spec.capacity.insert(STORAGE.to_owned(), quantity(size));
        });
    let mut claim = claim(store).clone();
    let pending = Condition::new(Claim::RESIZE_PENDING, ConditionStatus::True, "", "");
    Condition::set(&mut claim.status.conditions, pending);
    claim.status.allocated_resource_statuses = [(STORAGE.to_owned(), "NodeResizePending".to_owned())].into();
    store.led.apply(vec![Change::update_status(claim)]);
    store.run();
}

/// As the node; an empty error is a success.
fn report_expansion(store: &mut Store, error: &str) {
    let mut volume = volume(store).clone();
    volume.status.capacity = error.is_empty().then(|| volume.size());
    error.clone_into(&mut volume.status.error);
    store.led.apply(vec![Change::update_status(volume)]);
    store.run();
}

#[test]
fn an_expansion_that_fails_on_the_node_can_be_lowered() {
    let stage = |store: &Store| claim(store).status.allocated_resource_statuses[STORAGE].clone();
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    store.run();
    request(&mut store, "7Gi");
    resize(&mut store, "7Gi");
    report_expansion(&mut store, "too large");
    let error = Condition::find(&claim(&store).status.conditions, "NodeResizeError");
    assert_eq!(error.unwrap().message, "too large");
    assert_eq!(stage(&store), "NodeResizeInProgress");

    request(&mut store, "2Gi");
    assert_eq!(stage(&store), "NodeResizeInfeasible");
    resize(&mut store, "7Gi");
    assert_eq!(stage(&store), "NodeResizePending", "a resizer may insist");

    resize(&mut store, "2Gi");
    report_expansion(&mut store, "");
    let status = &claim(&store).status;
    assert_eq!(status.capacity[STORAGE], quantity("2Gi"));
    assert!(status.conditions.is_empty() && status.allocated_resource_statuses.is_empty());
}

#[test]
fn a_volume_that_its_claim_abandons_is_never_released_for_erasure() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    store.run();
    store.led.invariant = Box::new(|state| {
        let volume = state
            .get::<PersistentVolume>(&ObjectKey::cluster("data"))
            .unwrap();
        assert_ne!(
            (volume.status.phase, volume.spec.persistent_volume_reclaim_policy),
            (VolumePhase::Released, ReclaimPolicy::Delete)
        );
    });
    store.led.edit::<Claim>(&key::<Claim>("data"), |claim| {
        let name = std::mem::take(&mut claim.spec.volume_name);
        claim
            .metadata
            .annotations
            .insert(well_known::ABANDONED_VOLUME.to_owned(), name);
    });
    store.run();
    assert_eq!(volume(&store).status.phase, VolumePhase::Released);
}

#[test]
fn a_deleted_volume_is_released_to_its_provisioner_when_its_claim_is_removed_by_force() {
    let mut store = Store::with_driver();
    store.disk("data", "ReadWriteOnce");
    store.run();
    store
        .led
        .edit::<PersistentVolume>(&ObjectKey::cluster("data"), |volume| {
            volume
                .metadata
                .finalizers
                .push("example.com/provisioner".to_owned());
        });
    store.delete::<PersistentVolume>("data");
    store
        .led
        .edit::<Claim>(&key::<Claim>("data"), |claim| claim.metadata.finalizers.clear());
    store.delete::<Claim>("data");
    store.run();
    assert_eq!(volume(&store).status.phase, VolumePhase::Released);
    assert_eq!(volume(&store).metadata.finalizers, ["example.com/provisioner"]);
}
