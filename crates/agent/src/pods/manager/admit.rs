//! Decides which new pods and which resizes the node takes.

use std::sync::Arc;

use skep_api::{Pod, PodPhase};

use super::{Assigned, Manager, fit::NodeFit};
use crate::pods::lifecycle::{Obstacle, REJECTED};

impl Assigned {
    /// The pod with the resources that the node has granted.
    pub(super) fn granted(&self) -> &Arc<Pod> {
        self.before_resize.as_ref().unwrap_or(&self.pod)
    }

    /// Takes in a new version of the pod. Its containers keep their resources until [`Manager::grant_resizes`].
    pub(super) fn update(&mut self, pod: &Arc<Pod>) {
        let granted = &self.granted().spec;
        let kept = pod.with_resources(Some(granted.resources.clone()), |container| {
            Some(granted.container(&container.name)?.resources.clone())
        });
        self.before_resize = kept.map(Arc::new);
        self.resize_pending.take_if(|_| self.before_resize.is_none());
        self.pod = Arc::clone(pod);
    }
}

impl Manager {
    /// A pod that is new to this agent; one that has a start time was admitted before.
    pub(super) fn admit(&self, pod: &Arc<Pod>) -> Assigned {
        let is_new = pod.status.start_time.is_none() && !pod.is_terminal() && !pod.metadata.is_deleting();
        let rejection = is_new
            .then(|| self.check(pod, |fit| fit.rejection(pod)))
            .flatten();
        if let Some(why) = &rejection {
            self.handles
                .events
                .pod_warning(pod, &why.reason, why.message.trim_start_matches(REJECTED));
        }
        Assigned {
            pod: Arc::clone(pod),
            before_resize: pod.with_reported_resources().map(Arc::new),
            resize_pending: None,
            rejection,
            gone: false,
        }
    }

    /// Grants the resizes that fit now, and gives the other pods the reason why theirs do not.
    pub(super) fn grant_resizes(&mut self) {
        let resized = self
            .pods
            .values()
            .filter(|one| one.before_resize.is_some() && self.node.is_some());
        let resized: Vec<_> = resized
            .map(|one| (Arc::clone(one.granted()), Arc::clone(&one.pod)))
            .collect();
        for (granted, pod) in resized {
            let devices = &self.handles.devices;
            let obstacle = if devices.wants(&granted) == devices.wants(&pod) {
                self.check(&pod, |fit| fit.resize_obstacle(&granted, &pod))
            } else {
                Some(Obstacle {
                    reason: Pod::RESIZE_INFEASIBLE.to_owned(),
                    message: "the exclusive CPUs of a running pod cannot change".to_owned(),
                })
            };
            let Some(assigned) = self.pods.get_mut(&pod.metadata.uid) else {
                continue;
            };
            let before = std::mem::replace(&mut assigned.resize_pending, obstacle.clone());
            match obstacle {
                None => assigned.before_resize = None,
                Some(why) if before.as_ref() == Some(&why) => continue,
                Some(why) => {
                    self.handles
                        .events
                        .pod_warning(&pod, &format!("Resize{}", why.reason), &why.message);
                }
            }
            if let Some(inbox) = self.workers.get(&pod.metadata.uid) {
                inbox.desire(self.desired(&pod, None));
            }
        }
    }

    /// Runs a check against the pods that stay. Which of them have ended is looked up only if that matters.
    fn check(&self, pod: &Pod, check: impl Fn(&NodeFit<'_>) -> Option<Obstacle>) -> Option<Obstacle> {
        let others = self.pods.values().filter(|one| one.rejection.is_none());
        let others = others.map(|one| &**one.granted());
        let stays = |other: &&Pod| {
            other.metadata.uid != pod.metadata.uid && !other.metadata.is_deleting() && !other.is_terminal()
        };
        let mut fit = NodeFit {
            node: self.node.as_deref()?,
            others: others.filter(stays).collect(),
            unsafe_sysctls: &self.handles.config.isolation.unsafe_sysctls,
            is_device: &|name| self.handles.devices.is_device(name),
        };
        check(&fit)?;
        fit.others.retain(|other| {
            let status = self.handles.outbox.status(&other.metadata.uid);
            !status.is_some_and(|status| matches!(status.phase, PodPhase::Succeeded | PodPhase::Failed))
        });
        check(&fit)
    }
}
