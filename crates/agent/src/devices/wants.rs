//! A pod's requests for devices and exclusive CPUs.

use std::collections::BTreeMap;

use skep_agent_node::spec::qos_class;
use skep_api::{Container, Pod, QosClass};

use super::pool::CPU;

/// A pod's requests for devices and exclusive CPUs, by container, in the order in which they run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wants {
    containers: Vec<Want>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Want {
    pub(super) container: String,
    /// True for an init container, which may share the devices of later containers.
    pub(super) init: bool,
    pub(super) counts: BTreeMap<String, u64>,
}

impl Wants {
    /// The pod's requests. With `own_cpus`, containers of a Guaranteed pod that request whole CPUs get exclusive ones.
    pub(crate) fn of(pod: &Pod, own_cpus: bool) -> Self {
        let own_cpus = own_cpus && qos_class(pod) == QosClass::Guaranteed;
        let spec = &pod.spec;
        let inits = spec
            .init_containers
            .iter()
            .map(|container| (container, !container.is_sidecar()));
        let apps = spec.containers.iter().map(|container| (container, false));
        let containers = inits.chain(apps).map(|(container, init)| Want {
            container: container.name.clone(),
            init,
            counts: counts(container, own_cpus),
        });
        Self {
            containers: containers.filter(|want| !want.counts.is_empty()).collect(),
        }
    }

    /// The requests for these resources.
    pub(super) fn only(mut self, is_kept: impl Fn(&str) -> bool) -> Self {
        self.containers.retain_mut(|want| {
            want.counts.retain(|name, _| is_kept(name));
            !want.counts.is_empty()
        });
        self
    }

    /// True if nothing is requested.
    pub(crate) fn is_empty(&self) -> bool {
        self.containers.is_empty()
    }

    pub(super) fn containers(&self) -> &[Want] {
        &self.containers
    }

    /// The number of devices for the whole pod, by resource: the sum over the containers, or, where that is more, the
    /// request of an init container and the sidecars before it.
    pub(super) fn totals(&self) -> BTreeMap<&str, u64> {
        let mut apps = BTreeMap::<&str, u64>::new();
        let mut inits = BTreeMap::<&str, u64>::new();
        for want in &self.containers {
            for (name, count) in &want.counts {
                if want.init {
                    let before = apps.get(name.as_str()).copied().unwrap_or(0);
                    let most = inits.entry(name).or_default();
                    *most = (*most).max(count.saturating_add(before));
                } else {
                    let sum = apps.entry(name).or_default();
                    *sum = sum.saturating_add(*count);
                }
            }
        }
        for (name, count) in inits {
            let total = apps.entry(name).or_default();
            *total = (*total).max(count);
        }
        apps
    }
}

fn counts(container: &Container, own_cpus: bool) -> BTreeMap<String, u64> {
    let resources = &container.resources;
    let requested = resources.limits.iter().chain(&resources.requests);
    let by_piece = requested.filter(|(name, amount)| match name.as_str() {
        CPU => own_cpus && amount.millis() % 1000 == 0,
        name => name.contains('/'),
    });
    by_piece
        .filter_map(|(name, amount)| Some((name.clone(), u64::try_from(amount.units()).ok()?)))
        .filter(|(_, count)| *count > 0)
        .collect()
}
