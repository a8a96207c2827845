//! The evidence about images that the cluster state holds.

use skep_api::{
    Kind, Object, ObjectMeta, ScanReport,
    image::{Digest, Reference},
};
use skep_image_policy::{Evidence, Signature, Signatures};
use skep_state::State;

/// The kinds that carry signatures. Pods are last, as the most numerous.
const CARRIERS: [Kind; 8] = [
    Kind::Deployment,
    Kind::StatefulSet,
    Kind::DaemonSet,
    Kind::CronJob,
    Kind::ReplicaSet,
    Kind::ReplicationController,
    Kind::Job,
    Kind::Pod,
];

/// The most signatures that are taken from other objects.
const BORROWED_MAX: usize = 16;

/// The evidence for one object.
pub(super) struct Stored<'a> {
    /// Has the scan reports, and the other objects of the namespace.
    pub state: &'a State,
    /// Of the object that is checked.
    pub meta: &'a ObjectMeta,
}

impl Stored<'_> {
    fn neighbours(&self) -> impl Iterator<Item = &Object> {
        CARRIERS
            .into_iter()
            .flat_map(|kind| self.state.objects(kind, Some(&self.meta.namespace)))
            .map(|object| &**object)
    }
}

impl Evidence for Stored<'_> {
    fn signatures(&self, digest: Digest) -> Vec<Signature> {
        let borrowed = self
            .neighbours()
            .flat_map(|object| Signatures::read(object.meta(), digest));
        let mut signatures = Signatures::read(self.meta, digest);
        signatures.extend(borrowed.take(BORROWED_MAX));
        signatures.dedup();
        signatures
    }

    fn report(&self, digest: Digest) -> Option<&ScanReport> {
        self.state.get(&ScanReport::key_of(digest))
    }

    fn last_digest(&self, image: &Reference) -> Option<Digest> {
        let pins = self.neighbours().filter_map(|object| {
            let digest = object.pod_spec()?.0.all_containers().find_map(|container| {
                let pinned: Reference = container.image.parse().ok()?;
                pinned
                    .digest()
                    .filter(|digest| image.with_digest(*digest) == pinned)
            })?;
            Some((object.meta().creation_timestamp, digest))
        });
        pins.max().map(|(_, digest)| digest)
    }
}
