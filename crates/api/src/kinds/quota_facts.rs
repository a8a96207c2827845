//! Usage of quotas by objects.

use crate::{
    Object, PersistentVolumeClaim, Pod, PodSpec, QosClass, Quantity, Resource, ResourceList, ResourceQuota,
    ResourceQuotaScope as Scope, ScopeSelectorOperator as Operator, Service, ServiceType,
};

/// Compute resources that each container must state if a quota limits them. For others, such as ephemeral storage, a
/// container that states nothing counts as 0, as in Kubernetes.
const COMPUTE: [&str; 2] = ["cpu", "memory"];

impl ResourceQuota {
    /// The object's usage of the resources that the quota limits; empty if the object does not count.
    pub fn usage_of(&self, object: &Object) -> ResourceList {
        let ended = Pod::from_object(object).is_some_and(Pod::is_terminal);
        self.usage(object, ended)
    }

    /// As [`Self::usage_of`], treating a pod as terminated whatever its phase.
    pub fn usage_as_ended(&self, object: &Object) -> ResourceList {
        self.usage(object, true)
    }

    /// True if only the pods or claims of certain scopes count.
    pub fn has_scopes(&self) -> bool {
        !self.spec.scopes.is_empty() || self.spec.scope_selector.is_some()
    }

    fn is_in_scopes(&self, object: &Object) -> bool {
        match object {
            Object::Pod(pod) => self.covers(pod),
            Object::PersistentVolumeClaim(claim) => self.covers_claim(claim),
            _ => false,
        }
    }

    fn covers_claim(&self, claim: &PersistentVolumeClaim) -> bool {
        let has_class = claim.attributes_classes().next().is_some();
        let selector = self.spec.scope_selector.iter();
        self.spec
            .scopes
            .iter()
            .all(|scope| *scope == Scope::VolumeAttributesClass && has_class)
            && selector
                .flat_map(|selector| &selector.match_expressions)
                .all(|requirement| {
                    let is_listed = |class: &str| requirement.values.iter().any(|value| value == class);
                    requirement.scope_name == Scope::VolumeAttributesClass
                        && match requirement.operator {
                            Operator::Exists => has_class,
                            Operator::DoesNotExist => !has_class,
                            Operator::In => claim.attributes_classes().any(is_listed),
                            Operator::NotIn => !has_class || !claim.attributes_classes().all(is_listed),
                        }
                })
    }

    fn usage(&self, object: &Object, ended: bool) -> ResourceList {
        let pod = Pod::from_object(object);
        if self.has_scopes() && !self.is_in_scopes(object) {
            return ResourceList::new();
        }
        let kind = object.kind();
        let one = Quantity::from_units(1);
        let counted = |name: &str| match name.strip_prefix("count/") {
            Some(kind_name) => kind_name == kind.qualified(),
            None => pod.is_none() && kind.group().is_empty() && name == kind.plural(),
        };
        let names = self.spec.hard.keys();
        let mut usage: ResourceList = names
            .filter(|name| counted(name))
            .map(|name| (name.clone(), one))
            .collect();
        if let Some(pod) = pod.filter(|_| !ended) {
            self.add_pod(pod, &mut usage);
        }
        if let Object::Service(service) = object {
            self.add_service(service, &mut usage);
        }
        if let Object::PersistentVolumeClaim(claim) = object {
            self.add_claim(claim, &mut usage);
        }
        usage
    }

    fn add_claim(&self, claim: &PersistentVolumeClaim, usage: &mut ResourceList) {
        let of_class = |name: &str| format!("{}.storageclass.storage.k8s.io/{name}", claim.spec.class());
        let amounts = [
            ("requests.storage".to_owned(), claim.spec.size()),
            (of_class("requests.storage"), claim.spec.size()),
            (of_class("persistentvolumeclaims"), Quantity::from_units(1)),
        ];
        usage.extend(
            amounts
                .into_iter()
                .filter(|(name, _)| self.spec.hard.contains_key(name)),
        );
    }

