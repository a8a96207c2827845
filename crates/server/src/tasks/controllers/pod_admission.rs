//! Has webhooks, admission policies and image policies review the pods that controllers create, in tasks beside the leader's loop, which never
//! waits for them.

use std::{future::pending, sync::Arc, time::Duration};

use futures::future::join_all;
use serde_json::{Value, json};
use skep_access::Caller;
use skep_admission::image_policies::enforced_on;
use skep_api::{Kind, ObjectKey, OperationType, Pod};
use skep_controllers::{Draft, Manager, Moment, PodReviews, ReviewedPod, Work};
use tokio::task::JoinSet;

use crate::{
    dynamic_admission::{Request, policies, webhooks},
    failure::Failure,
    image_policy,
    shares::{Quota, Shares},
    write::{self, Writer},
};

/// The workloads whose pods are reviewed at a time, by namespace: a webhook or a registry that hangs for one must not stop the others.
const WORKLOADS_AT_ONCE: Quota = Quota {
    common: 32,
    of_each: 24,
    spare: 16,
};
/// The most calls for each workload.
const PODS_AT_ONCE: usize = 4;

/// The reviews of one term; dropping it cancels them.
pub(crate) struct PodAdmission {
    writer: Arc<Writer>,
    /// Only for selecting webhooks and policies, which does not depend on the user.
    any_controller: Caller,
    reviews: PodReviews,
    tasks: JoinSet<(Work, Vec<ReviewedPod>)>,
    finished: Vec<(Work, Vec<ReviewedPod>)>,
    shares: Arc<Shares<String>>,
}

impl PodAdmission {
    pub(crate) fn new(writer: Arc<Writer>) -> Self {
        Self {
            writer,
            any_controller: Caller::controller_of(Kind::ReplicaSet.as_str()),
            reviews: PodReviews::default(),
            tasks: JoinSet::new(),
            finished: Vec::new(),
            shares: Arc::new(Shares::new(WORKLOADS_AT_ONCE)),
        }
    }

    /// As [`Manager::decide`], holding back pods until they are admitted.
    pub(crate) fn decide(&mut self, manager: &mut Manager, moment: &Moment<'_>) -> Draft {
        self.collect(manager, moment.at);
        let any = ObjectKey::cluster("");
        let request = Request::new(OperationType::Create, Kind::Pod, &any, &self.any_controller.user);
        let hooks = webhooks::hooks(moment.state, &request);
        let policies = policies::selections(moment.state, &request);
        let is_bound = |pod: &Pod| {
            let key = pod.metadata.key();
            let labelled = json!({ "metadata": { "labels": pod.metadata.labels } });
            let request = Request { key: &key, ..request };
            policies
                .iter()
                .any(|policy| policy.selects(moment.state, &request, [&labelled, &Value::Null]))
        };
        let needs_review = |pod: &Pod| {
            enforced_on(moment.state, pod).is_some()
                || (!policies.is_empty() && is_bound(pod))
                || hooks.iter().flatten().any(|hook| {
                    hook.selects_namespace(moment.state, &pod.metadata.namespace)
                        && hook.webhook.object_selector.matches(&pod.metadata.labels)
                })
        };
        manager.decide_with(moment, &mut |work, wanted| {
            if let Some(mut pods) = self.reviews.gate(moment, work, wanted, &needs_review) {
                // The first pod resolves a tag, and the others take its digest.
                if pods
                    .first()
                    .is_some_and(|pod| image_policy::resolves_tag(moment.state, pod))
                {
                    pods.truncate(1);
                }
                let writer = self.writer.clone();
                let shares = self.shares.clone();
                let work = work.clone();
                self.tasks.spawn(async move {
                    let _share = shares.take(work.key.namespace.clone()).await;
                    (work, review(&writer, &pods).await)
                });
            }
        })
    }

    /// Waits until a review has ended. Cancel safe.
    pub(crate) async fn progress(&mut self) {
        match self.tasks.join_next().await {
            Some(ended) => self.finished.extend(ended),
            None => pending().await,
        }
    }

    fn collect(&mut self, manager: &mut Manager, at: Duration) {
        let ended = std::iter::from_fn(|| self.tasks.try_join_next()).flatten();
        for (work, pods) in self.finished.drain(..).chain(ended) {
            self.reviews.finish(&work, pods, at);
            manager.wake(work);
        }
    }
}

/// Gives up after a group of which no pod was admitted: the rest would wait for the same timeout.
async fn review(writer: &Arc<Writer>, pods: &[Pod]) -> Vec<ReviewedPod> {
    let owner = pods.first().and_then(|pod| pod.metadata.controller());
    let caller = &Caller::controller_of(owner.map_or("", |owner| owner.kind.as_str()));
    let mut reviewed = Vec::new();
    for group in pods.chunks(PODS_AT_ONCE) {
        let calls: Vec<_> = group
            .iter()
            .map(|pod| write::admit_pod(writer, caller, pod, false))
            .collect();
        let verdicts = join_all(calls).await;
        let is_futile = verdicts.iter().all(Result::is_err);
        reviewed.extend(group.iter().zip(verdicts).map(|(pod, verdict)| ReviewedPod {
            proposed: pod.clone(),
            admitted: verdict.map_err(explain),
        }));
        if is_futile {
            break;
        }
    }
    reviewed
}

/// Without the pod's generated name, so that a repeated refusal changes no status.
fn explain(failure: Failure) -> String {
    match failure {
        Failure::Forbidden(_, _, why) => format!("pod is forbidden: {why}"),
        other => tonic::Status::from(other).message().to_owned(),
    }
}
