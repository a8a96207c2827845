//! Creates the claims of ephemeral volumes. The pod owns them, so the garbage collector deletes them.

use skep_api::{Kind, ObjectKey, OwnerReference, PersistentVolumeClaim, Pod, Resource};
use skep_state::{State, StateEvent};

use crate::{
    Context, Controller, EventNote, Reconciled, creation, events,
    pods::{is_active, versions},
};

const NAME: &str = "ephemeral-volume-controller";

/// Its keys are those of pods.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EphemeralController;

impl Controller for EphemeralController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Pod)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        match versions::<Pod>(event) {
            Some((None, Some(pod))) if has_ephemeral(pod) => vec![pod.key()],
            None if event.kind == Kind::PersistentVolumeClaim && event.after.is_none() => {
                state.pods_claiming(&event.key).map(Resource::key).collect()
            }
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state
            .list::<Pod>(None)
            .filter(|pod| has_ephemeral(pod))
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let pod = ctx.state.get::<Pod>(key);
        let Some(pod) = pod.filter(|pod| is_active(pod) && creation::is_open(ctx.state, &key.namespace))
        else {
            return result;
        };
        for volume in &pod.spec.volumes {
            let missing = pod
                .claim_of(volume)
                .filter(|key| ctx.state.get::<PersistentVolumeClaim>(key).is_none());
            let Some((source, key)) = volume.ephemeral.as_ref().zip(missing) else {
                continue;
            };
            let mut claim = source.volume_claim_template.claim(key);
            // The claim outlasts the pod, so the pod must not wait for it.
            claim.metadata.owner_references.push(OwnerReference {
                block_owner_deletion: None,
                ..OwnerReference::controller_of(Kind::Pod, &pod.metadata)
            });
            match creation::write_claim(ctx.state, claim) {
                Ok(change) => result.changes.push(change),
                Err(why) => {
                    let note = EventNote::warning(pod, NAME, "FailedBinding", why);
                    result
                        .events
                        .extend(Some(note).filter(|note| !events::is_recorded(ctx.state, note)));
                    result.again_in = Some(creation::RETRY_AFTER);
                }
            }
        }
        result
    }
}

fn has_ephemeral(pod: &Pod) -> bool {
    pod.spec.volumes.iter().any(|volume| volume.ephemeral.is_some())
}
