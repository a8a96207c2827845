//! The file of `--autoscaling-config`: the programs that a server may run and the addresses that it may ask. Objects refer to
//! them by name only, so the right to write an object gives no say in either.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddrV4},
    path::PathBuf,
    time::Duration,
};

use serde::{
    Deserialize, Deserializer,
    de::{self, DeserializeOwned},
};
use serde_json::Value;
use skep_api::{duration, names, yaml};

/// Providers and metric sources, by name.
#[derive(Clone, Debug, Default)]
pub struct AutoscalingConfig {
    /// For `autoscaling.provider` of node pools.
    pub providers: BTreeMap<String, Provider>,
    /// For `source` in the annotation `skep.io/metrics`.
    pub metric_sources: BTreeMap<String, MetricSource>,
}

/// Where machines come from.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Provider {
    /// A program of the operator.
    Hook(Hook),
    /// A cloud provider service for Kubernetes' cluster autoscaler.
    ExternalGrpc(ExternalGrpc),
    /// Existing machines that are powered off and woken.
    WakeOnLan(WakeOnLan),
}

/// A program that is called with `list`, `create` or `delete`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Hook {
    /// An absolute path, and arguments that precede the action.
    pub command: Vec<String>,
    /// Of each call.
    #[serde(default)]
    pub timeout: Timeout,
}

/// A service that speaks `externalgrpc`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ExternalGrpc {
    /// `host:port`.
    pub address: String,
    /// Plain text if `None`.
    pub tls: Option<MutualTls>,
    /// Ids of node groups by `POOL/ZONE`, or by `POOL` for a pool without zones.
    pub node_groups: BTreeMap<String, String>,
    /// Of each call.
    #[serde(default)]
    pub timeout: Timeout,
}

/// PEM files, read for each connection.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MutualTls {
    /// The CA of the service.
    pub ca_file: PathBuf,
    /// The client certificate.
    pub cert_file: PathBuf,
    /// Its key.
    pub key_file: PathBuf,
}

/// Where magic packets are sent.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct WakeOnLan {
    /// The broadcast address of the machines' network, and a UDP port.
    pub broadcast: SocketAddrV4,
}

/// An address that autoscalers may read metrics from.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct MetricSource {
    /// The base URL of a Prometheus.
    pub prometheus: Option<String>,
    /// Or else a whole URL that answers with a number or JSON.
    pub url: Option<String>,
    /// The namespaces whose autoscalers may use it; `*` for all.
    pub namespaces: Vec<String>,
    /// PEM; the system's CAs if `None`.
    pub ca_file: Option<PathBuf>,
    /// Holds the value of the header `Authorization`; read for each request.
    pub authorization_file: Option<PathBuf>,
}

/// A duration such as `90s`; two minutes by default.
#[derive(Clone, Copy, Debug)]
pub struct Timeout(pub Duration);

#[derive(Default, Deserialize)]
#[serde(
    default,
    rename_all = "camelCase",
    deny_unknown_fields,
    expecting = "a mapping with providers or metricSources"
)]
struct Sections {
    providers: BTreeMap<String, Value>,
    metric_sources: BTreeMap<String, Value>,
}

impl AutoscalingConfig {
    /// Reads YAML or JSON.
    ///
    /// # Errors
    /// The first wrong entry, for people.
    pub fn parse(text: &str) -> Result<Self, String> {
        let sections = match yaml::documents(text)
            .map_err(|error| error.to_string())?
            .as_slice()
        {
            [] => Sections::default(),
            [document] => Sections::deserialize(document).map_err(|error| error.to_string())?,
            _ => return Err("should be one YAML document".to_owned()),
        };
        Ok(Self {
            providers: entries("providers", sections.providers, Provider::check)?,
            metric_sources: entries("metricSources", sections.metric_sources, MetricSource::check)?,
        })
    }

    /// The source of this name, if the namespace may use it.
    pub fn metric_source(&self, name: &str, namespace: &str) -> Option<&MetricSource> {
        self.metric_sources.get(name).filter(|source| {
            source
                .namespaces
                .iter()
                .any(|allowed| allowed == "*" || allowed == namespace)
        })
    }
}

fn entries<T: DeserializeOwned>(
    section: &str,
    values: BTreeMap<String, Value>,
    check: fn(&T) -> Result<(), String>,
) -> Result<BTreeMap<String, T>, String> {
    let entry = |(name, value): (String, Value)| {
        let located = |problem: String| format!("{section}.{name}: {problem}");
        if let Some(problem) = names::dns_subdomain(&name) {
            return Err(located(format!("the name {problem}")));
        }
        let entry = serde_json::from_value(value).map_err(|error| located(error.to_string()))?;
        check(&entry).map_err(located)?;
        Ok((name, entry))
    };
    values.into_iter().map(entry).collect()
}

impl Provider {
    fn check(&self) -> Result<(), String> {
        match self {
            Self::Hook(hook)
                if !hook
                    .command
                    .first()
                    .is_some_and(|program| program.starts_with('/')) =>
            {
                Err("command should begin with an absolute path, such as [/etc/skep/machines.sh]".to_owned())
            }
            Self::ExternalGrpc(service) => service.check(),
            Self::WakeOnLan(WakeOnLan { broadcast })
                if broadcast.port() == 0 || *broadcast.ip() == Ipv4Addr::UNSPECIFIED =>
            {
                Err("broadcast should be like 192.168.1.255:9".to_owned())
            }
            _ => Ok(()),
        }
    }
}

impl ExternalGrpc {
    fn check(&self) -> Result<(), String> {
        if !self
            .address
            .parse::<http::uri::Authority>()
            .is_ok_and(|address| address.port().is_some())
        {
            return Err(format!("address `{}` should be host:port", self.address));
        }
        let ids = || self.node_groups.values();
        match ids().find(|id| ids().filter(|other| other == id).count() > 1) {
            Some(id) => Err(format!(
                "nodeGroups names `{id}` twice; each zone of a pool needs a group of its own"
            )),
            None => Ok(()),
        }
    }
}

impl MetricSource {
    fn check(&self) -> Result<(), String> {
        let url = self
            .prometheus
            .as_ref()
            .xor(self.url.as_ref())
            .ok_or("write either prometheus or url")?;
        match url.parse::<http::Uri>() {
            Ok(url) if url.authority().is_some_and(|host| host.as_str().contains('@')) => {
                Err("the URL holds a password: use authorizationFile".to_owned())
            }
            Ok(url) if matches!(url.scheme_str(), Some("http" | "https")) => Ok(()),
            _ => Err(format!("`{url}` is not an http or https URL")),
        }
    }
}

impl Default for Timeout {
    fn default() -> Self {
        Self(Duration::from_secs(120))
    }
}

impl<'de> Deserialize<'de> for Timeout {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let timeout = value
            .as_str()
            .and_then(|text| duration::parse(text).ok())
            .filter(|timeout| (1..=3600).contains(&timeout.as_secs()));
        timeout
            .map(Self)
            .ok_or_else(|| de::Error::custom(format!("timeout {value} is not a duration from 1s to 1h")))
    }
}
