//! Routes of all kinds, and the listeners that they attach to.

use std::collections::BTreeMap;

use skep_api::{CustomObject, ObjectKey};
use skep_state::State;

use crate::{
    CONTROLLER, Fault, GROUP, Gateway, GatewayKind, hostname, mesh,
    plan::{Attachment, RoutePlan},
    references::Referrer,
    rules::{self, Rules},
    spec::{self, ListenerSpec, Reference, RouteHead},
};

/// The most combinations of listener, host name and match of a route: each is an entry in every proxy.
const ENTRIES_MAX: usize = 16_384;

/// A route with its parents and backends resolved.
#[derive(Debug)]
pub struct Route<'a> {
    object: &'a CustomObject,
    /// Its parents that are Gateways of skep.
    pub parents: Vec<Parent>,
    /// Its parents that are Services, unless another mesh serves it.
    pub services: Vec<Parent>,
    /// The Gateways that it names, and that do not exist.
    pub missing: Vec<ObjectKey>,
    rules: Rules,
}

/// An entry of `parentRefs`.
#[derive(Debug)]
pub struct Parent {
    /// As it is stated.
    pub reference: Reference,
    /// The listeners that have accepted the route, or why none has.
    pub attachments: Result<Vec<Attachment>, Fault>,
}

impl<'a> Route<'a> {
    /// `None` if the object is no route.
    pub fn of(state: &State, object: &'a CustomObject) -> Option<Self> {
        let kind = GatewayKind::of(object.kind).filter(|kind| kind.is_route())?;
        let head = spec::of::<RouteHead>(object).ok()?;
        let namespace = &*object.metadata.namespace;
        let referrer = Referrer {
            state,
            kind,
            namespace,
        };
        let mut route = Self {
            object,
            parents: Vec::new(),
            services: Vec::new(),
            missing: Vec::new(),
            rules: Rules::default(),
        };
        for reference in head
            .parent_refs
            .iter()
            .filter(|parent| parent.is(GROUP, "Gateway"))
        {
            let name = GatewayKind::Gateway.named(reference.key(namespace));
            let Some(gateway) = name.get(state) else {
                route.missing.push(name.key);
                continue;
            };
            route
                .parents
                .extend(Gateway::of(state, gateway).map(|gateway| Parent {
                    reference: reference.clone(),
                    attachments: gateway.attach(referrer, reference, &head.hostnames),
                }));
        }
        let services = head.parent_refs.iter().filter(|parent| mesh::is_service(parent));
        for reference in services.filter(|_| referrer.is_in_mesh() || !has_other_mesh(object)) {
            route.services.push(Parent {
                reference: reference.clone(),
                attachments: referrer.attach_to_service(reference),
            });
        }
        if !route.parents.is_empty() || !route.services.is_empty() {
            // A route for the clients of its own namespace sends them only where they could connect themselves.
            let is_for_all = |parent: &Parent| parent.reference.key(namespace).namespace == namespace;
            let needs_grants = !route.parents.is_empty() || route.services.iter().any(is_for_all);
            match rules::resolve(referrer, object, needs_grants).and_then(|rules| route.within_limit(rules)) {
                Ok(rules) => route.rules = rules,
                Err(message) => route.refuse(&Fault::new(rules::UNSUPPORTED, message)),
            }
        }
        Some(route)
    }

    /// The first reference of its rules that leads nowhere.
    pub fn unresolved(&self) -> Option<&Fault> {
        self.rules.unresolved.as_ref()
    }

    /// The fields that have no effect.
    pub fn ignored(&self) -> &[String] {
        &self.rules.ignored
    }

    /// `None` if no listener has accepted it.
    pub fn into_plan(self) -> Option<RoutePlan> {
        let accepted = self
            .parents
            .into_iter()
            .filter_map(|parent| parent.attachments.ok());
        let mut attachments: Vec<_> = accepted.flatten().collect();
        attachments.sort();
        attachments.dedup();
        let meta = &self.object.metadata;
        (!attachments.is_empty()).then(|| RoutePlan {
            uid: meta.uid.clone(),
            created: meta.creation_timestamp.map_or(0, skep_api::Time::as_millis),
            attachments,
            rules: self.rules.list,
        })
    }

    /// As [`Self::into_plan`], for the ports of Services.
    pub fn into_mesh_plan(mut self) -> Option<RoutePlan> {
        self.parents = std::mem::take(&mut self.services);
        self.into_plan()
    }

