//! Builds the rules of a route from its plan.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use http::{HeaderName, HeaderValue};
use skep_api::{ObjectKey, Protocol as Transport, ServiceBackendPort};
use skep_net_gateway::{
    GatewayKind, Name, Precedence, Table,
    plan::{self, GatewayPlan, Match, PathMatch, RoutePlan, Target},
    spec::HeaderModifier,
};

use super::Policies;
use crate::{
    annotations::{Options, Protocol, Retries},
    cluster::services::Services,
    routes::{
        Counters, Route,
        gateway::{Backend, Filter, HeaderEdit, Ports, Rule},
        path,
    },
    upstream::{Upstream, VerifiedTls},
};

/// The longest pause of a backend if a rule states no timeout: streams and WebSockets are quiet for long.
pub(crate) const PAUSE_MAX: Duration = Duration::from_secs(3600);

/// A route as it is in the tables.
pub(super) struct Installed {
    name: Arc<Name>,
    pub(super) plan: RoutePlan,
    /// By Gateway: each may have its own certificate for backends.
    rules: BTreeMap<ObjectKey, Vec<Arc<Rule>>>,
    /// Has the counters that all its backends share.
    pub(super) reporter: Route,
    /// True if it depends on a BackendTLSPolicy.
    pub(super) has_tls: bool,
}

pub(super) struct RuleBuilder<'a> {
    name: &'a Name,
    counters: Arc<Counters>,
    services: &'a mut Services,
    policies: &'a mut Policies,
    gateways: &'a BTreeMap<ObjectKey, (GatewayPlan, Ports)>,
    uid: String,
    has_tls: bool,
}

impl Installed {
    pub(super) fn insert_into(&self, table: &mut Table<Arc<Rule>>, gateway: &ObjectKey, listener: &str) {
        for (host, index, one) in self.entries(gateway, listener) {
            let precedence = Precedence {
                created: self.plan.created,
                route: Arc::clone(&self.name),
                rule: index,
            };
            if let Err(error) = table.insert(
                host,
                &normal(one),
                precedence,
                Arc::clone(&self.rules[gateway][index]),
            ) {
                tracing::warn!("{}: a match is left out: {error}", self.name);
            }
        }
    }

    pub(super) fn remove_from(&self, table: &mut Table<Arc<Rule>>, gateway: &ObjectKey, listener: &str) {
        for (host, _, one) in self.entries(gateway, listener) {
            table.remove(host, &normal(one).path, &self.name);
        }
    }

    /// Each host name at a listener with each match, and the index of its rule.
    fn entries(&self, gateway: &ObjectKey, listener: &str) -> impl Iterator<Item = (&str, usize, &Match)> {
        let here = self
            .plan
            .attachments
            .iter()
            .filter(move |one| one.gateway == *gateway && one.listener == listener);
        here.flat_map(|attachment| &attachment.hostnames)
            .flat_map(|host| {
                let rules = self.plan.rules.iter().enumerate();
                rules.flat_map(move |(index, rule)| {
                    rule.matches.iter().map(move |one| (host.as_str(), index, one))
                })
            })
    }
}

impl<'a> RuleBuilder<'a> {
    pub(super) fn new(
        name: &'a Name,
        old: Option<&Installed>,
        services: &'a mut Services,
        policies: &'a mut Policies,
        gateways: &'a BTreeMap<ObjectKey, (GatewayPlan, Ports)>,
    ) -> Self {
        let counters = old.map_or_default(|old| Arc::clone(&old.reporter.counters));
        Self {
            name,
            counters,
            services,
            policies,
            gateways,
            uid: String::new(),
            has_tls: false,
        }
    }

    pub(super) fn build(mut self, plan: RoutePlan) -> Installed {
        self.uid.clone_from(&plan.uid);
        let mut rules = BTreeMap::new();
        for gateway in plan.attachments.iter().map(|attachment| &attachment.gateway) {
            let built = || {
                plan.rules
                    .iter()
                    .map(|rule| Arc::new(self.rule(gateway, rule)))
                    .collect()
            };
            rules.entry(gateway.clone()).or_insert_with(built);
        }
        Installed {
            name: Arc::new(self.name.clone()),
            plan,
            rules,
            reporter: self.closed(""),
            has_tls: self.has_tls,
        }
    }

