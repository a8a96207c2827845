//! `resolv.conf`: the name servers, search list and options of a machine or pod.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

use skep_api::{DnsPolicy, Pod, PodDnsConfig};

/// The C library reads no more name servers than these.
const NAMESERVERS_MAX: usize = 3;

/// The limit of Kubernetes; the C library takes any number.
const SEARCHES_MAX: usize = 32;
const SEARCHES_CHARACTERS_MAX: usize = 2048;

/// With fewer dots than this, a name is first looked up in the search domains: enough for `_http._tcp.web.default.svc`.
const NDOTS: &str = "ndots:5";
const NDOTS_MAX: usize = 15;

pub(super) const DNS_PORT: u16 = 53;

/// The name servers that systemd-resolved asks itself. `/etc/resolv.conf` then names only its own address, which no pod can
/// reach, and which must not be queried for a cluster's names in a loop.
const RESOLVED: &str = "/run/systemd/resolve/resolv.conf";
const RESOLVED_ADDRESSES: [&str; 2] = ["127.0.0.53", "127.0.0.54"];

/// The contents of a `resolv.conf`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ResolvConf {
    /// Addresses of name servers.
    pub nameservers: Vec<String>,
    /// Domains in which short names are looked up, in this order.
    pub searches: Vec<String>,
    /// Options such as `ndots:5`.
    pub options: Vec<String>,
}

impl ResolvConf {
    /// That of this machine; `read` returns the text of a file, or none where it cannot be read.
    pub fn of_machine(read: impl Fn(&str) -> Option<String>) -> Self {
        let own = read("/etc/resolv.conf").map_or_default(|text| Self::parse(&text));
        let resolved = |server: &String| RESOLVED_ADDRESSES.contains(&server.as_str());
        if !own.nameservers.iter().any(resolved) {
            return own;
        }
        read(RESOLVED).map_or(own, |text| Self::parse(&text))
    }

    /// From a file's text. Lines that are not understood are skipped, as by the C library.
    pub fn parse(text: &str) -> Self {
        let mut conf = Self::default();
        for line in text.lines() {
            let line = line.split(['#', ';']).next().unwrap_or_default();
            let mut words = line.split_whitespace().map(str::to_owned);
            match words.next().as_deref() {
                Some("nameserver") => conf.nameservers.extend(words.next()),
                Some("search" | "domain") => conf.searches = words.collect(),
                Some("options") => conf.options.extend(words),
                _ => {}
            }
        }
        conf
    }

    /// That of a pod, by its `dnsPolicy` and `dnsConfig`. `node` is the machine's, `resolver` the address at which the agent
    /// answers its pods, `domain` the cluster's.
    pub fn for_pod(pod: &Pod, node: &Self, resolver: IpAddr, domain: &str) -> Self {
        let host_network = pod.spec.host_network;
        let mut conf = match pod.spec.dns_policy {
            DnsPolicy::None => Self::default(),
            DnsPolicy::ClusterFirst if !host_network => Self::cluster_first(pod, node, resolver, domain),
            DnsPolicy::ClusterFirstWithHostNet => Self::cluster_first(pod, node, resolver, domain),
            DnsPolicy::ClusterFirst | DnsPolicy::Default => node.clone(),
        };
        if !host_network && pod.spec.dns_policy == DnsPolicy::Default {
            conf.nameservers.retain(|server| !is_loopback(server));
            if conf.nameservers.is_empty() {
                // The resolver queries the machine's name servers on the pod's behalf.
                conf.nameservers.push(resolver.to_string());
            }
        }
        if let Some(config) = pod.spec.dns_config.as_deref() {
            conf.add(config);
        }
        conf.cut();
        conf
    }