    fn within_limit(&self, rules: Rules) -> Result<Rules, String> {
        let attachments = self
            .parents
            .iter()
            .chain(&self.services)
            .flat_map(|parent| parent.attachments.iter().flatten());
        let hosts: usize = attachments.map(|attachment| attachment.hostnames.len()).sum();
        let entries = hosts * rules.list.iter().map(|rule| rule.matches.len()).sum::<usize>();
        if entries > ENTRIES_MAX {
            return Err(format!(
                "its listeners, hostnames and matches make {entries} combinations, and {ENTRIES_MAX} are allowed: divide the route"
            ));
        }
        Ok(rules)
    }

    fn refuse(&mut self, fault: &Fault) {
        for parent in self
            .parents
            .iter_mut()
            .chain(&mut self.services)
            .filter(|parent| parent.attachments.is_ok())
        {
            parent.attachments = Err(fault.clone());
        }
    }
}

impl Gateway<'_> {
    /// The number of accepted routes by the name of the listener. It reads no rules, as there may be thousands of routes: a route's
    /// status shows whether those are refused.
    pub fn attached_routes(&self, state: &State) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        let own = self.object.metadata.key();
        for kind in GatewayKind::ROUTES {
            for route in kind
                .list(state, None)
                .filter(|route| !rules::is_marked_unsupported(route))
            {
                let head = spec::of::<RouteHead>(route).unwrap_or_default();
                let namespace = &*route.metadata.namespace;
                let parents = head
                    .parent_refs
                    .iter()
                    .filter(|one| one.is(GROUP, "Gateway") && one.key(namespace) == own);
                let attached = parents.filter_map(|one| {
                    self.attach(
                        Referrer {
                            state,
                            kind,
                            namespace,
                        },
                        one,
                        &head.hostnames,
                    )
                    .ok()
                });
                let mut listeners: Vec<_> =
                    attached.flatten().map(|attachment| attachment.listener).collect();
                listeners.sort();
                listeners.dedup();
                for listener in listeners {
                    *counts.entry(listener).or_default() += 1;
                }
            }
        }
        counts
    }

    fn attach(
        &self,
        route: Referrer<'_>,
        parent: &Reference,
        hostnames: &[String],
    ) -> Result<Vec<Attachment>, Fault> {
        let key = self.object.metadata.key();
        let mut listeners: Vec<&ListenerSpec> = self.spec.listeners.iter().collect();
        let mut narrow = |keep: &dyn Fn(&ListenerSpec) -> bool, reason, lack: &dyn Fn() -> String| {
            listeners.retain(|listener| keep(listener));
            match listeners.is_empty() {
                true => Err(Fault::new(
                    reason,
                    format!("Gateway {key} has no listener {}", lack()),
                )),
                false => Ok(()),
            }
        };
        let is_named = |listener: &ListenerSpec| {
            parent
                .section_name
                .as_ref()
                .is_none_or(|name| *name == listener.name)
                && parent.port.is_none_or(|port| port == listener.port)
        };
        narrow(&is_named, "NoMatchingParent", &|| {
            "with this sectionName and port: correct parentRefs".to_owned()
        })?;
        narrow(
            &|listener| listener.kinds().any(|kind| kind == route.kind),
            "NotAllowedByListeners",
            &|| {
                format!(
                    "here that takes a {}: see the protocol and allowedRoutes.kinds",
                    route.kind
                )
            },
        )?;
        narrow(
            &|listener| listener.allows_namespace(route.state, &key.namespace, route.namespace),
            "NotAllowedByListeners",
            &|| {
                format!(
                    "here for routes of namespace {}: its owner allows them in allowedRoutes.namespaces",
                    route.namespace
                )
            },
        )?;
        narrow(
            &|listener| !served(listener, hostnames).is_empty(),
            "NoMatchingListenerHostname",
            &|| "here for any of the route's hostnames: change them, or add a listener".to_owned(),
        )?;
        let attachment = |listener: &ListenerSpec| Attachment {
            gateway: key.clone(),
            listener: listener.name.clone(),
            hostnames: served(listener, hostnames),
        };
        Ok(listeners.into_iter().map(attachment).collect())
    }
}

fn served(listener: &ListenerSpec, hostnames: &[String]) -> Vec<String> {
    if hostnames.is_empty() {
        return vec![String::new()];
    }
    let common = hostnames
        .iter()
        .filter(|name| hostname::intersect(name, &listener.hostname));
    common.cloned().collect()
}

/// True if another controller has answered for a parent that is a Service.
fn has_other_mesh(route: &CustomObject) -> bool {
    let entries = route
        .field("status.parents")
        .and_then(|entries| entries.as_array());
    entries
        .into_iter()
        .flatten()
        .any(|entry| entry["parentRef"]["kind"] == "Service" && entry["controllerName"] != CONTROLLER)
}
