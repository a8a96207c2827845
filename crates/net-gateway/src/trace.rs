//! Follows a request or connection through the Gateways to the rules that take it, with the plans and tables of the proxies.

use std::{net::IpAddr, sync::Arc};

use skep_api::{ObjectKey, Protocol};
use skep_state::State;

use crate::{
    Gateway, GatewayKind, Name, Precedence, RequestHead, Route, Table, hostname,
    plan::{RoutePlan, Rule},
    search::parent_keys,
    spec::{self, ListenerSpec, RouteHead},
};

/// Where a client connects to.
#[derive(Clone, Copy, Debug)]
pub struct Question<'a> {
    /// Without one, each Gateway whose listeners or routes name the host, or that listens at the address.
    pub gateway: Option<&'a ObjectKey>,
    /// The address, if the client names one.
    pub address: Option<IpAddr>,
    /// In lower case; without one, all hosts of the port.
    pub host: Option<&'a str>,
    /// The port of the listener.
    pub port: u16,
    /// TCP or UDP.
    pub transport: Protocol,
    /// Path and query of a GET without headers; without them, all rules for the host.
    pub target: Option<&'a str>,
}

/// The way through one Gateway.
#[derive(Debug)]
pub struct Trace {
    /// The Gateway.
    pub gateway: ObjectKey,
    /// False if it has the host, but on other ports.
    pub is_listening: bool,
    /// At least one; or why nothing is served.
    pub rules: Result<Vec<TracedRule>, String>,
}

/// A rule at a listener.
#[derive(Clone, Debug)]
pub struct TracedRule {
    /// The name of the listener.
    pub listener: String,
    /// The route.
    pub route: Name,
    /// The index in `spec.rules`.
    pub index: usize,
    /// The rule, with its backends resolved.
    pub rule: Rule,
}

/// A route that names a Gateway.
struct Candidate {
    name: Name,
    hostnames: Vec<String>,
    plan: Result<RoutePlan, String>,
}

/// One trace for each Gateway of skep that the question is about.
pub fn trace(state: &State, question: Question<'_>) -> Vec<Trace> {
    let objects = GatewayKind::Gateway.list(state, None);
    let selected = objects.filter(|object| question.gateway.is_none_or(|key| *key == object.metadata.key()));
    let gateways = selected.filter_map(|object| Gateway::of(state, object));
    let mut traces = Vec::from_iter(gateways.filter_map(|gateway| question.at(state, &gateway)));
    if traces.iter().any(|trace| trace.is_listening) {
        traces.retain(|trace| trace.is_listening);
    }
    traces
}

