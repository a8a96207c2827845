//! Connections to a Gateway: from the client to its Service, and from the nodes' proxies to the backends of its routes.

use skep_api::{Node, Protocol};
use skep_net_gateway::{
    Gateway, Question, Trace, TracedRule,
    plan::{Backend, Filter, Target},
};

use super::{Destination, End, Port, Reachability, Reason, Server, judge_both, service_path::ServicePath};
use crate::facts::{Facts, number};

/// The most backends that a yes explains.
const SHOWN_MAX: usize = 8;

impl Destination {
    /// The question for [`skep_net_gateway::trace`]; `None` unless this is a Gateway, a host or an address, with the number of a port or none.
    pub fn question<'a>(&'a self, target: Option<&'a str>) -> Option<Question<'a>> {
        let (gateway, host, address) = match &self.server {
            Server::Gateway(key) => (Some(key), None, None),
            Server::Host(name) => (None, Some(name.trim_end_matches('.')), None),
            Server::Address(address) if self.port.is_some() => (None, None, Some(*address)),
            _ => return None,
        };
        Some(Question {
            gateway,
            address,
            host,
            port: self.listener_port()?,
            transport: self.protocol,
            target,
        })
    }

    fn listener_port(&self) -> Option<u16> {
        match self.port {
            None => Some(80),
            Some(Port::Number(port)) => Some(port),
            Some(Port::Name(_)) => None,
        }
    }
}

/// Each backend has to be reached from every node; the first refusal decides.
pub(super) fn judge(facts: &Facts, client: End<'_>, to: &Destination, trace: &Trace) -> Reachability {
    let rules = match &trace.rules {
        Ok(rules) => rules,
        Err(why) => return Reason::NotRouted(format!("Gateway {}: {why}", trace.gateway)).into(),
    };
    let key = Gateway::service_key(&trace.gateway);
    let front = Destination {
        port: to.listener_port().map(Port::Number),
        ..to.clone()
    };
    let entry = ServicePath::of_service(facts, &key, &front)
        .and_then(|service_path| service_path.judge(facts, client));
    let (Ok(entry) | Err(entry)) = entry;
    let onward = rules.iter().flat_map(|traced| {
        let backends = traced.rule.backends.iter();
        backends.map(move |backend| share(facts, trace, traced, backend, to.protocol))
    });
    let onward = Vec::from_iter(onward);
    let refused = onward.iter().find(|answer| !answer.allowed).cloned();
    let mut reasons = entry.reasons;
    match refused {
        _ if !entry.allowed => {}
        Some(refused) => reasons.extend(refused.reasons),
        None => reasons.extend(
            onward
                .into_iter()
                .take(SHOWN_MAX)
                .flat_map(|answer| answer.reasons),
        ),
    }
    reasons.into()
}

fn share(
    facts: &Facts,
    trace: &Trace,
    traced: &TracedRule,
    backend: &Backend,
    protocol: Protocol,
) -> Reachability {
    let TracedRule {
        listener,
        route,
        index,
        rule,
    } = traced;
    let location = format!(
        "Gateway {}, listener {listener}: spec.rules[{index}] of {route}",
        trace.gateway
    );
    match (rule.answer(backend), &backend.target) {
        (Some(Filter::Fail(why)), _) | (None, Err(why)) => {
            Reason::NotRouted(format!("{location}: {why}")).into()
        }
        (Some(redirect), _) => Reason::Routed(format!("{location} {redirect}")).into(),
        (None, Ok(target)) => {
            let (Ok(mut answer) | Err(mut answer)) = from_proxies(facts, target, protocol);
            answer
                .reasons
                .retain(|reason| !matches!(reason, Reason::OwnNode(_)));
            answer
                .reasons
                .insert(0, Reason::Routed(format!("{location} leads to Service {target}")));
            answer
        }
    }
}

fn from_proxies(facts: &Facts, target: &Target, protocol: Protocol) -> Result<Reachability, Reachability> {
    let to = Destination {
        server: Server::Service(target.service.clone()),
        port: Some(Port::Number(target.port)),
        protocol,
    };
    let endpoints = ServicePath::of_service(facts, &target.service, &to)?.endpoints(facts, "")?;
    let proxies = facts
        .list::<Node>(None)
        .filter_map(|(key, _)| End::of_node(facts, &key.name).ok());
    let answers = proxies.flat_map(|proxy| {
        let endpoints = endpoints.iter();
        endpoints.map(move |(server, port)| judge_both(facts, proxy, *server, (number(protocol), *port)))
    });
    Ok(Reachability::of_all(answers).unwrap_or_else(|| Vec::new().into()))
}