    fn cluster_first(pod: &Pod, node: &Self, resolver: IpAddr, domain: &str) -> Self {
        let namespace = &pod.metadata.namespace;
        let mut searches = vec![
            format!("{namespace}.svc.{domain}"),
            format!("svc.{domain}"),
            domain.to_owned(),
        ];
        add_new(&mut searches, &node.searches);
        Self {
            nameservers: vec![resolver.to_string()],
            searches,
            options: vec![NDOTS.to_owned()],
        }
    }

    /// Applies `dnsConfig`; its options replace those of the same name.
    fn add(&mut self, config: &PodDnsConfig) {
        add_new(&mut self.nameservers, &config.nameservers);
        add_new(&mut self.searches, &config.searches);
        for option in &config.options {
            self.options
                .retain(|own| own.split(':').next() != Some(&option.name));
            self.options.push(match &option.value {
                Some(value) => format!("{}:{value}", option.name),
                None => option.name.clone(),
            });
        }
    }

    fn cut(&mut self) {
        self.nameservers.truncate(NAMESERVERS_MAX);
        self.searches.truncate(SEARCHES_MAX);
        let mut characters = 0;
        self.searches.retain(|domain| {
            characters += domain.len() + 1;
            characters <= SEARCHES_CHARACTERS_MAX
        });
    }

    /// The name servers as addresses; those that are none are left out.
    pub fn servers(&self) -> Vec<SocketAddr> {
        let addresses = self
            .nameservers
            .iter()
            .filter_map(|server| server.parse::<IpAddr>().ok());
        addresses
            .map(|address| SocketAddr::new(address, DNS_PORT))
            .collect()
    }

    /// The names that the C library tries for one that a program asks for, in this order.
    pub fn candidates(&self, name: &str) -> Vec<String> {
        if let Some(absolute) = name.strip_suffix('.') {
            return vec![absolute.to_owned()];
        }
        let domains = self.searches.iter().map(|domain| domain.trim_matches('.'));
        let completed = domains
            .filter(|domain| !domain.is_empty())
            .map(|domain| format!("{name}.{domain}"));
        let absolute = name.to_owned();
        if name.matches('.').count() >= self.ndots() {
            [absolute].into_iter().chain(completed).collect()
        } else {
            completed.chain([absolute]).collect()
        }
    }

    fn ndots(&self) -> usize {
        let stated = self
            .options
            .iter()
            .rev()
            .find_map(|option| option.strip_prefix("ndots:"));
        stated
            .and_then(|dots| dots.parse().ok())
            .unwrap_or(1)
            .min(NDOTS_MAX)
    }
}

/// The text of the file.
impl fmt::Display for ResolvConf {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for server in &self.nameservers {
            writeln!(f, "nameserver {server}")?;
        }
        for (word, list) in [("search", &self.searches), ("options", &self.options)] {
            if !list.is_empty() {
                writeln!(f, "{word} {}", list.join(" "))?;
            }
        }
        Ok(())
    }
}

fn add_new(all: &mut Vec<String>, more: &[String]) {
    for entry in more {
        if !all.contains(entry) {
            all.push(entry.clone());
        }
    }
}

