//! VolumeAttributesClasses. A CSI driver's provisioner and resizer apply them; skep matches them, and protects those in use.

use skep_admission::well_known::ATTRIBUTES_CLASS_PROTECTION;
use skep_api::{ClaimPhase, Kind, ObjectKey, PersistentVolume, PersistentVolumeClaim};
use skep_state::{State, StateEvent};

use crate::{Context, Controller, Reconciled, garbage::without_finalizer};

/// Releases a deleted class once no claim or volume names it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AttributesClassController;

impl Controller for AttributesClassController {
    fn name(&self) -> &'static str {
        "volumeattributesclass-protection-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::VolumeAttributesClass)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match event.kind {
            Kind::VolumeAttributesClass | Kind::PersistentVolume | Kind::PersistentVolumeClaim => {
                self.all(state)
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let classes = state.objects(Kind::VolumeAttributesClass, None);
        classes
            .filter(|class| class.meta().is_deleting())
            .map(|class| class.key())
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        if let Some(class) = ctx.state.object(Kind::VolumeAttributesClass, key)
            && class.meta().is_deleting()
            && class
                .meta()
                .finalizers
                .iter()
                .any(|name| name == ATTRIBUTES_CLASS_PROTECTION)
            && !is_used(ctx.state, &key.name)
        {
            result
                .changes
                .push(without_finalizer(class, ATTRIBUTES_CLASS_PROTECTION));
        }
        result
    }
}

fn is_used(state: &State, class: &str) -> bool {
    let of_claims = state
        .list::<PersistentVolumeClaim>(None)
        .flat_map(PersistentVolumeClaim::attributes_classes);
    let of_volumes = state.list::<PersistentVolume>(None).filter_map(of_volume);
    of_claims.chain(of_volumes).any(|name| name == class)
}

fn of_volume(volume: &PersistentVolume) -> Option<&str> {
    volume.spec.volume_attributes_class_name.as_deref()
}

/// The class in effect: the volume's at the binding, and from then on the one that the resizer reports.
pub(super) fn current(claim: &PersistentVolumeClaim, volume: Option<&PersistentVolume>) -> Option<String> {
    let volume = volume?;
    if claim.status.phase == ClaimPhase::Bound {
        return claim.status.current_volume_attributes_class_name.clone();
    }
    of_volume(volume).map(str::to_owned)
}
