//! Has webhooks, admission policies and image policies review the writes of controllers and of the scheduler, in tasks beside the
//! leader's loop, which never waits for them.

use std::{future::pending, sync::Arc, time::Duration};

use futures::future::join_all;
use skep_access::Caller;
use skep_admission::image_policies::enforced_on;
use skep_api::{Kind, ObjectKey, Pod};
use skep_controllers::{
    ChangeReviews, Controller, Draft, Gate, Manager, Moment, PodReviews, Reconciled, Refused, ReviewedChange,
    ReviewedPod, Work,
};
use skep_state::{Change, Verb};
use tokio::task::JoinSet;

use crate::{
    dynamic_admission::own_writes::{self, Scope},
    failure::Failure,
    image_policy,
    shares::{Quota, Shares},
    write::{self, Writer},
};

/// The reviews at a time, by namespace: a webhook or a registry that hangs for one must not stop the others.
const REVIEWS_AT_ONCE: Quota = Quota {
    common: 32,
    of_each: 24,
    spare: 16,
};

/// The most calls for each review.
const CALLS_AT_ONCE: usize = 4;

const SCHEDULER: &str = "default-scheduler";

/// A webhook on a lost node must not keep that node from being taken for lost, and its own pod from being replaced.
const UNREVIEWED: [&str; 2] = ["node-controller", "node-lease-controller"];

/// The reviews of one term; dropping it cancels them.
pub(crate) struct Admission {
    writer: Arc<Writer>,
    pods: PodReviews,
    changes: ChangeReviews,
    tasks: JoinSet<Option<Finished>>,
    finished: Vec<Finished>,
    shares: Arc<Shares<String>>,
}

enum Finished {
    Pods(Work, Vec<ReviewedPod>),
    Changes(Work, Vec<ReviewedChange>),
    Placement(ObjectKey, Result<Vec<Change>, Refused>),
}

/// The gate of one pass.
struct Pass<'a> {
    admission: &'a mut Admission,
    moment: &'a Moment<'a>,
    scope: Option<Scope<'a>>,
}

impl Admission {
    pub(crate) fn new(writer: Arc<Writer>) -> Self {
        Self {
            writer,
            pods: PodReviews::default(),
            changes: ChangeReviews::default(),
            tasks: JoinSet::new(),
            finished: Vec::new(),
            shares: Arc::new(Shares::new(REVIEWS_AT_ONCE)),
        }
    }

    /// As [`Manager::decide`], holding back changes until they are admitted.
    pub(crate) fn decide(&mut self, manager: &mut Manager, moment: &Moment<'_>) -> Draft {
        self.collect(manager, moment.at);
        let scope = Scope::of(moment.state);
        manager.decide_with(
            moment,
            &mut Pass {
                admission: self,
                moment,
                scope,
            },
        )
    }

    /// Waits until a review has ended. Cancel safe.
    pub(crate) async fn progress(&mut self) {
        match self.tasks.join_next().await {
            Some(ended) => self.finished.extend(ended.ok().flatten()),
            None => pending().await,
        }
    }

    fn collect(&mut self, manager: &mut Manager, at: Duration) {
        let ended = std::iter::from_fn(|| self.tasks.try_join_next())
            .flatten()
            .flatten();
        for finished in self.finished.drain(..).chain(ended) {
            match finished {
                Finished::Pods(work, pods) => {
                    self.pods.finish(&work, pods, at);
                    manager.wake(work);
                }
                Finished::Changes(work, changes) => {
                    self.changes.finish(&work, changes, at);
                    manager.wake(work);
                }
                Finished::Placement(pod, verdict) => manager.release(&pod, verdict),
            }
        }
    }

    fn spawn(&mut self, namespace: &str, review: impl Future<Output = Option<Finished>> + Send + 'static) {
        let shares = self.shares.clone();
        let namespace = namespace.to_owned();
        self.tasks.spawn(async move {
            let _share = shares.take(namespace).await;
            review.await
        });
    }
}