fn is_loopback(server: &str) -> bool {
    server
        .parse::<IpAddr>()
        .is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use serde_json::{Value, json};

    use super::*;

    /// A node whose own name server is at `nameserver`.
    fn check(nameserver: &str, mut spec: Value, expected: &Expect) {
        spec["containers"] = json!([]);
        let pod = json!({"metadata": {"name": "web", "namespace": "shop"}, "spec": spec});
        let pod: Pod = serde_json::from_value(pod).unwrap();
        let node = ResolvConf::parse(&format!(
            "# by hand\nnameserver {nameserver}\ndomain example.org\nsearch lan example.com\noptions edns0\n"
        ));
        let resolver = IpAddr::from([10, 96, 0, 10]);
        expected.assert_eq(&ResolvConf::for_pod(&pod, &node, resolver, "cluster.local").to_string());
    }

    #[test]
    fn pods_search_the_cluster_first() {
        let cluster = expect![[r#"
            nameserver 10.96.0.10
            search shop.svc.cluster.local svc.cluster.local cluster.local lan example.com
            options ndots:5
        "#]];
        check("192.0.2.1", json!({}), &cluster);
        check(
            "192.0.2.1",
            json!({"hostNetwork": true, "dnsPolicy": "ClusterFirstWithHostNet"}),
            &cluster,
        );
    }

    #[test]
    fn other_pods_use_the_configuration_of_the_node() {
        let node = expect![[r#"
            nameserver 192.0.2.1
            search lan example.com
            options edns0
        "#]];
        check("192.0.2.1", json!({"dnsPolicy": "Default"}), &node);
        check("192.0.2.1", json!({"hostNetwork": true}), &node);
    }

    #[test]
    fn name_servers_on_the_nodes_loopback_are_queried_through_the_resolver() {
        let through_resolver = expect![[r#"
            nameserver 10.96.0.10
            search lan example.com
            options edns0
        "#]];
        check("127.0.0.1", json!({"dnsPolicy": "Default"}), &through_resolver);
    }

    #[test]
    fn a_pod_adds_to_its_policy() {
        let config = json!({
            "nameservers": ["192.0.2.7"], "searches": ["lan", "example.net"],
            "options": [{"name": "ndots", "value": "2"}, {"name": "edns0"}],
        });
        check(
            "192.0.2.1",
            json!({"dnsConfig": config}),
            &expect![[r#"
                nameserver 10.96.0.10
                nameserver 192.0.2.7
                search shop.svc.cluster.local svc.cluster.local cluster.local lan example.com example.net
                options ndots:2 edns0
            "#]],
        );
        check(
            "192.0.2.1",
            json!({"dnsPolicy": "None", "dnsConfig": config}),
            &expect![[r#"
                nameserver 192.0.2.7
                search lan example.net
                options ndots:2 edns0
            "#]],
        );
    }

    #[test]
    fn no_more_is_stated_than_is_read() {
        let long = |number: usize| format!("{number:0>100}");
        let config = json!({
            "nameservers": (1..9).map(|last| format!("192.0.2.{last}")).collect::<Vec<_>>(),
            "searches": (0..30).map(long).collect::<Vec<_>>(),
        });
        let pod = json!({"spec": {"containers": [], "dnsPolicy": "None", "dnsConfig": config}});
        let pod: Pod = serde_json::from_value(pod).unwrap();
        let conf = ResolvConf::for_pod(&pod, &ResolvConf::default(), IpAddr::from([10, 96, 0, 10]), "x");
        assert_eq!((conf.nameservers.len(), conf.searches.len()), (3, 20));
    }

    #[test]
    fn the_name_servers_behind_systemd_resolved_are_used() {
        let files = |path: &str| match path {
            "/etc/resolv.conf" => Some("nameserver 127.0.0.53\noptions edns0 trust-ad\n".to_owned()),
            RESOLVED => Some("nameserver 192.0.2.1\nnameserver 2001:db8::1\n".to_owned()),
            _ => None,
        };
        let servers: Vec<_> = ResolvConf::of_machine(files)
            .servers()
            .iter()
            .map(ToString::to_string)
            .collect();
        assert_eq!(servers, ["192.0.2.1:53", "[2001:db8::1]:53"]);
        assert_eq!(ResolvConf::of_machine(|_| None), ResolvConf::default());
    }

    #[test]
    fn short_names_are_completed_first() {
        let conf = ResolvConf::parse("search a.example b.example.\noptions ndots:2");
        assert_eq!(conf.candidates("web"), ["web.a.example", "web.b.example", "web"]);
        assert_eq!(
            conf.candidates("w.x.y"),
            ["w.x.y", "w.x.y.a.example", "w.x.y.b.example"]
        );
        assert_eq!(conf.candidates("web."), ["web"]);
    }
}
