//! Explains a lookup in a pod: the candidates of the search list, their records, and the reasons.

use std::net::IpAddr;

use skep_api::ObjectKey;

use super::{Data, Names, RecordType, ResolvConf, lookup::normal, name::Name, reverse, services::Addressing};
use crate::dns_config::DnsConfig;

/// A candidate of the search list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Attempt {
    /// The fully qualified name.
    pub name: String,
    /// The records found.
    pub records: Vec<Data>,
    /// True if name servers outside the cluster are queried.
    pub outside: bool,
    /// Where the answer comes from, or why there is none.
    pub reason: String,
}

impl Attempt {
    fn elsewhere(name: String, reason: String) -> Self {
        Self {
            name,
            records: Vec::new(),
            outside: true,
            reason,
        }
    }
}

impl Names<'_> {
    /// The candidates for `name`, up to the first one with records.
    pub fn explain(self, conf: &ResolvConf, name: &str) -> Vec<Attempt> {
        let (candidates, wanted): (Vec<String>, &[RecordType]) = match name.parse::<IpAddr>() {
            Ok(address) => (vec![reverse::name(address)], &[RecordType::Ptr]),
            Err(_) if name.starts_with('_') => (conf.candidates(name), &[RecordType::Srv]),
            Err(_) => (conf.candidates(name), &[RecordType::A, RecordType::Aaaa]),
        };
        let resolver = self.settings.resolver(self.facts.primary());
        let uses_cluster_dns = conf.nameservers.contains(&resolver.to_string());
        let mut attempts = Vec::new();
        for candidate in candidates {
            let attempt = if uses_cluster_dns {
                self.attempt(conf, candidate, wanted)
            } else {
                Attempt::elsewhere(candidate, format!("the pod asks {}", conf.nameservers.join(", ")))
            };
            let found = !attempt.records.is_empty();
            attempts.push(attempt);
            if found {
                break;
            }
        }
        attempts
    }

    fn attempt(self, conf: &ResolvConf, name: String, wanted: &[RecordType]) -> Attempt {
        let normal = self.in_own_stack(conf, normal(&name));
        let Some(parsed) = self.parse(&normal) else {
            return self.outside(name, wanted);
        };
        let mut attempt = Attempt {
            name,
            records: Vec::new(),
            outside: false,
            reason: self.reason(&parsed, &normal),
        };
        for wanted in wanted {
            let Ok(Some(answer)) = self.lookup(&normal, *wanted) else {
                continue;
            };
            attempt.outside |= answer.continues_at.is_some();
            for record in answer.records {
                if !attempt.records.contains(&record.data) {
                    attempt.records.push(record.data);
                }
            }
        }
        attempt
    }

    fn outside(self, name: String, wanted: &[RecordType]) -> Attempt {
        let key = DnsConfig::key();
        let config = self.facts.dns_config();
        let answers = Vec::from_iter(wanted.iter().filter_map(|wanted| config?.lookup(&name, *wanted)));
        if !answers.is_empty() {
            let records = answers
                .into_iter()
                .flat_map(|answer| answer.records)
                .map(|record| record.data)
                .collect();
            return Attempt {
                name,
                records,
                outside: false,
                reason: format!("`hosts` of the ConfigMap {key}"),
            };
        }
        let reason = match config.and_then(|config| config.servers_for(&normal(&name))) {
            Some((field, servers)) => {
                let servers = Vec::from_iter(servers.iter().map(ToString::to_string)).join(", ");
                format!("`{field}` of the ConfigMap {key} sends it to {servers}")
            }
            None => "not a name of the cluster".to_owned(),
        };
        Attempt::elsewhere(name, reason)
    }

    /// The full name for one of the pod's own stack, which needs no search domain; any other name as it is.
    fn in_own_stack(self, conf: &ResolvConf, name: String) -> String {
        let services = format!(".svc.{}", self.settings.domain);
        let namespace = conf
            .searches
            .first()
            .and_then(|first| first.strip_suffix(&services));
        match namespace.and_then(|namespace| self.without_search_domain(namespace, &name)) {
            Some(key) if self.parse(&name).is_none() => format!("{}.{}{services}", key.name, key.namespace),
            _ => name,
        }
    }

    /// Why a cluster name has these records, or none.
    fn reason(self, parsed: &Name<'_>, name: &str) -> String {
        match parsed {
            Name::Namespace(namespace) | Name::Pod { namespace, .. }
                if !self.facts.has_namespace(namespace) =>
            {
                format!("there is no namespace {namespace}")
            }
            Name::Branch | Name::Namespace(_) | Name::Ports(_) => "there are only names below it".to_owned(),
            Name::Version => "the version of the specification that the names follow".to_owned(),
            Name::Unknown => "no name of the cluster looks like this".to_owned(),
            Name::Node(name) => format!("the internal IPs of the node {name}"),
            Name::Pod { .. } => "the name itself says the address".to_owned(),
            Name::Address(address) => match self.names_of(*address).first() {
                Some((service, _)) => self.reason_of_service(service),
                None => "no Service has this address".to_owned(),
            },
            Name::Service(service) => {
                self.reason_of_service(self.stable_service(service, name).as_ref().unwrap_or(service))
            }
            Name::Host { service, host } => match self.service(service) {
                Some(Addressing::Alias(_)) | None => self.reason_of_service(service),
                Some(_) if self.hosts(service, host).is_empty() => {
                    format!("the Service {service} has no ready endpoint {host}")
                }
                Some(_) => format!("an endpoint of the Service {service}"),
            },
            Name::Port { service, port } => match self.service(service) {
                Some(_) if self.port(service, *port).is_none() => {
                    format!("the Service {service} has no such port")
                }
                _ => self.reason_of_service(service),
            },
        }
    }

    fn reason_of_service(self, service: &ObjectKey) -> String {
        match self.service(service) {
            Some(Addressing::Virtual(own)) if own.is_empty() => {
                format!("the Service {service} has no cluster IP yet")
            }
            Some(Addressing::Virtual(_)) => format!("the cluster IP of the Service {service}"),
            Some(Addressing::Headless) => match self.endpoints(service, None).len() {
                0 => format!("the headless Service {service} has no ready endpoint"),
                1 => format!("the ready endpoint of the headless Service {service}"),
                ready => format!("the {ready} ready endpoints of the headless Service {service}"),
            },
            Some(Addressing::Alias(_)) => format!("the Service {service} is an alias"),
            None if self.facts.has_namespace(&service.namespace) => format!("there is no Service {service}"),
            None => format!("there is no namespace {}", service.namespace),
        }
    }
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;
    use crate::names::testing::{settings, shop};

    fn check(name: &str, expected: &Expect) {
        let conf = ResolvConf::parse(
            "nameserver 10.96.0.10\nsearch shop.svc.cluster.local svc.cluster.local cluster.local lan\noptions ndots:5",
        );
        let shop = shop();
        let settings = settings();
        let attempts = Names::new(&shop, &settings).explain(&conf, name);
        let lines = attempts.into_iter().map(|attempt| {
            let found: Vec<_> = attempt.records.iter().map(ToString::to_string).collect();
            let outside = if attempt.outside { " (outside)" } else { "" };
            format!(
                "{}: [{}] {}{outside}\n",
                attempt.name,
                found.join(", "),
                attempt.reason
            )
        });
        expected.assert_eq(&lines.collect::<String>());
    }

    #[test]
    fn the_explanation_names_the_search_domain_and_the_server() {
        check(
            "web",
            &expect![[r#"
            web.shop.svc.cluster.local: [A 10.96.1.2] the cluster IP of the Service shop/web
        "#]],
        );
        check(
            "db-1.db.shop",
            &expect![[r#"
            db-1.db.shop.shop.svc.cluster.local: [] no name of the cluster looks like this
            db-1.db.shop.svc.cluster.local: [A 10.78.1.4] an endpoint of the Service shop/db
        "#]],
        );
        check(
            "10.96.1.2",
            &expect![[r#"
            2.1.96.10.in-addr.arpa: [PTR web.shop.svc.cluster.local] the cluster IP of the Service shop/web
        "#]],
        );
        check(
            "docs",
            &expect![[r#"
            docs.shop.svc.cluster.local: [CNAME docs.example.com] the Service shop/docs is an alias (outside)
        "#]],
        );
    }

    #[test]
    fn a_missing_answer_is_explained() {
        check(
            "idle",
            &expect![[r#"
            idle.shop.svc.cluster.local: [] the headless Service shop/idle has no ready endpoint
            idle.svc.cluster.local: [] there is no namespace idle
            idle.cluster.local: [] no name of the cluster looks like this
            idle.lan: [] not a name of the cluster (outside)
            idle: [] not a name of the cluster (outside)
        "#]],
        );
    }
}
