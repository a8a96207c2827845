//! Answers DNS queries for cluster names.

use std::net::IpAddr;

use skep_api::{IpFamily, Node, ObjectKey};

use super::{
    Answer, Data, Names, NotReady, Record, RecordType,
    name::Name,
    reverse,
    services::{Addressing, Endpoint, PortName},
};
use crate::planner::address_in;

/// The version of the specification that the names follow.
const VERSION: &str = "1.1.0";

/// The TTL of records, in seconds.
pub(super) const TTL: u32 = 5;

/// The longest chain of CNAMEs that is followed.
const ALIASES_MAX: usize = 8;

impl<'a> Names<'a> {
    /// Answers a query; `None` for names outside the cluster.
    ///
    /// # Errors
    /// For cluster names, until the first snapshot of services has arrived.
    pub fn lookup(self, name: &str, wanted: RecordType) -> Result<Option<Answer>, NotReady> {
        let mut name = normal(name);
        let mut aliases: Vec<Record> = Vec::new();
        loop {
            let Some(parsed) = self.parse(&name) else {
                return Ok((!aliases.is_empty()).then(|| Answer {
                    exists: true,
                    records: aliases,
                    additional: Vec::new(),
                    continues_at: Some(name),
                }));
            };
            if !self.facts.is_complete() {
                return Err(NotReady);
            }
            let mut found = self.at(parsed, &name, wanted).unwrap_or_default();
            let follow = !matches!(wanted, RecordType::Cname | RecordType::Any)
                && aliases.len() < ALIASES_MAX
                && aliases.iter().all(|alias| alias.name != name);
            if let Some(target) = found.alias().filter(|_| follow).map(normal) {
                aliases.append(&mut found.records);
                name = target;
                continue;
            }
            found.records.retain(|record| wanted.includes(&record.data));
            aliases.append(&mut found.records);
            found.records = aliases;
            return Ok(Some(found));
        }
    }