    fn rule(&mut self, gateway: &ObjectKey, rule: &plan::Rule) -> Rule {
        let backend = |backend: &plan::Backend| Backend {
            weight: backend.weight,
            filters: self.filters(gateway, &backend.filters),
            route: Arc::new(match &backend.target {
                Ok(target) => self.route(gateway, target, Some(rule)),
                Err(why) => self.closed(why),
            }),
        };
        Rule {
            backends: rule.backends.iter().map(backend).collect(),
            filters: self.filters(gateway, &rule.filters),
            timeout: rule.request_timeout,
        }
    }

    fn filters(&mut self, gateway: &ObjectKey, filters: &[plan::Filter]) -> Vec<Filter> {
        let filter = |filter: &plan::Filter| match filter {
            plan::Filter::RequestHeaders(modifier) => Filter::RequestHeaders(edits(modifier)),
            plan::Filter::ResponseHeaders(modifier) => Filter::ResponseHeaders(edits(modifier)),
            plan::Filter::Redirect(redirect) => Filter::Redirect(redirect.clone()),
            plan::Filter::Rewrite(rewrite) => Filter::Rewrite(rewrite.clone()),
            plan::Filter::Mirror(target, share) => {
                Filter::Mirror(Arc::new(self.route(gateway, target, None)), *share)
            }
            plan::Filter::Cors(cors) => Filter::Cors(cors.clone()),
            plan::Filter::Fail(why) => Filter::Fail(why.clone()),
        };
        filters.iter().map(filter).collect()
    }

    fn route(&mut self, gateway: &ObjectKey, target: &Target, rule: Option<&plan::Rule>) -> Route {
        let timeout = rule.and_then(|rule| rule.backend_timeout);
        let tls = target
            .tls
            .as_ref()
            .map(|policy| self.tls(gateway, policy))
            .transpose();
        let mut options = Options::streaming(timeout.unwrap_or(PAUSE_MAX));
        options.backend_tls = match tls {
            Ok(tls) => tls,
            Err(why) => return self.closed(&why),
        };
        options.retries = rule.map_or_default(Retries::of_rule);
        options.protocol = (self.name.kind == GatewayKind::GrpcRoute).then_some(Protocol::Http2);
        let port = ServiceBackendPort {
            number: target.port.into(),
            ..ServiceBackendPort::default()
        };
        let transport = if self.name.kind == GatewayKind::UdpRoute {
            Transport::Udp
        } else {
            Transport::Tcp
        };
        let upstream = self.services.upstream_for(&target.service, &port, transport);
        self.with(options, upstream)
    }

    fn tls(&mut self, gateway: &ObjectKey, policy: &ObjectKey) -> Result<VerifiedTls, String> {
        self.has_tls = true;
        let Policies { plans, configs } = &mut *self.policies;
        let make = || {
            let plan = plans.get(policy).ok_or("it cannot be read")?.as_ref()?;
            VerifiedTls::new(
                plan,
                self.gateways
                    .get(gateway)
                    .and_then(|(plan, _)| plan.client_certificate.as_ref()),
            )
        };
        let config = configs
            .entry((policy.clone(), gateway.clone()))
            .or_insert_with(make);
        config
            .clone()
            .map_err(|why| format!("BackendTLSPolicy {policy}: {why}"))
    }

    fn closed(&self, why: &str) -> Route {
        self.with(
            Options::closed(why),
            Arc::new(Upstream::new(ServiceBackendPort::default())),
        )
    }

    fn with(&self, options: Options, upstream: Arc<Upstream>) -> Route {
        Route {
            kind: Some(self.name.kind),
            counters: Arc::clone(&self.counters),
            ..Route::plain(&self.name.key, &self.uid, Arc::new(options), upstream)
        }
    }
}

/// Paths are matched as requests have them after [`path::normal`].
fn normal(one: &Match) -> Match {
    let mut one = one.clone();
    if let PathMatch::Exact(text) | PathMatch::Prefix(text) = &mut one.path
        && let Some(normal) = path::normal(text).map(std::borrow::Cow::into_owned)
    {
        *text = normal;
    }
    one
}

fn edits(modifier: &HeaderModifier) -> Vec<HeaderEdit> {
    let removed = modifier.remove.iter().map(|name| (name, "", false));
    let set = modifier
        .set
        .iter()
        .map(|header| (&header.name, header.value.as_str(), false));
    let added = modifier
        .add
        .iter()
        .map(|header| (&header.name, header.value.as_str(), true));
    let edit = |(name, value, adds): (&String, &str, bool)| {
        Some(HeaderEdit {
            name: HeaderName::try_from(name).ok()?,
            value: HeaderValue::from_bytes(value.as_bytes()).ok()?,
            adds,
        })
    };
    removed.chain(set).chain(added).filter_map(edit).collect()
}