impl Question<'_> {
    fn at(self, state: &State, gateway: &Gateway<'_>) -> Option<Trace> {
        let key = gateway.object.metadata.key();
        let listeners = self.listeners(gateway);
        if let Some(address) = self.address.map(|address| address.to_string()) {
            let own = gateway.object.field("status.addresses")?.as_array()?;
            own.iter()
                .find(|own| own["value"] == address && !listeners.is_empty())?;
        }
        let routes = candidates(state, &key);
        let of_listeners = gateway.spec.listeners.iter().map(|listener| &listener.hostname);
        let mut names = of_listeners.chain(routes.iter().flat_map(|route| &route.hostnames));
        (self.host.is_none() || names.any(|name| !name.is_empty() && self.is_for(name))).then(|| Trace {
            is_listening: !listeners.is_empty(),
            rules: self.rules(state, gateway, &listeners, &routes),
            gateway: key,
        })
    }

    fn listeners<'g>(self, gateway: &'g Gateway<'_>) -> Vec<&'g ListenerSpec> {
        let has_transport = |listener: &ListenerSpec| {
            listener
                .protocol()
                .is_some_and(|own| own.transport() == self.transport)
        };
        let all = gateway.spec.listeners.iter();
        let of_port =
            Vec::from_iter(all.filter(|listener| listener.port == self.port && has_transport(listener)));
        match self.host {
            Some(host) => {
                Vec::from_iter(hostname::closest(&of_port, |listener| &listener.hostname, host).copied())
            }
            None => of_port,
        }
    }

    fn rules(
        self,
        state: &State,
        gateway: &Gateway<'_>,
        listeners: &[&ListenerSpec],
        routes: &[Candidate],
    ) -> Result<Vec<TracedRule>, String> {
        gateway.check().map_err(|fault| fault.message)?;
        let first = listeners.first().ok_or_else(|| {
            let transport = if self.transport == Protocol::Udp {
                "UDP"
            } else {
                "TCP"
            };
            format!(
                "it has no listener on port {}/{transport}{}",
                self.port,
                self.host.map_or_default(|host| format!(" for {host}"))
            )
        })?;
        let checked = gateway.listeners(state);
        for listener in checked
            .iter()
            .filter(|one| listeners.iter().any(|spec| spec.name == one.spec.name))
        {
            if let Some(fault) = listener.obstacle() {
                return Err(format!("listener {}: {}", listener.spec.name, fault.message));
            }
        }
        let key = gateway.object.metadata.key();
        let found = Vec::from_iter(
            listeners
                .iter()
                .flat_map(|listener| self.of_listener(&key, listener, routes)),
        );
        if !found.is_empty() {
            return Ok(found);
        }
        let mut near = routes.iter().filter(|route| {
            route.hostnames.is_empty() || route.hostnames.iter().any(|name| self.is_for(name))
        });
        let refused = near.find_map(|route| {
            Some(format!(
                "; {} is not accepted: {}",
                route.name,
                route.plan.as_ref().err()?
            ))
        });
        Err(format!(
            "no route at listener {} matches{}",
            first.name,
            refused.unwrap_or_default()
        ))
    }

    fn of_listener(
        self,
        gateway: &ObjectKey,
        listener: &ListenerSpec,
        routes: &[Candidate],
    ) -> Vec<TracedRule> {
        let mut found = Vec::new();
        let mut table = Table::default();
        for (name, plan) in routes
            .iter()
            .filter_map(|route| Some((&route.name, route.plan.as_ref().ok()?)))
        {
            let here = plan
                .attachments
                .iter()
                .filter(|one| one.gateway == *gateway && one.listener == listener.name);
            let hosts = Vec::from_iter(
                here.flat_map(|one| &one.hostnames)
                    .filter(|host| self.is_for(host)),
            );
            for (index, rule) in plan.rules.iter().enumerate().filter(|_| !hosts.is_empty()) {
                let precedence = Precedence {
                    created: plan.created,
                    route: Arc::new(name.clone()),
                    rule: index,
                };
                for (host, one) in hosts
                    .iter()
                    .flat_map(|host| rule.matches.iter().map(move |one| (host, one)))
                {
                    table
                        .insert(host, one, precedence.clone(), found.len())
                        .expect("the patterns of a plan are valid");
                }
                found.push(TracedRule {
                    listener: listener.name.clone(),
                    route: name.clone(),
                    index,
                    rule: rule.clone(),
                });
            }
        }
        // Routes for connections have no paths, and only the best one gets any.
        let is_http = listener
            .kinds()
            .any(|kind| matches!(kind, GatewayKind::HttpRoute | GatewayKind::GrpcRoute));
        let whole = (!is_http
            && (self.host.is_some() || !listener.protocol().is_some_and(crate::plan::Protocol::is_tls)))
        .then_some("/");
        let Some(target) = self.target.or(whole) else {
            return found;
        };
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let request = RequestHead {
            host: self.host.unwrap_or_default(),
            path,
            query,
            method: "GET",
            headers: &http::HeaderMap::new(),
        };
        Vec::from_iter(table.find(request).map(|(index, _)| found.swap_remove(*index)))
    }

    fn is_for(self, pattern: &str) -> bool {
        self.host.is_none_or(|host| hostname::intersect(pattern, host))
    }
}

fn candidates(state: &State, gateway: &ObjectKey) -> Vec<Candidate> {
    let all = GatewayKind::ROUTES
        .into_iter()
        .flat_map(|kind| kind.list(state, None).map(move |object| (kind, object)));
    let own = all.filter(|(_, object)| parent_keys(object).any(|key| key == *gateway));
    own.filter_map(|(kind, object)| {
        let route = Route::of(state, object)?;
        let parents = route
            .parents
            .iter()
            .filter(|parent| parent.reference.key(&object.metadata.namespace) == *gateway);
        let faults: Option<Vec<_>> = parents.map(|parent| parent.attachments.as_ref().err()).collect();
        let plan = match faults {
            Some(faults) => Err(faults.first()?.message.clone()),
            None => Ok(route.into_plan()?),
        };
        let hostnames = spec::of::<RouteHead>(object).ok()?.hostnames;
        Some(Candidate {
            name: kind.named(object.metadata.key()),
            hostnames,
            plan,
        })
    })
    .collect()
}
