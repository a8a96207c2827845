//! The release and expansion of claims at a CSI driver.

use skep_api::{
    ObjectKey, PersistentVolume, PersistentVolumeClaim as Claim, ReclaimPolicy, VolumePhase, well_known,
};

use super::{Store, key};

fn volume(store: &Store) -> &PersistentVolume {
    store.led.state.list(None).next().unwrap()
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
