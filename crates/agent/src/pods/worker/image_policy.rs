//! Checks an image against the cluster's image policies before each start. Policies, scan reports and the pod's signatures
//! are in the checkpoint, so an admitted pod needs neither a server nor a registry.

use std::{sync::Arc, time::Duration};

use skep_agent_node::{clock, objects::PolicyInputs, spec::pull_credentials};
use skep_api::{
    Container, ImagePolicy, Kind, ObjectKey, ObjectMeta, Resource as _, ScanReport, image::Digest,
};
use skep_image_policy::{Checker, Evidence, FirstOf, Lookup, PolicyDecision, Signature, Signatures};
use tokio::time::Instant;

use super::{
    job::{Job, secrets},
    outcome::Problem,
};
use crate::images::registry;

/// The waiting reason of a container whose image is refused.
pub(super) const REASON: &str = "ErrImagePolicy";

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(60);

/// The policies and the evidence that the node has for one pod.
struct Assigned<'a> {
    inputs: Arc<PolicyInputs>,
    pod: &'a ObjectMeta,
}

/// Queries a registry only for a pod that is older than a policy or a key.
pub(super) async fn check(job: &Job, container: &Container) -> Result<PolicyDecision, Problem> {
    let verdict = decide(job, &container.image).await;
    let Some(violation) = verdict.refusal() else {
        return Ok(verdict);
    };
    let mut message = violation.to_string();
    if is_pinned_here(job, container) {
        message.push_str("; the pod is older than the policy: replace it, as with `skep rollout restart`");
    }
    job.emit_event(&container.name, true, REASON, message.clone());
    Err(Problem::new(REASON, message))
}

/// The verdict of the enforced policies on a name.
pub(super) async fn decide(job: &Job, image: &str) -> PolicyDecision {
    let assigned = Assigned::of(job);
    let policies = assigned.policies(image);
    if policies.is_empty() {
        return PolicyDecision::default();
    }
    let checker = Checker {
        policies: &policies,
        evidence: &assigned,
        // A report or a signature that ages on a disconnected node must not prevent restarts.
        at: assigned.pod.creation_timestamp.unwrap_or_else(clock::now),
        now: clock::now(),
    };
    let source = FirstOf::users(pull_credentials(&secrets(job), image), |user| {
        registry::source(&job.executor.exchange, user)
    });
    let lookup = Lookup {
        source: &source,
        deadline: Instant::now() + LOOKUP_TIMEOUT,
    };
    Box::pin(checker.check(image, Some(lookup))).await
}

/// True if [`check`] chooses the container's digest, since admission did not.
pub(super) fn is_pinned_here(job: &Job, container: &Container) -> bool {
    let image = &container.image;
    !image.contains('@')
        && Assigned::of(job)
            .policies(image)
            .iter()
            .any(|policy| policy.spec.needs_digest())
}

/// True if a policy is enforced in the pod's namespace, for whichever images.
pub(super) fn is_enforced(job: &Job) -> bool {
    !Assigned::of(job).enforced().is_empty()
}

impl<'a> Assigned<'a> {
    fn of(job: &'a Job) -> Self {
        Self {
            inputs: job.executor.objects.policy_inputs(),
            pod: &job.desired.pod.metadata,
        }
    }

    /// The enforced policies for an image.
    fn policies(&self, image: &str) -> Vec<&ImagePolicy> {
        let mut policies = self.enforced();
        policies.retain(|policy| policy.spec.applies_to(image));
        policies
    }

    /// A namespace that is unknown counts as selected.
    fn enforced(&self) -> Vec<&ImagePolicy> {
        let namespace = self
            .inputs
            .get(&(Kind::Namespace, ObjectKey::cluster(&self.pod.namespace)));
        self.inputs
            .values()
            .filter_map(|object| ImagePolicy::from_object(object))
            .filter(|ImagePolicy { spec, .. }| {
                let is_selected =
                    namespace.is_none_or(|one| spec.namespace_selector.matches(&one.meta().labels));
                spec.is_enforced() && is_selected
            })
            .collect()
    }
}

impl Evidence for Assigned<'_> {
    fn signatures(&self, digest: Digest) -> Vec<Signature> {
        Signatures::read(self.pod, digest)
    }

    fn report(&self, digest: Digest) -> Option<&ScanReport> {
        ScanReport::from_object(self.inputs.get(&(Kind::ScanReport, ScanReport::key_of(digest)))?)
    }
}