    /// Parses a name in lower case; `None` for names outside the cluster.
    pub(super) fn parse<'n>(self, name: &'n str) -> Option<Name<'n>> {
        if let Some(address) = reverse::address(name) {
            // No other name server knows the names of pods and services.
            let blocks = [self.settings.pods, self.settings.services];
            let own = blocks
                .iter()
                .any(|block| block.contains(self.facts.ipv4_of(address)));
            return own.then_some(Name::Address(address));
        }
        // A node's name with dots may be another machine's in the DNS outside.
        if !name.contains('.') && self.node(name).is_some() {
            return Some(Name::Node(name));
        }
        let below = name.strip_suffix(self.settings.domain.as_str())?;
        if below.is_empty() {
            return Some(Name::Branch);
        }
        let below = below.strip_suffix('.')?;
        let of_stack = self.compose_service(below);
        Some(of_stack.map_or_else(|| Name::parse(below), Name::Service))
    }

    fn node(self, name: &str) -> Option<&'a Node> {
        self.facts.get(&ObjectKey::cluster(name))
    }

    /// The records of a name, those of the wanted type among them; `None` if it does not exist.
    pub(super) fn at(self, parsed: Name<'_>, name: &str, wanted: RecordType) -> Option<Answer> {
        match parsed {
            // Beyond the specification, as CoreDNS: programs find their peers so.
            Name::Service(key) if wanted == RecordType::Srv => {
                let of_ports = self.ports(&key).filter_map(|port| self.servers(&key, port, name));
                let all = of_ports.reduce(Answer::joined);
                all.or_else(|| self.at(Name::Service(key.clone()), name, RecordType::Any))
            }
            Name::Unknown => None,
            Name::Branch => Some(Answer::empty()),
            Name::Version => Answer::of(vec![Record::new(name, Data::Text(VERSION))]),
            Name::Namespace(namespace) => self.facts.has_namespace(namespace).then(Answer::empty),
            Name::Pod { namespace, address } => {
                Answer::of(addresses(name, [address])).filter(|_| self.facts.has_namespace(namespace))
            }
            Name::Service(key) => match self
                .service(self.stable_service(&key, name).as_ref().unwrap_or(&key))?
            {
                Addressing::Virtual(own) => {
                    Some(Answer::of(addresses(name, own)).unwrap_or_else(Answer::empty))
                }
                Addressing::Headless => {
                    let endpoints = self.endpoints(&key, None).into_iter();
                    Answer::of(addresses(name, endpoints.map(|endpoint| endpoint.address)))
                }
                Addressing::Alias(target) => Answer::of(vec![Record::new(name, Data::Alias(normal(target)))]),
            },
            Name::Host { service, host } => {
                let endpoints = self.hosts(&service, host).into_iter();
                Answer::of(addresses(name, endpoints.map(|endpoint| endpoint.address)))
            }
            Name::Node(node) => {
                let node = self.node(node)?;
                let own = IpFamily::ALL
                    .into_iter()
                    .filter_map(|family| address_in(node, family));
                Answer::of(addresses(name, own))
            }
            Name::Ports(service) => self.service(&service).map(|_| Answer::empty()),
            Name::Port { service, port } => self.servers(&service, port, name),
            Name::Address(address) => {
                let names = self.names_of(address).into_iter();
                let full = names.map(|(_, below)| format!("{below}.{}", self.settings.domain));
                Answer::of(full.map(|full| Record::new(name, Data::Pointer(full))).collect())
            }
        }
    }

    /// The endpoints of a service that have this name. The specification asks for those of headless services; manifests rely on
    /// CoreDNS, which answers for all.
    pub(super) fn hosts(self, service: &ObjectKey, host: &str) -> Vec<Endpoint<'a>> {
        if matches!(self.service(service), None | Some(Addressing::Alias(_))) {
            return Vec::new();
        }
        let address = reverse::dashed(host);
        let mut endpoints = self.endpoints(service, None);
        endpoints.retain(|endpoint| endpoint.is(host, address));
        endpoints
    }

    /// The SRV records of a named port, with the addresses of their hosts.
    fn servers(self, service: &ObjectKey, port: PortName<'_>, name: &str) -> Option<Answer> {
        let parent = format!(
            "{}.{}.svc.{}",
            service.name, service.namespace, self.settings.domain
        );
        let server = |port, host: &str| {
            let host = host.to_owned();
            Record::new(name, Data::Srv { port, host })
        };
        let mut answer = Answer::empty();
        match self.service(service)? {
            Addressing::Alias(_) => {}
            Addressing::Virtual(own) => {
                answer
                    .records
                    .extend(self.port(service, port).map(|port| server(port, &parent)));
                answer.additional = addresses(&parent, own);
            }
            Addressing::Headless => {
                let mut servers = std::collections::BTreeSet::new();
                for endpoint in self.endpoints(service, Some(port)) {
                    let host = format!("{}.{parent}", endpoint.label());
                    // A pod with a host name and two addresses is one server.
                    if servers.insert((endpoint.port, host.clone())) {
                        answer.records.push(server(endpoint.port, &host));
                    }
                    answer
                        .additional
                        .push(Record::new(&host, Data::Address(endpoint.address)));
                }
            }
        }
        Some(answer).filter(|answer| !answer.records.is_empty())
    }
}

impl Answer {
    /// A name without records.
    fn empty() -> Self {
        Self {
            exists: true,
            ..Self::default()
        }
    }

    /// A name with these records; `None` where there are none, for names that exist by their records alone.
    fn of(records: Vec<Record>) -> Option<Self> {
        (!records.is_empty()).then(|| Self {
            exists: true,
            records,
            ..Self::default()
        })
    }

    /// With the records of both, each once.
    fn joined(mut self, other: Self) -> Self {
        for (own, more) in [
            (&mut self.records, other.records),
            (&mut self.additional, other.additional),
        ] {
            own.extend(more);
            own.sort_by_cached_key(|record| (record.name.clone(), record.data.to_string()));
            own.dedup();
        }
        self
    }

    /// The target of its CNAME record.
    fn alias(&self) -> Option<&str> {
        self.records.iter().find_map(|record| match &record.data {
            Data::Alias(target) => Some(target.as_str()),
            _ => None,
        })
    }
}

impl Record {
    fn new(name: &str, data: Data) -> Self {
        Self {
            name: name.to_owned(),
            ttl: TTL,
            data,
        }
    }
}

impl RecordType {
    /// True if a query for this type matches `data`.
    pub(super) fn includes(self, data: &Data) -> bool {
        self == Self::Any || self == data.record_type()
    }
}

/// In lower case, without a final dot.
pub(super) fn normal(name: &str) -> String {
    name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
}

