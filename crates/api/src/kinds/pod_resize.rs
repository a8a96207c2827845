//! In-place resize: a pod's spec states the resources that are wanted, its status those that the containers have.

use crate::{Condition, Container, Pod, ResourceRequirements};

impl Pod {
    /// Condition of a pod whose node has not granted a resize.
    pub const RESIZE_PENDING: &str = "PodResizePending";

    /// Reason of [`Self::RESIZE_PENDING`] for a resize that the node can never grant.
    pub const RESIZE_INFEASIBLE: &str = "Infeasible";

    /// Condition of a pod whose containers do not have the granted resources yet.
    pub const RESIZE_IN_PROGRESS: &str = "PodResizeInProgress";

    /// True while the pod or a container has other resources than the spec states.
    pub fn is_resizing(&self) -> bool {
        self.own_resources_before_resize().is_some()
            || self
                .spec
                .lasting_containers()
                .any(|container| self.resources_before_resize(container).is_some())
    }

    /// The pod with `own` resources, and those that `of` gives for its containers and sidecars; `None` if that changes nothing.
    pub fn with_resources(
        &self,
        own: Option<ResourceRequirements>,
        of: impl Fn(&Container) -> Option<ResourceRequirements>,
    ) -> Option<Self> {
        let other =
            |container: &Container| of(container).filter(|resources| *resources != container.resources);
        let own = own.filter(|own| *own != self.spec.resources);
        if own.is_none() {
            self.spec.lasting_containers().find_map(other)?;
        }
        let mut pod = self.clone();
        let spec = &mut *pod.spec;
        if let Some(own) = own {
            spec.resources = own;
        }
        let sidecars = spec
            .init_containers
            .iter_mut()
            .filter(|container| container.is_sidecar());
        for container in sidecars.chain(&mut spec.containers) {
            if let Some(resources) = other(container) {
                container.resources = resources;
            }
        }
        Some(pod)
    }

    /// During a resize: the pod with the resources that its containers have.
    pub fn with_reported_resources(&self) -> Option<Self> {
        self.with_resources(self.own_resources_before_resize().cloned(), |container| {
            self.resources_before_resize(container).cloned()
        })
    }

    /// During a resize: the pod with the greater of each amount, before and after. Quotas count these.
    pub fn with_peak_resources(&self) -> Option<Self> {
        let own = self
            .own_resources_before_resize()
            .map(|before| before.peak(&self.spec.resources));
        self.with_resources(own, |container| {
            Some(
                self.resources_before_resize(container)?
                    .peak(&container.resources),
            )
        })
    }

    /// During a resize: the pod with the resources that are reserved for it on its node.
    pub fn with_reserved_resources(&self) -> Option<Self> {
        let pending = Condition::find(&self.status.conditions, Self::RESIZE_PENDING);
        if pending.is_some_and(|pending| pending.reason == Self::RESIZE_INFEASIBLE) {
            return self.with_reported_resources();
        }
        self.with_peak_resources()
    }

    fn own_resources_before_resize(&self) -> Option<&ResourceRequirements> {
        self.status
            .resources
            .as_deref()
            .filter(|reported| **reported != self.spec.resources)
    }

    fn resources_before_resize(&self, container: &Container) -> Option<&ResourceRequirements> {
        let reported = self.status.container(&container.name)?.resources.as_deref();
        reported.filter(|reported| **reported != container.resources)
    }
}

impl ResourceRequirements {
    /// The greater of each amount.
    fn peak(&self, other: &Self) -> Self {
        let mut peak = self.clone();
        for (peak, other) in [
            (&mut peak.requests, &other.requests),
            (&mut peak.limits, &other.limits),
        ] {
            for (name, amount) in other {
                let greater = peak.entry(name.clone()).or_default();
                *greater = (*greater).max(*amount);
            }
        }
        peak
    }
}
