//! Session affinity: a client keeps its endpoint until the timeout, or until the endpoint is no longer ready.

use std::time::Duration;

use skep_api::{Service, ServicePort};

use super::{
    backends::Target,
    base::{rule, verdict, within},
    part::Part,
};
use crate::{
    facts::number,
    rules::{self, Field, Name, Rule, SetKind, Step, Test, Value, Verdict},
};

/// A port of a service whose clients keep their endpoint.
pub(super) struct Sticky<'a> {
    pub(super) service: &'a Service,
    pub(super) port: &'a ServicePort,
}

impl Sticky<'_> {
    /// The verdict that leads to the client's previous endpoint, or else to one of `targets`; `which` names the chain.
    pub(super) fn chain(&self, targets: &[Target], which: &str, part: &mut Part) -> Verdict {
        let branches: Vec<(Name, Name)> = targets
            .iter()
            .map(|target| self.endpoint(*target, part))
            .collect();
        let goto = |chain: &Name| verdict(Verdict::Goto(chain.clone()));
        let mut rules: Vec<Rule> = branches
            .iter()
            .map(|(clients, chain)| rule([within(&[Field::Source], clients), goto(chain)]))
            .collect();
        rules.extend(one_of(branches.iter().map(|(_, chain)| vec![goto(chain)])));
        let name: Name = format!("affinity/{}/{which}", id(self.service, self.port)).into();
        part.chain(name.clone(), rules);
        Verdict::Goto(name)
    }

    /// The set of clients that an endpoint has, and the chain that leads there.
    fn endpoint(&self, target: Target, part: &mut Part) -> (Name, Name) {
        // The program `nft` takes no colons in names.
        let name = format!("{}/{}-{}", id(self.service, self.port), target.0, target.1).replace(':', ".");
        let seconds = self.seconds();
        let clients: Name = format!("clients/{seconds}s/{name}").into();
        let chain: Name = format!("endpoint/{name}").into();
        let kind = SetKind {
            key: vec![Field::Source],
            data: None,
            timeout: Some(Duration::from_secs(seconds)),
        };
        part.sets.insert(clients.clone(), kind);
        let remember = rule([Step::Remember(clients.clone())]);
        part.chain(chain.clone(), vec![remember, Rule(redirect(self.port, target))]);
        (clients, chain)
    }

    fn seconds(&self) -> u64 {
        let config = self.service.spec.session_affinity_config.as_ref();
        let configured = config.and_then(|config| config.client_ip.as_ref()?.timeout_seconds);
        let seconds = configured.unwrap_or(Service::AFFINITY_SECONDS);
        seconds.try_into().unwrap_or(0).max(1)
    }
}

/// Chooses one of the alternatives at random, with equal probability.
pub(super) fn one_of(branches: impl ExactSizeIterator<Item = Vec<Step>>) -> Vec<Rule> {
    let all = u32::try_from(branches.len()).unwrap_or(u32::MAX);
    let branches = branches.zip((1..=all).rev());
    branches
        .map(|(mut steps, left)| {
            if left > 1 {
                steps.insert(0, Step::Test(Field::Random(left), Test::Is(Value::Number(0))));
            }
            Rule(steps)
        })
        .collect()
}

/// Sends connections to a port of a service to an endpoint.
pub(super) fn redirect(port: &ServicePort, (address, number_there): Target) -> Vec<Step> {
    let protocol = Value::Protocol(number(port.protocol));
    vec![
        Step::Test(Field::Protocol, Test::Is(protocol)),
        Step::Redirect(rules::Target::One(address, number_there)),
    ]
}

/// Identifies a port of a service in the names of chains and sets. Names of services and namespaces have at most 63 characters.
pub(super) fn id(service: &Service, port: &ServicePort) -> String {
    let protocol = Value::Protocol(number(port.protocol));
    format!("{}/{protocol}-{}", service.metadata.key(), port.port)
}
