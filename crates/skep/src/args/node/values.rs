//! The types and parsers of the values of a node's flags.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    str::FromStr,
    time::Duration,
};

use clap::ValueEnum;
use skep_agent::{Amount, Signal, parse_grace_periods, parse_thresholds};
use skep_api::{Quantity, duration, names, node_label};
use skep_observe_metrics::report::{INTERVAL_MAX, INTERVAL_MIN};

/// Eviction thresholds.
#[derive(Clone, Debug)]
pub(super) struct Thresholds(pub(super) BTreeMap<Signal, Amount>);

impl FromStr for Thresholds {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_thresholds(text).map(Self)
    }
}

/// Grace periods of soft thresholds.
#[derive(Clone, Debug)]
pub(super) struct Periods(pub(super) BTreeMap<Signal, Duration>);

impl FromStr for Periods {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        parse_grace_periods(text).map(Self)
    }
}

/// Who connects pods.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum Connector {
    /// skep, with Services, policies and names of the cluster
    #[default]
    Skep,
    /// The container engine, on a bridge
    Engine,
}

/// The policy for exclusive CPUs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub(super) enum CpuPolicy {
    /// All containers share all CPUs
    #[default]
    None,
    /// Containers with whole CPUs in Guaranteed pods get exclusive ones
    Static,
}

/// CPU numbers, such as `0-1,4`.
#[derive(Clone, Debug)]
pub(super) struct CpuList(pub(super) BTreeSet<u32>);

impl FromStr for CpuList {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        skep_agent::parse_cpu_list(text).map(Self)
    }
}

/// Parses an address that another machine could reach.
pub(super) fn node_ip(text: &str) -> Result<IpAddr, String> {
    let address: IpAddr = text.parse().map_err(|_| "write an IP address of this machine")?;
    let is_of_link = match address {
        IpAddr::V4(address) => address.is_broadcast(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    if address.is_loopback() || address.is_unspecified() || address.is_multicast() || is_of_link {
        return Err("other nodes cannot reach it: write the address of a network interface".to_owned());
    }
    Ok(address)
}

pub(super) fn directory_or_none(text: &str) -> Result<String, String> {
    if text == "none" || text.starts_with('/') {
        return Ok(text.to_owned());
    }
    Err("write an absolute path, or none".to_owned())
}

/// Parses the name of a network interface, which need not exist yet.
pub(super) fn interface(text: &str) -> Result<String, String> {
    if !(1..=15).contains(&text.len()) || text.contains(['/', ':', ' ']) {
        return Err("write the name of an interface, as `ip link` shows it".to_owned());
    }
    Ok(text.to_owned())
}

/// Parses `KEY=VALUE`.
pub(super) fn label(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("write KEY=VALUE")?;
    match node_label::problem(key, value) {
        Some(problem) => Err(format!("{key} {problem}")),
        None => Ok((key.to_owned(), value.to_owned())),
    }
}

/// Parses a non-empty label value.
pub(super) fn value(text: &str) -> Result<String, String> {
    match names::label_value(text) {
        _ if text.is_empty() => Err("is empty".to_owned()),
        Some(problem) => Err(problem),
        None => Ok(text.to_owned()),
    }
}

/// Parses `cpu=500m`.
pub(super) fn amount(text: &str) -> Result<(String, Quantity), String> {
    const KNOWN: [&str; 3] = ["cpu", "memory", "ephemeral-storage"];
    let (name, amount) = text
        .split_once('=')
        .ok_or("write NAME=AMOUNT, such as memory=1Gi")?;
    if !KNOWN.contains(&name) {
        return Err(format!(
            "`{name}` cannot be kept back: write {}",
            KNOWN.join(", ")
        ));
    }
    let amount: Quantity = amount.parse().map_err(|error| format!("{name}: {error}"))?;
    if amount.is_negative() {
        return Err(format!("{name}: {amount} is below 0"));
    }
    Ok((name.to_owned(), amount))
}

/// Parses a GPU's id, `GPU-…` or an index.
pub(super) fn gpu(text: &str) -> Result<String, String> {
    let fits = |c: char| c.is_ascii_alphanumeric() || c == '-';
    if text.is_empty() || !text.chars().all(fits) {
        return Err("write ids as `nvidia-smi -L` shows them, or indexes".to_owned());
    }
    Ok(text.to_owned())
}

pub(super) fn metrics_interval(text: &str) -> Result<Duration, String> {
    let interval =
        Some(duration::parse(text)?).filter(|interval| (INTERVAL_MIN..=INTERVAL_MAX).contains(interval));
    interval.ok_or_else(|| "must be between 1s and 1m".to_owned())
}
