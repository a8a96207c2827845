//! Usage of resource quotas, kept incrementally and enforced where changes are applied, so that concurrent requests cannot
//! exceed them.

use std::sync::Arc;

use skep_api::{
    Kind, Object, ObjectKey, Pod, Quantity, Resource, ResourceList, ResourceQuota,
    format::KUBERNETES_1_36_SINCE,
};

use crate::{Refusal, State};

impl State {
    /// The usage of each resource in the quota's `spec.hard`. Empty if the quota does not exist.
    pub fn quota_used(&self, quota: &ObjectKey) -> ResourceList {
        self.quotas.0.get(quota).cloned().unwrap_or_default()
    }

    /// Why the object, replacing `before`, would exceed a quota of its namespace, with the numbers. A change that does not
    /// increase the usage is always allowed.
    pub fn beyond_quota(&self, object: &Object, before: Option<&Object>) -> Option<String> {
        if self.count(Kind::ResourceQuota) == 0 || !object.kind().namespaced() {
            return None;
        }
        let namespace = &object.meta().namespace;
        let mut quotas = self.list::<ResourceQuota>(Some(namespace));
        quotas.find_map(|quota| self.beyond(quota, object, before))
    }

    fn beyond(&self, quota: &ResourceQuota, object: &Object, before: Option<&Object>) -> Option<String> {
        let name = &quota.metadata.name;
        if let (Some(pod), None) = (Pod::from_object(object), before) {
            let unstated = self.unstated(quota, pod);
            if !unstated.is_empty() {
                return Some(format!(
                    "failed quota: {name}: must specify {}",
                    unstated.join("; ")
                ));
            }
        }
        let old = before.map_or_default(|before| self.charge(quota, before));
        let used = self.quota_used(&quota.key());
        let mut exceeded = [const { Vec::new() }; 3];
        for (resource, wanted) in self.charge(quota, object) {
            let more = wanted - old.get(&resource).copied().unwrap_or_default();
            let have = used.get(&resource).copied().unwrap_or_default();
            let hard = quota.spec.hard[&resource];
            if more > Quantity::default() && have + more > hard {
                for (list, amount) in exceeded.iter_mut().zip([more, have, hard]) {
                    list.push(format!("{resource}={amount}"));
                }
            }
        }
        let [requested, used, limited] = exceeded.map(|list| list.join(","));
        (!requested.is_empty()).then(|| {
            format!("exceeded quota: {name}, requested: {requested}, used: {used}, limited: {limited}")
        })
    }

    /// The requests that a quota requires and a new pod lacks. In format 1, they include ephemeral storage.
    fn unstated(&self, quota: &ResourceQuota, pod: &Pod) -> Vec<String> {
        if self.format() >= 2 {
            return quota.unstated(pod);
        }
        quota.unstated_of(&["cpu", "memory", "ephemeral-storage"], pod)
    }

    /// The object's usage of a quota. Since format 2, pods that cannot terminate because their node is lost no longer
    /// count: otherwise they would block their replacements.
    fn charge(&self, quota: &ResourceQuota, object: &Object) -> ResourceList {
        // Scopes used to select pods only.
        if self.format() < KUBERNETES_1_36_SINCE && quota.has_scopes() && object.kind() != Kind::Pod {
            return ResourceList::new();
        }
        let overdue = Pod::from_object(object).is_some_and(Pod::is_overdue);
        if overdue && self.format() >= 2 {
            return quota.usage_as_ended(object);
        }
        quota.usage_of(object)
    }

    /// Recomputes the usage of all quotas, as after a change of the rules.
    pub(crate) fn recount_quotas(&mut self) {
        let quotas: Vec<_> = self.objects(Kind::ResourceQuota, None).cloned().collect();
        for quota in quotas
            .iter()
            .filter_map(|quota| ResourceQuota::from_object(quota))
        {
            self.count_all(quota);
        }
    }

    pub(crate) fn check_quotas(&self, object: &Object, before: Option<&Object>) -> Result<(), Refusal> {
        match self.beyond_quota(object, before) {
            None => Ok(()),
            Some(why) => Err(Refusal::Forbidden {
                kind: object.kind(),
                key: object.key(),
                why,
            }),
        }
    }

    /// Updates the usage for a changed object; the tables have the new version already.
    pub(crate) fn follow_quotas(&mut self, before: Option<&Object>, after: Option<&Object>) {
        if self.quotas.0.is_empty() && self.count(Kind::ResourceQuota) == 0 {
            return;
        }
        let Some(object) = after.or(before) else { return };
        if !object.kind().namespaced() {
            return;
        }
        for quota in self.quotas_of(&object.meta().namespace) {
            if let Some(quota) = ResourceQuota::from_object(&quota) {
                self.recount(quota, before, after);
            }
        }
        if let Some(quota) = before.and_then(ResourceQuota::from_object) {
            match after.and_then(ResourceQuota::from_object) {
                None => drop(self.quotas.0.remove(&quota.key())),
                Some(new) if new.spec != quota.spec => self.count_all(new),
                Some(_) => {}
            }
        } else if let Some(new) = after.and_then(ResourceQuota::from_object) {
            self.count_all(new);
        }
    }

    fn quotas_of(&self, namespace: &str) -> Vec<Arc<Object>> {
        self.objects(Kind::ResourceQuota, Some(namespace))
            .cloned()
            .collect()
    }

    fn recount(&mut self, quota: &ResourceQuota, before: Option<&Object>, after: Option<&Object>) {
        let usage = |object: Option<&Object>| object.map_or_default(|object| self.charge(quota, object));
        let old = usage(before);
        let new = usage(after);
        if old == new {
            return;
        }
        let used = self.quotas.0.entry(quota.key()).or_default();
        for (name, amount) in old {
            *used.entry(name).or_default() -= amount;
        }
        for (name, amount) in new {
            *used.entry(name).or_default() += amount;
        }
    }

    fn count_all(&mut self, quota: &ResourceQuota) {
        let mut used: ResourceList = quota
            .spec
            .hard
            .keys()
            .map(|name| (name.clone(), Quantity::default()))
            .collect();
        let kinds = self.stored_kinds().filter(|kind| kind.namespaced());
        for object in kinds.flat_map(|kind| self.objects(kind, Some(&quota.metadata.namespace))) {
            for (name, amount) in self.charge(quota, object) {
                *used.entry(name).or_default() += amount;
            }
        }
        self.quotas.0.insert(quota.key(), used);
    }
}