impl Pass<'_> {
    fn selects(&self, change: &Change) -> bool {
        self.scope.as_ref().is_some_and(|scope| scope.selects(change))
    }

    fn pass_changes(
        &mut self,
        controller: &dyn Controller,
        work: &Work,
        wanted: &mut Reconciled,
    ) -> Option<()> {
        let (controller, kind) = (controller.name(), controller.kind());
        let scope = self
            .scope
            .as_ref()
            .filter(|_| !UNREVIEWED.contains(&controller))?;
        let needs_review = |change: &Change| {
            let is_new_pod = matches!(&change.verb, Verb::Create(object) if object.kind() == Kind::Pod);
            !is_new_pod && scope.selects(change)
        };
        let changes = self
            .admission
            .changes
            .gate(self.moment, (work, kind), wanted, &needs_review)?;
        let (writer, own) = (self.admission.writer.clone(), work.clone());
        let review = async move {
            Some(Finished::Changes(
                own,
                review_changes(&writer, controller, changes).await,
            ))
        };
        self.admission.spawn(&work.key.namespace, review);
        Some(())
    }

    fn pass_pods(&mut self, work: &Work, wanted: &mut Reconciled) -> Option<()> {
        let state = self.moment.state;
        let needs_review = |pod: &Pod| {
            enforced_on(state, pod).is_some()
                || self
                    .scope
                    .as_ref()
                    .is_some_and(|scope| scope.selects(&Change::create(pod.clone())))
        };
        let mut pods = self
            .admission
            .pods
            .gate(self.moment, work, wanted, &needs_review)?;
        // The first pod resolves a tag, and the others take its digest.
        if pods
            .first()
            .is_some_and(|pod| image_policy::resolves_tag(state, pod))
        {
            pods.truncate(1);
        }
        let (writer, own) = (self.admission.writer.clone(), work.clone());
        let review = async move { Some(Finished::Pods(own, review_pods(&writer, &pods).await)) };
        self.admission.spawn(&work.key.namespace, review);
        Some(())
    }
}

impl Gate for Pass<'_> {
    fn pass(&mut self, controller: &dyn Controller, work: &Work, wanted: &mut Reconciled) {
        self.pass_changes(controller, work, wanted);
        self.pass_pods(work, wanted);
    }

    fn holds(&mut self, pod: &ObjectKey, changes: &[Change]) -> bool {
        if !changes.iter().any(|change| self.selects(change)) {
            return false;
        }
        let (writer, key) = (self.admission.writer.clone(), pod.clone());
        let changes = changes.to_vec();
        self.admission.spawn(&pod.namespace, async move {
            let reviewed = review_changes(&writer, SCHEDULER, changes).await;
            Some(Finished::Placement(
                key,
                reviewed.into_iter().map(|one| one.admitted).collect(),
            ))
        });
        true
    }

    fn takes(&mut self, controller: &'static str, change: &Change) -> bool {
        if !self.selects(change) {
            return false;
        }
        let (writer, changes) = (self.admission.writer.clone(), vec![change.clone()]);
        self.admission.spawn("", async move {
            own_writes::propose(&writer.streams, controller, changes)
                .await
                .ok();
            None
        });
        true
    }
}

/// Gives up after a group of which nothing was admitted: the rest would wait for the same timeout.
async fn review_changes(writer: &Writer, controller: &str, changes: Vec<Change>) -> Vec<ReviewedChange> {
    let caller = &Caller::controller(controller);
    let mut reviewed = Vec::new();
    for group in changes.chunks(CALLS_AT_ONCE) {
        let calls = Vec::from_iter(
            group
                .iter()
                .map(|change| own_writes::admit(&writer.streams, caller, change)),
        );
        let verdicts = join_all(calls).await;
        let is_futile = verdicts.iter().all(Result::is_err);
        reviewed.extend(
            group
                .iter()
                .zip(verdicts)
                .map(|(change, verdict)| ReviewedChange {
                    proposed: change.clone(),
                    admitted: verdict.map_err(|failure| Refused(own_writes::explain(failure))),
                }),
        );
        if is_futile {
            break;
        }
    }
    reviewed
}

/// As [`review_changes`], with all of admission.
async fn review_pods(writer: &Arc<Writer>, pods: &[Pod]) -> Vec<ReviewedPod> {
    let owner = pods.first().and_then(|pod| pod.metadata.controller());
    let caller = &Caller::controller_of(owner.map_or("", |owner| owner.kind.as_str()));
    let mut reviewed = Vec::new();
    for group in pods.chunks(CALLS_AT_ONCE) {
        let calls = Vec::from_iter(
            group
                .iter()
                .map(|pod| write::admit_pod(writer, caller, pod, false)),
        );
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
        other => own_writes::explain(other),
    }
}
