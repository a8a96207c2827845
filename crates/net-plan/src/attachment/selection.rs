//! The annotation by which a pod asks for networks: `NAMESPACE/NAME@INTERFACE` with commas between, or a list in JSON.

use std::net::IpAddr;

use serde_json::{Value, json};
use skep_api::{ObjectKey, ObjectMeta, names};

use super::{
    address::{Address, HardwareAddress},
    fields::{Field, document},
};

/// Pod annotation: the networks that the pod asks for.
pub const NETWORKS: &str = "k8s.v1.cni.cncf.io/networks";
const INTERFACES_MAX: usize = 8;
const ADDRESSES_MAX: usize = 8;

/// A pod's request for one interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    /// The NetworkAttachmentDefinition.
    pub network: ObjectKey,
    /// The name in the pod.
    pub interface: String,
    /// Fixed addresses, each with its prefix length if that is stated.
    pub addresses: Vec<(IpAddr, Option<u8>)>,
    /// A fixed MAC address.
    pub mac: Option<HardwareAddress>,
    /// Set if the interface takes the pod's default route: through these routers, or else the network's.
    pub default_route: Option<Vec<IpAddr>>,
    /// Names the fields that have no effect.
    pub warnings: Vec<String>,
}

impl Selection {
    /// True if a pod or a template asks for a network.
    pub fn is_in(meta: &ObjectMeta) -> bool {
        meta.annotations
            .get(NETWORKS)
            .is_some_and(|text| !matches!(text.trim(), "" | "[]"))
    }

    /// The requests of a pod or a template of this namespace.
    ///
    /// # Errors
    /// Names the invalid entry.
    pub fn all(meta: &ObjectMeta, namespace: &str) -> Result<Vec<Self>, String> {
        let text = meta.annotations.get(NETWORKS).map_or("", |text| text.trim());
        let list = match text {
            "" => return Ok(Vec::new()),
            _ if text.contains(['[', '{', '"']) => document(text)?,
            _ => text.split(',').take(INTERFACES_MAX + 1).map(long_form).collect(),
        };
        let entries = Field::root(&list)
            .items()
            .ok()
            .filter(|entries| entries.len() <= INTERFACES_MAX);
        let mut all: Vec<Self> = Vec::new();
        for entry in entries.ok_or_else(|| format!("write a list of at most {INTERFACES_MAX} networks"))? {
            let new = Self::of(&entry, namespace, all.len() + 1)?;
            if matches!(new.interface.as_str(), "eth0" | "lo")
                || all.iter().any(|other| other.interface == new.interface)
            {
                return Err(entry.get("interface").fault(format!(
                    "the pod has {} already: choose another name",
                    new.interface
                )));
            }
            if new.default_route.is_some() && all.iter().any(|other| other.default_route.is_some()) {
                return Err(entry.get("default-route").fault("only one network can have it"));
            }
            all.push(new);
        }
        Ok(all)
    }

    fn of(entry: &Field<'_>, namespace: &str, number: usize) -> Result<Self, String> {
        let namespace = if entry.get("namespace").is_set() {
            name(&entry.get("namespace"))?
        } else {
            namespace
        };
        let interface = Some(entry.get("interface").interface()?).filter(|name| !name.is_empty());
        let addresses = entry.get("ips").items()?;
        if addresses.len() > ADDRESSES_MAX {
            return Err(entry
                .get("ips")
                .fault(format!("write at most {ADDRESSES_MAX} addresses")));
        }
        let routers = entry.get("default-route");
        Ok(Self {
            network: ObjectKey::new(namespace, name(&entry.get("name"))?),
            interface: interface.unwrap_or_else(|| format!("net{number}")),
            addresses: addresses.iter().map(address).collect::<Result<_, _>>()?,
            mac: entry.get("mac").optional()?,
            default_route: routers.is_set().then(|| routers.list()).transpose()?,
            warnings: entry.unknown("name namespace interface ips mac default-route"),
        })
    }
}

fn long_form(entry: &str) -> Value {
    let (network, interface) = entry.split_once('@').unwrap_or((entry, ""));
    let (namespace, name) = network.split_once('/').unwrap_or(("", network));
    json!({"namespace": namespace.trim(), "name": name.trim(), "interface": interface.trim()})
}

fn name<'a>(field: &Field<'a>) -> Result<&'a str, String> {
    let name = field.text()?;
    names::dns_subdomain(name).map_or(Ok(name), |problem| Err(field.fault(problem)))
}

fn address(field: &Field<'_>) -> Result<(IpAddr, Option<u8>), String> {
    match field.text()?.parse() {
        Ok(ip) => Ok((ip, None)),
        Err(_) => field
            .required()
            .map(|address: Address| (address.ip, Some(address.prefix))),
    }
}
