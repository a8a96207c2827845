//! The ConfigMap `kube-system/kube-dns`: the name servers and hosts for names outside the cluster.
//!
//! `stubDomains` and `upstreamNameservers` are those of kube-dns. `hosts` has the lines of `/etc/hosts`, as CoreDNS' plug-in.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use skep_api::{ConfigMap, FieldError, ObjectKey, ObjectMeta, Reason, names};

const NAMESPACE: &str = "kube-system";
const NAME: &str = "kube-dns";
const CLUSTER_DOMAIN: &str = "cluster.local";
const DNS_PORT: u16 = 53;
/// Every node keeps the map in memory.
const VALUE_BYTES_MAX: usize = 256 << 10;
const SERVERS_MAX: usize = 8;
const DOMAINS_MAX: usize = 256;

/// The settings of all nodes' resolvers. Names are in lower case, without a final dot.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DnsConfig {
    /// The name servers of domains, and of all names below them.
    pub stub_domains: BTreeMap<String, Vec<SocketAddr>>,
    /// The name servers for other names; empty for those of each machine.
    pub upstreams: Vec<SocketAddr>,
    /// The names that no name server is asked for.
    pub hosts: BTreeMap<String, Vec<IpAddr>>,
    /// The first name of each address in `hosts`.
    pub names: BTreeMap<IpAddr, String>,
}

impl DnsConfig {
    /// The first format whose agents read the map.
    pub const SINCE: u32 = 22;
    /// The keys that have an effect.
    pub const KEYS: [&str; 3] = ["stubDomains", "upstreamNameservers", "hosts"];

    /// The key of the ConfigMap.
    pub fn key() -> ObjectKey {
        ObjectKey::new(NAMESPACE, NAME)
    }

    /// True for the metadata of that ConfigMap.
    pub fn is_named(meta: &ObjectMeta) -> bool {
        meta.name == NAME && meta.namespace == NAMESPACE
    }

    /// Reads the ConfigMap.
    ///
    /// # Errors
    /// The first invalid entry.
    pub fn of(map: &ConfigMap) -> Result<Self, FieldError> {
        let mut config = Self::default();
        let readers = [Self::read_stub_domains, Self::read_upstreams, Self::read_hosts];
        for (key, read) in Self::KEYS.into_iter().zip(readers) {
            let text = map
                .data
                .get(key)
                .map_or("", |text| text.trim_start_matches('\u{feff}').trim_end());
            let outcome = match text.len() {
                0 => Ok(()),
                1..=VALUE_BYTES_MAX => read(&mut config, text),
                _ => Err(format!(
                    "is longer than {VALUE_BYTES_MAX} bytes: put the names on a name server"
                )),
            };
            outcome.map_err(|problem| FieldError::new(format!("data[{key}]"), Reason::Invalid, problem))?;
        }
        Ok(config)
    }

    /// The key and the name servers that apply to a name; `None` if those of the machine do.
    pub fn servers_for(&self, name: &str) -> Option<(&'static str, &[SocketAddr])> {
        let mut domains = std::iter::successors(Some(name), |name| Some(name.split_once('.')?.1));
        match domains.find_map(|domain| self.stub_domains.get(domain)) {
            Some(servers) => Some(("stubDomains", servers.as_slice())),
            None => {
                (!self.upstreams.is_empty()).then_some(("upstreamNameservers", self.upstreams.as_slice()))
            }
        }
    }

    fn read_stub_domains(&mut self, text: &str) -> Result<(), String> {
        let domains: BTreeMap<String, Vec<String>> = serde_json::from_str(text)
            .map_err(|error| format!(r#"{error}: write JSON such as {{"plant.example": ["192.0.2.53"]}}"#))?;
        if domains.len() > DOMAINS_MAX {
            return Err(format!("write at most {DOMAINS_MAX} domains"));
        }
        for (domain, addresses) in domains {
            let domain = outside_name(&domain)?;
            if addresses.is_empty() {
                return Err(format!(
                    "{domain} has no name server: add one, or remove the domain"
                ));
            }
            self.stub_domains.insert(domain, servers(&addresses)?);
        }
        Ok(())
    }

    fn read_upstreams(&mut self, text: &str) -> Result<(), String> {
        let addresses: Vec<String> = serde_json::from_str(text)
            .map_err(|error| format!(r#"{error}: write JSON such as ["192.0.2.53"]"#))?;
        self.upstreams = servers(&addresses)?;
        Ok(())
    }

    fn read_hosts(&mut self, text: &str) -> Result<(), String> {
        for (index, line) in text.lines().enumerate() {
            self.read_host(line)
                .map_err(|problem| format!("line {}: {problem}", index + 1))?;
        }
        for addresses in self.hosts.values_mut() {
            addresses.sort_unstable();
            addresses.dedup();
        }
        Ok(())
    }

    fn read_host(&mut self, line: &str) -> Result<(), String> {
        let mut words = line
            .split('#')
            .next()
            .unwrap_or_default()
            .split_whitespace()
            .peekable();
        let Some(first) = words.next() else { return Ok(()) };
        let address = first.parse::<IpAddr>().ok().filter(|_| words.peek().is_some());
        let address =
            address.ok_or("write an address and its names, such as `192.0.2.7 press.plant.example`")?;
        for word in words {
            let name = outside_name(word)?;
            self.names.entry(address).or_insert_with(|| name.clone());
            self.hosts.entry(name).or_default().push(address);
        }
        Ok(())
    }
}

fn outside_name(text: &str) -> Result<String, String> {
    let name = text.trim_end_matches('.').to_ascii_lowercase();
    let shown = text.escape_debug();
    // Devices and Windows' domains have names with underscores.
    if let Some(problem) = names::dns_subdomain(&name.replace('_', "a")) {
        return Err(format!("`{shown}` {problem}"));
    }
    if name.split('.').any(|label| label.len() > 63) {
        return Err(format!("`{shown}` has a label of more than 63 characters"));
    }
    if name
        .strip_suffix(CLUSTER_DOMAIN)
        .is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
    {
        return Err(format!(
            "`{shown}` is a name of the cluster: create a Service for it"
        ));
    }
    Ok(name)
}

fn servers(addresses: &[String]) -> Result<Vec<SocketAddr>, String> {
    if addresses.len() > SERVERS_MAX {
        return Err(format!("write at most {SERVERS_MAX} name servers in a list"));
    }
    let server = |text: &String| {
        let address = text
            .parse()
            .map(|ip| SocketAddr::new(ip, DNS_PORT))
            .or_else(|_| text.parse());
        address
            .ok()
            .filter(|address| address.port() != 0 && !address.ip().is_unspecified())
            .ok_or_else(|| {
                format!(
                    "`{}` is not the IP address of a name server, such as 192.0.2.53 or 192.0.2.53:5353",
                    text.escape_debug()
                )
            })
    };
    addresses.iter().map(server).collect()
}