    fn add_service(&self, service: &Service, usage: &mut ResourceList) {
        let has_all = service.has_node_ports();
        let ports = service.spec.ports.iter();
        let node_ports = ports.filter(|port| has_all || port.node_port != 0).count();
        let balancers = usize::from(service.spec.r#type == ServiceType::LoadBalancer);
        for (name, count) in [
            ("services.nodeports", node_ports),
            ("services.loadbalancers", balancers),
        ] {
            if count > 0 && self.spec.hard.contains_key(name) {
                let amount = Quantity::from_units(i64::try_from(count).unwrap_or(i64::MAX));
                usage.insert(name.to_owned(), amount);
            }
        }
    }

    fn add_pod(&self, pod: &Pod, usage: &mut ResourceList) {
        let resized = pod.with_peak_resources();
        let spec = &resized.as_ref().unwrap_or(pod).spec;
        let requests = spec.requests();
        let limits = spec.limits();
        for name in self.spec.hard.keys() {
            let amount = if name == "pods" {
                Some(Quantity::from_units(1))
            } else if let Some(limited) = name.strip_prefix("limits.") {
                limits.get(limited).copied()
            } else {
                let requested = name.strip_prefix("requests.").unwrap_or(name);
                requests.get(requested).copied()
            };
            if let Some(amount) = amount {
                usage.insert(name.clone(), amount);
            }
        }
    }

    /// Requests and limits that the quota requires and the pod's containers lack, as `cpu for: main`.
    pub fn unstated(&self, pod: &Pod) -> Vec<String> {
        self.unstated_of(&COMPUTE, pod)
    }

    /// As [`Self::unstated`], if containers must state these resources.
    pub fn unstated_of(&self, resources: &[&str], pod: &Pod) -> Vec<String> {
        if !self.covers(pod) {
            return Vec::new();
        }
        let bounded = self.spec.hard.keys().filter(|name| {
            let plain = name
                .strip_prefix("requests.")
                .or_else(|| name.strip_prefix("limits."));
            resources.contains(&plain.unwrap_or(name))
        });
        let missing = |name: &String| {
            let limited = name.strip_prefix("limits.");
            let resource = limited.unwrap_or_else(|| name.strip_prefix("requests.").unwrap_or(name));
            let whole = &pod.spec.resources;
            let states = |limits: &ResourceList, requests: &ResourceList| {
                limits.contains_key(resource) || (limited.is_none() && requests.contains_key(resource))
            };
            if states(&whole.limits, &whole.requests) {
                return None;
            }
            let silent = pod
                .spec
                .all_containers()
                .filter(|container| !states(&container.resources.limits, &container.resources.requests));
            let silent: Vec<&str> = silent.map(|container| container.name.as_str()).collect();
            (!silent.is_empty()).then(|| format!("{name} for: {}", silent.join(",")))
        };
        bounded.filter_map(missing).collect()
    }

    /// True if the pod matches all scopes of the quota.
    pub fn covers(&self, pod: &Pod) -> bool {
        let selector = self
            .spec
            .scope_selector
            .iter()
            .flat_map(|selector| &selector.match_expressions);
        self.spec.scopes.iter().all(|scope| is_in(*scope, pod))
            && selector.into_iter().all(|requirement| {
                let class = &pod.spec.priority_class_name;
                match requirement.operator {
                    Operator::Exists => is_in(requirement.scope_name, pod),
                    Operator::DoesNotExist => !is_in(requirement.scope_name, pod),
                    Operator::In => requirement.values.contains(class),
                    Operator::NotIn => !requirement.values.contains(class),
                }
            })
    }
}

fn is_in(scope: Scope, pod: &Pod) -> bool {
    match scope {
        Scope::Terminating => pod.spec.active_deadline_seconds.is_some(),
        Scope::NotTerminating => pod.spec.active_deadline_seconds.is_none(),
        Scope::BestEffort => pod.spec.qos_class() == QosClass::BestEffort,
        Scope::NotBestEffort => pod.spec.qos_class() != QosClass::BestEffort,
        Scope::PriorityClass => !pod.spec.priority_class_name.is_empty(),
        Scope::VolumeAttributesClass => false,
        Scope::CrossNamespacePodAffinity => crosses_namespaces(&pod.spec),
    }
}

fn crosses_namespaces(spec: &PodSpec) -> bool {
    let Some(affinity) = &spec.affinity else {
        return false;
    };
    let near = affinity.pod_affinity.iter().flat_map(|near| {
        let preferred = near.preferred_during_scheduling_ignored_during_execution.iter();
        near.required_during_scheduling_ignored_during_execution
            .iter()
            .chain(preferred.map(|weighted| &weighted.pod_affinity_term))
    });
    let away = affinity.pod_anti_affinity.iter().flat_map(|away| {
        let preferred = away.preferred_during_scheduling_ignored_during_execution.iter();
        away.required_during_scheduling_ignored_during_execution
            .iter()
            .chain(preferred.map(|weighted| &weighted.pod_affinity_term))
    });
    near.chain(away)
        .any(|term| !term.namespaces.is_empty() || term.namespace_selector.is_some())
}

impl PodSpec {
    /// The pod's limits: its own where stated, or for each resource the sum over containers and sidecars, or, where that is
    /// more, the limit of an init container and the sidecars before it. Resources without a limit are left out.
    pub fn limits(&self) -> ResourceList {
        let mut total = self.at_most(|container| container.resources.limits.clone());
        total.extend(self.resources.limits.clone());
        total
    }
}
