//! Builds the tables of Gateways from their plans, incrementally.

mod ports;
mod rules;

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    mem,
    net::IpAddr,
    sync::Arc,
};

use skep_api::{Cidr, Node, ObjectKey};
use skep_net_gateway::{
    GatewayKind, Name, Plan,
    plan::{BackendTls, GatewayPlan, RoutePlan},
};
use skep_sys::RwLocked;

pub(super) use self::rules::PAUSE_MAX;
use self::rules::{Installed, RuleBuilder};
use super::services::Services;
use crate::{
    report::Notice,
    routes::{
        Router,
        gateway::{Ports, Rules},
    },
    upstream::VerifiedTls,
};

/// The plans of the Gateway API, and the tables made from them.
#[derive(Default)]
pub(super) struct Gateways {
    /// The node's addresses in the pod network, where the sockets are.
    addresses: Vec<IpAddr>,
    /// The plans that have changed since the tables were built; `None` for one that is gone.
    changed: BTreeMap<Name, Option<Plan>>,
    /// False until the router has the ports of `gateways`.
    is_published: bool,
    gateways: BTreeMap<ObjectKey, (GatewayPlan, Ports)>,
    policies: Policies,
    routes: HashMap<Name, Installed>,
    tables: Tables,
}

/// The rules by Gateway and name of the listener. A route may arrive before its Gateway.
#[derive(Default)]
struct Tables(HashMap<(ObjectKey, String), Rules>);

#[derive(Default)]
struct Policies {
    plans: HashMap<ObjectKey, Result<BackendTls, String>>,
    /// By policy and Gateway; routes that share one share their connections.
    configs: HashMap<(ObjectKey, ObjectKey), Result<VerifiedTls, String>>,
}

impl Gateways {
    pub(super) fn put(&mut self, name: Name, plan: Option<Plan>) {
        self.changed.insert(name, plan);
    }

    pub(super) fn put_node(&mut self, node: &Node) {
        let blocks = [&node.spec.pod_cidr]
            .into_iter()
            .chain(node.spec.pod_cidrs.iter().skip(1));
        let addresses = Vec::from_iter(blocks.filter_map(|block| Some(block.parse::<Cidr>().ok()?.address)));
        if self.addresses != addresses {
            self.addresses = addresses;
            for (key, (plan, _)) in &self.gateways {
                let again = || Some(Plan::Gateway(plan.clone()));
                self.changed
                    .entry(GatewayKind::Gateway.named(key.clone()))
                    .or_insert_with(again);
            }
        }
    }

    /// Updates the tables after changes, and returns the problems of certificates.
    pub(super) fn settle(&mut self, services: &mut Services, router: &Router) -> Vec<Notice> {
        let mut notices = Vec::new();
        let mut routes = BTreeMap::new();
        let mut has_new_tls = false;
        for (name, plan) in mem::take(&mut self.changed) {
            match plan {
                Some(Plan::Gateway(plan)) => has_new_tls |= self.put_gateway(name.key, plan, &mut notices),
                Some(Plan::BackendTls(plan)) => {
                    has_new_tls |= self.policies.plans.insert(name.key, plan.clone()) != Some(plan);
                }
                Some(Plan::Route(plan)) => drop(routes.insert(name, Some(plan))),
                None if name.kind.is_route() => drop(routes.insert(name, None)),
                None if name.kind == GatewayKind::Gateway => {
                    self.is_published &= self.gateways.remove(&name.key).is_none();
                }
                None => has_new_tls |= self.policies.plans.remove(&name.key).is_some(),
            }
        }
        if has_new_tls {
            self.policies.configs.clear();
            for (name, installed) in self.routes.iter().filter(|(_, installed)| installed.has_tls) {
                routes
                    .entry(name.clone())
                    .or_insert_with(|| Some(installed.plan.clone()));
            }
        }
        for (name, plan) in routes {
            self.put_route(name, plan, services);
        }
        if !mem::replace(&mut self.is_published, true) {
            router.replace_ports(
                self.gateways
                    .values()
                    .flat_map(|(_, ports)| ports.clone())
                    .collect(),
                !self.gateways.is_empty(),
            );
            self.drop_unused_tables();
        }
        notices
    }

    pub(super) fn drop_unused_tables(&mut self) {
        self.tables
            .0
            .retain(|_, rules| Arc::strong_count(rules) > 1 || !rules.read_locked().is_empty());
    }

    /// The rules of a listener, if it has any.
    pub(super) fn rules(&self, gateway: &ObjectKey, listener: String) -> Option<Rules> {
        let rules = self.tables.0.get(&(gateway.clone(), listener))?;
        (!rules.read_locked().is_empty()).then(|| Arc::clone(rules))
    }

    /// The failures of routes that are due to be reported.
    pub(super) fn take_failures(&self) -> impl Iterator<Item = Notice> {
        self.routes
            .values()
            .filter_map(|installed| installed.reporter.take_failure())
    }

    /// Returns true if its certificate for backends has changed.
    fn put_gateway(&mut self, key: ObjectKey, plan: GatewayPlan, notices: &mut Vec<Notice>) -> bool {
        self.is_published = false;
        let ports = ports::of(&key, &plan, &self.addresses, &mut self.tables, notices);
        let before = self
            .gateways
            .get(&key)
            .and_then(|(before, _)| before.client_certificate.as_ref());
        let is_new = before != plan.client_certificate.as_ref();
        self.gateways.insert(key, (plan, ports));
        is_new
    }

    /// Each listener loses the old rules and gets the new ones at once.
    fn put_route(&mut self, name: Name, plan: Option<RoutePlan>, services: &mut Services) {
        let old = self.routes.remove(&name);
        let new = plan.map(|plan| {
            RuleBuilder::new(&name, old.as_ref(), services, &mut self.policies, &self.gateways).build(plan)
        });
        let attachments = old
            .iter()
            .chain(&new)
            .flat_map(|installed| &installed.plan.attachments);
        for (gateway, listener) in BTreeSet::from_iter(attachments.map(|one| (&one.gateway, &one.listener))) {
            let rules = self.tables.of(gateway, listener);
            let mut table = rules.write_locked();
            old.iter()
                .for_each(|old| old.remove_from(&mut table, gateway, listener));
            new.iter()
                .for_each(|new| new.insert_into(&mut table, gateway, listener));
        }
        self.routes.extend(new.map(|new| (name, new)));
    }
}

impl Tables {
    fn of(&mut self, gateway: &ObjectKey, listener: &str) -> Rules {
        Arc::clone(self.0.entry((gateway.clone(), listener.to_owned())).or_default())
    }
}
