//! The annotations of a Namespace that grant privileges to its objects. Each is a list with commas; `*` stands for all.

use std::ops::RangeInclusive;

use skep_api::{
    AcmeRfc2136, AddressRange, ApplicationSource, FieldError, Namespace, Object, ObjectKey, Reason, Service,
    StringMap, marks, names, stack::LabelReader,
};
use skep_state::State;

/// The entry that grants every value.
pub const ALL: &str = "*";

/// A kind of privilege.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Setting {
    /// Ports of the nodes, and ranges of them.
    Ports,
    /// IP addresses, ranges and blocks.
    Addresses,
    /// Host names; `*.example.com` stands for all below it.
    Hosts,
    /// `true`: any certificate of the cluster's CA, apart from its hosts and addresses.
    Ca,
    /// The URLs of ACME directories.
    AcmeServers,
    /// The name servers of `rfc2136` solvers, as Issuers write them.
    NameServers,
    /// Host names and addresses that the Ingress proxy connects to; `*.example.com` stands for all below it.
    Backends,
    /// The URLs, artifacts and directories that servers pull; one that ends in `/` stands for all below it.
    Sources,
    /// The networks of other stacks on which the namespace's services have names.
    Networks,
    /// The interfaces of nodes on whose networks pods may have an interface.
    Interfaces,
    /// The programs of the nodes that the labels of containers may instruct.
    Labels,
}

/// The grants of a namespace.
#[derive(Clone, Copy, Debug)]
pub struct Grants<'a>(Option<&'a StringMap>);

impl Setting {
    const EACH: [Self; 11] = [
        Self::Ports,
        Self::Addresses,
        Self::Hosts,
        Self::Ca,
        Self::AcmeServers,
        Self::NameServers,
        Self::Backends,
        Self::Sources,
        Self::Networks,
        Self::Interfaces,
        Self::Labels,
    ];

    /// The annotation of a namespace that grants the privilege.
    pub const fn annotation(self) -> &'static str {
        match self {
            Self::Ports => marks::ALLOW_PORTS,
            Self::Addresses => marks::ALLOW_ADDRESSES,
            Self::Hosts => marks::ALLOW_HOSTS,
            Self::Ca => marks::ALLOW_CA,
            Self::AcmeServers => marks::ALLOW_ACME_SERVERS,
            Self::NameServers => marks::ALLOW_NAME_SERVERS,
            Self::Backends => marks::ALLOW_BACKENDS,
            Self::Sources => marks::ALLOW_SOURCES,
            Self::Networks => marks::ALLOW_NETWORKS,
            Self::Interfaces => marks::ALLOW_INTERFACES,
            Self::Labels => marks::ALLOW_LABELS,
        }
    }

    fn covers(self, entry: &str, value: &str) -> bool {
        let is_within = || match self {
            Self::Ports => Some(ports(entry)?.contains(&value.parse().ok()?)),
            Self::Addresses => Some(entry.parse::<AddressRange>().ok()?.contains(value.parse().ok()?)),
            Self::Backends if Service::of_host(entry).is_some_and(|service| service.name != "*") => {
                Some(Service::of_host(entry) == Service::of_host(value))
            }
            Self::Hosts | Self::Backends => Some(entry.starts_with("*.") && value.ends_with(&entry[1..])),
            Self::Sources => Some(ApplicationSource::is_allowed_by(entry, value)),
            Self::Ca
            | Self::AcmeServers
            | Self::NameServers
            | Self::Networks
            | Self::Interfaces
            | Self::Labels => None,
        };
        entry == ALL || entry == value || is_within() == Some(true)
    }

    /// A valid entry, if this one is none.
    fn example(self, entry: &str) -> Option<&'static str> {
        let (is_valid, example) = match self {
            Self::Ports => (ports(entry).is_some(), "25 or 80-90"),
            Self::Addresses => (entry.parse::<AddressRange>().is_ok(), "192.0.2.7 or 192.0.2.0/28"),
            Self::Hosts => (
                names::host_pattern(entry).is_none(),
                "example.com or *.example.com",
            ),
            Self::Backends => (
                names::host_pattern(entry).is_none() || entry.parse::<std::net::Ipv4Addr>().is_ok(),
                "login.auth.svc.cluster.local, *.example.com or 192.0.2.7",
            ),
            Self::Ca => (matches!(entry, "true" | "false"), "true"),
            Self::AcmeServers => (entry.starts_with("https://"), "https://ca.example.com/directory"),
            Self::Sources => (
                entry.contains(['/', ':']) && !entry.ends_with("//"),
                "https://git.example.com/team/",
            ),
            Self::Networks => (names::label_value(entry).is_none(), "proxy or shop_default"),
            Self::Interfaces => (names::label_value(entry).is_none(), "eth1 or eth1.20"),
            Self::Labels => (
                LabelReader::ALL.iter().any(|reader| reader.name == entry),
                "traefik or caddy",
            ),
            Self::NameServers => (is_name_server(entry), "ns1.example.com or 192.0.2.1:53"),
        };
        (!is_valid && entry != ALL).then_some(example)
    }
}

impl<'a> Grants<'a> {
    /// The grants in the annotations of this namespace.
    pub fn of(state: &'a State, namespace: &str) -> Self {
        let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
        Self(namespace.map(|namespace| &namespace.metadata.annotations))
    }

    /// True if an entry of the setting covers the value.
    pub fn allows(self, setting: Setting, value: &str) -> bool {
        self.entries(setting).any(|entry| setting.covers(entry, value))
    }

    /// The entries of a setting, as the annotation has them.
    pub fn entries(self, setting: Setting) -> impl Iterator<Item = &'a str> {
        let list = self
            .0
            .and_then(|annotations| annotations.get(setting.annotation()));
        let entries = list.into_iter().flat_map(|list| list.split(','));
        entries.map(str::trim).filter(|entry| !entry.is_empty())
    }
}

/// Refuses new grants that are invalid. [`crate::marks`] has checked their author.
pub(crate) fn check(live: Option<&Object>, namespace: &Namespace) -> Result<Vec<String>, Vec<FieldError>> {
    let old = Grants(live.map(|live| &live.meta().annotations));
    let new = Grants(Some(&namespace.metadata.annotations));
    let changed = Setting::EACH
        .into_iter()
        .filter(|setting| !new.entries(*setting).eq(old.entries(*setting)));
    let error = |setting: Setting| {
        let field = format!("metadata.annotations[{}]", setting.annotation());
        let (entry, example) = new
            .entries(setting)
            .find_map(|entry| Some((entry, setting.example(entry)?)))?;
        let message =
            format!("`{entry}` is not valid: write entries such as {example}, with commas between them");
        Some(FieldError::new(field, Reason::Invalid, message))
    };
    let errors: Vec<FieldError> = changed.filter_map(error).collect();
    if errors.is_empty() {
        Ok(Vec::new())
    } else {
        Err(errors)
    }
}

fn is_name_server(entry: &str) -> bool {
    let server = AcmeRfc2136 {
        nameserver: entry.to_owned(),
        ..AcmeRfc2136::default()
    };
    server.address().is_some()
}

fn ports(entry: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = entry.split_once('-').unwrap_or((entry, entry));
    Some(first.parse().ok()?..=last.parse().ok()?)
}