fn addresses(name: &str, addresses: impl IntoIterator<Item = IpAddr>) -> Vec<Record> {
    let records = addresses.into_iter().map(Data::Address);
    records.map(|data| Record::new(name, data)).collect()
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};

    use super::*;
    use crate::{
        facts::Facts,
        names::testing::{settings, shop},
    };

    fn check(wanted: RecordType, names: &[&str], expected: &Expect) {
        let shop = shop();
        let settings = settings();
        let mut text = String::new();
        for name in names {
            text += &format!("{name}\n");
            let Some(answer) = Names::new(&shop, &settings).lookup(name, wanted).unwrap() else {
                text += "  elsewhere\n";
                continue;
            };
            if !answer.exists {
                text += "  NXDOMAIN\n";
            }
            for (section, records) in [("", &answer.records), ("also ", &answer.additional)] {
                for record in records {
                    text += &format!("  {section}{} {} {}\n", record.name, record.ttl, record.data);
                }
            }
            if let Some(name) = &answer.continues_at {
                text += &format!("  and the records of {name}\n");
            }
        }
        expected.assert_eq(&text);
    }

    #[test]
    fn services_have_addresses() {
        check(
            RecordType::A,
            &[
                "web.shop.svc.cluster.local",
                "Web.Shop.svc.Cluster.local.",
                "db.shop.svc.cluster.local",
                "db-1.db.shop.svc.cluster.local",
                "10-78-1-3.db.shop.svc.cluster.local",
                "10-78-9-9.shop.pod.cluster.local",
                "web-0.web.shop.svc.cluster.local",
            ],
            &expect![[r#"
                web.shop.svc.cluster.local
                  web.shop.svc.cluster.local 5 A 10.96.1.2
                Web.Shop.svc.Cluster.local.
                  web.shop.svc.cluster.local 5 A 10.96.1.2
                db.shop.svc.cluster.local
                  db.shop.svc.cluster.local 5 A 10.78.1.3
                  db.shop.svc.cluster.local 5 A 10.78.1.4
                db-1.db.shop.svc.cluster.local
                  db-1.db.shop.svc.cluster.local 5 A 10.78.1.4
                10-78-1-3.db.shop.svc.cluster.local
                  10-78-1-3.db.shop.svc.cluster.local 5 A 10.78.1.3
                10-78-9-9.shop.pod.cluster.local
                  10-78-9-9.shop.pod.cluster.local 5 A 10.78.9.9
                web-0.web.shop.svc.cluster.local
                  web-0.web.shop.svc.cluster.local 5 A 10.78.1.7
            "#]],
        );
    }

    #[test]
    fn only_names_that_do_not_exist_are_denied() {
        // A name that exists has no AAAA record, which must not sound as if there were no such name.
        check(
            RecordType::Aaaa,
            &[
                "web.shop.svc.cluster.local",
                "db.shop.svc.cluster.local",
                "shop.svc.cluster.local",
                "_tcp.web.shop.svc.cluster.local",
                "cluster.local",
                "idle.shop.svc.cluster.local",
                "db-1.web.shop.svc.cluster.local",
                "db-2.db.shop.svc.cluster.local",
                "nobody.shop.svc.cluster.local",
                "nowhere.svc.cluster.local",
                "10-78-9-9.nowhere.pod.cluster.local",
                "www.example.com.shop.svc.cluster.local",
                "example.com.cluster.local",
                "notcluster.local",
                "example.com",
            ],
            &expect![[r#"
                web.shop.svc.cluster.local
                db.shop.svc.cluster.local
                shop.svc.cluster.local
                _tcp.web.shop.svc.cluster.local
                cluster.local
                idle.shop.svc.cluster.local
                  NXDOMAIN
                db-1.web.shop.svc.cluster.local
                  NXDOMAIN
                db-2.db.shop.svc.cluster.local
                  NXDOMAIN
                nobody.shop.svc.cluster.local
                  NXDOMAIN
                nowhere.svc.cluster.local
                  NXDOMAIN
                10-78-9-9.nowhere.pod.cluster.local
                  NXDOMAIN
                www.example.com.shop.svc.cluster.local
                  NXDOMAIN
                example.com.cluster.local
                  NXDOMAIN
                notcluster.local
                  elsewhere
                example.com
                  elsewhere
            "#]],
        );
    }

    #[test]
    fn named_ports_have_servers() {
        check(
            RecordType::Srv,
            &[
                "_http._tcp.web.shop.svc.cluster.local",
                "_dns._udp.web.shop.svc.cluster.local",
                "_http._udp.web.shop.svc.cluster.local",
                "_sql._tcp.db.shop.svc.cluster.local",
                "web.shop.svc.cluster.local",
                "db.shop.svc.cluster.local",
            ],
            &expect![[r#"
                _http._tcp.web.shop.svc.cluster.local
                  _http._tcp.web.shop.svc.cluster.local 5 SRV 80 web.shop.svc.cluster.local
                  also web.shop.svc.cluster.local 5 A 10.96.1.2
                _dns._udp.web.shop.svc.cluster.local
                  _dns._udp.web.shop.svc.cluster.local 5 SRV 53 web.shop.svc.cluster.local
                  also web.shop.svc.cluster.local 5 A 10.96.1.2
                _http._udp.web.shop.svc.cluster.local
                  NXDOMAIN
                _sql._tcp.db.shop.svc.cluster.local
                  _sql._tcp.db.shop.svc.cluster.local 5 SRV 5432 10-78-1-3.db.shop.svc.cluster.local
                  _sql._tcp.db.shop.svc.cluster.local 5 SRV 5432 db-1.db.shop.svc.cluster.local
                  also 10-78-1-3.db.shop.svc.cluster.local 5 A 10.78.1.3
                  also db-1.db.shop.svc.cluster.local 5 A 10.78.1.4
                web.shop.svc.cluster.local
                  web.shop.svc.cluster.local 5 SRV 53 web.shop.svc.cluster.local
                  web.shop.svc.cluster.local 5 SRV 80 web.shop.svc.cluster.local
                  also web.shop.svc.cluster.local 5 A 10.96.1.2
                db.shop.svc.cluster.local
                  db.shop.svc.cluster.local 5 SRV 5432 10-78-1-3.db.shop.svc.cluster.local
                  db.shop.svc.cluster.local 5 SRV 5432 db-1.db.shop.svc.cluster.local
                  also 10-78-1-3.db.shop.svc.cluster.local 5 A 10.78.1.3
                  also db-1.db.shop.svc.cluster.local 5 A 10.78.1.4
            "#]],
        );
    }

    #[test]
    fn addresses_have_names() {
        check(
            RecordType::Ptr,
            &[
                "2.1.96.10.in-addr.arpa",
                "4.1.78.10.in-addr.arpa",
                "7.1.78.10.in-addr.arpa",
                "9.9.78.10.in-addr.arpa",
                "1.2.0.192.in-addr.arpa",
            ],
            &expect![[r#"
                2.1.96.10.in-addr.arpa
                  2.1.96.10.in-addr.arpa 5 PTR web.shop.svc.cluster.local
                4.1.78.10.in-addr.arpa
                  4.1.78.10.in-addr.arpa 5 PTR db-1.db.shop.svc.cluster.local
                7.1.78.10.in-addr.arpa
                  7.1.78.10.in-addr.arpa 5 PTR web-0.web.shop.svc.cluster.local
                9.9.78.10.in-addr.arpa
                  NXDOMAIN
                1.2.0.192.in-addr.arpa
                  elsewhere
            "#]],
        );
    }

    #[test]
    fn aliases_are_followed() {
        check(
            RecordType::A,
            &[
                "docs.shop.svc.cluster.local",
                "front.shop.svc.cluster.local",
                "circle.shop.svc.cluster.local",
            ],
            &expect![[r#"
                docs.shop.svc.cluster.local
                  docs.shop.svc.cluster.local 5 CNAME docs.example.com
                  and the records of docs.example.com
                front.shop.svc.cluster.local
                  front.shop.svc.cluster.local 5 CNAME web.shop.svc.cluster.local
                  web.shop.svc.cluster.local 5 A 10.96.1.2
                circle.shop.svc.cluster.local
                  circle.shop.svc.cluster.local 5 CNAME circle.shop.svc.cluster.local
            "#]],
        );
        check(
            RecordType::Cname,
            &["docs.shop.svc.cluster.local"],
            &expect![[r#"
                docs.shop.svc.cluster.local
                  docs.shop.svc.cluster.local 5 CNAME docs.example.com
            "#]],
        );
    }

    #[test]
    fn nothing_is_denied_before_the_services_are_known() {
        let facts = Facts::default();
        let settings = settings();
        let names = Names::new(&facts, &settings);
        let lookup = |name| names.lookup(name, RecordType::A);
        assert_eq!(lookup("web.shop.svc.cluster.local"), Err(NotReady));
        assert_eq!(lookup("example.com"), Ok(None));
    }
}
