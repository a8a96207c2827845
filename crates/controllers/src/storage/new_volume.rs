//! The parts that all volumes of skep's own drivers have when they are created.

use skep_admission::well_known::VOLUME_PROTECTION;
use skep_api::{
    NodeSelector, ObjectMeta, PersistentVolume, PersistentVolumeSpec, PersistentVolumeStatus,
    VolumeNodeAffinity, VolumePhase, well_known,
};

/// A new volume that a node manages.
pub(super) fn managed(
    name: String,
    spec: PersistentVolumeSpec,
    node: &str,
    source: Option<&PersistentVolume>,
) -> PersistentVolume {
    let mut metadata = ObjectMeta {
        name,
        finalizers: vec![VOLUME_PROTECTION.to_owned()],
        ..ObjectMeta::default()
    };
    let annotations = &mut metadata.annotations;
    annotations.insert(well_known::VOLUME_NODE.to_owned(), node.to_owned());
    annotations.extend(source.map(|source| (well_known::COPY_OF.to_owned(), source.metadata.name.clone())));
    let status = PersistentVolumeStatus {
        phase: VolumePhase::Bound,
        ..PersistentVolumeStatus::default()
    };
    PersistentVolume {
        metadata,
        spec,
        status,
    }
}

/// The node affinity of a volume on one node.
pub(super) fn pinned(node: &str) -> VolumeNodeAffinity {
    VolumeNodeAffinity {
        required: NodeSelector::of_names(vec![node.to_owned()]),
    }
}
