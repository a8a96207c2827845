//! Flags that all servers of a cluster need alike: its network, and its patience with lost nodes.

use std::{ops::RangeInclusive, time::Duration};

use clap::Args;
use serde::{Deserialize, Serialize};
use skep_proto::OpenResponse;
use skep_server::ServerConfig;

const POD_CIDR: &str = "10.244.0.0/16";
const SERVICE_CIDR: &str = "10.96.0.0/12";

/// Flatten it into the arguments of what runs a server.
#[derive(Args, Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct NetworkArgs {
    /// Address range of the pods, a /24 for each node [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR", value_parser = without_ipv6)]
    pub(crate) pod_cidr: Option<String>,
    /// Virtual addresses for Services; they may not change later [default: 10.96.0.0/12]
    #[arg(long, value_name = "CIDR", value_parser = without_ipv6)]
    pub(crate) service_cidr: Option<String>,
    /// The ports of every node that Services may get [default: 30000-32767]
    #[arg(long, value_name = "FIRST-LAST", value_parser = ports)]
    node_port_range: Option<RangeInclusive<u16>>,
    /// Send packets between nodes as they are, without VXLAN: all nodes must be on one link; =false returns to VXLAN
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOL", hide_possible_values = true)]
    #[serde(skip_serializing_if = "Option::is_none")]
    direct_routes: Option<bool>,
    /// How long pods without a toleration of their own stay on a lost node, or never to keep them there [default: 30]
    #[arg(long, value_name = "SECONDS", value_parser = eviction)]
    eviction_seconds: Option<Eviction>,
}

/// When pods are evicted from a lost node.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Eviction {
    After(u64),
    Never,
}

impl NetworkArgs {
    /// Applies the flags to a server's configuration.
    pub(crate) fn apply(&self, config: &mut ServerConfig) {
        if let Some(block) = &self.pod_cidr {
            config.pod_cidr.clone_from(block);
        }
        config.network.service_cidr.clone_from(&self.service_cidr);
        if let Some(ports) = &self.node_port_range {
            config.network.node_ports = ports.clone();
        }
        config.network.direct_routes = self.direct_routes.unwrap_or_default();
        match self.eviction_seconds {
            Some(Eviction::After(seconds)) => config.eviction = Some(Duration::from_secs(seconds)),
            Some(Eviction::Never) => config.eviction = None,
            None => {}
        }
    }

    /// With the other's values for the flags that are not given.
    pub(crate) fn or(&self, other: &Self) -> Self {
        let this = self.clone();
        let other = other.clone();
        Self {
            pod_cidr: this.pod_cidr.or(other.pod_cidr),
            service_cidr: this.service_cidr.or(other.service_cidr),
            node_port_range: this.node_port_range.or(other.node_port_range),
            direct_routes: this.direct_routes.or(other.direct_routes),
            eviction_seconds: this.eviction_seconds.or(other.eviction_seconds),
        }
    }

    /// The flags for a cluster's settings, as far as they differ from the defaults.
    pub(crate) fn flags_for(settings: &OpenResponse) -> Vec<String> {
        let eviction = settings
            .eviction_seconds
            .map_or("never".to_owned(), |seconds| seconds.to_string());
        let flag =
            |name: &str, value: &str, default: &str| (value != default).then(|| format!("--{name}={value}"));
        let flags = [
            flag("pod-cidr", &settings.pod_cidr, POD_CIDR),
            flag("service-cidr", &settings.service_cidr, SERVICE_CIDR),
            flag("node-port-range", &settings.node_ports, "30000-32767"),
            settings.direct_routes.then(|| "--direct-routes".to_owned()),
            flag("eviction-seconds", &eviction, "30"),
        ];
        flags.into_iter().flatten().collect()
    }
}

/// The server checks the rest.
fn without_ipv6(text: &str) -> Result<String, &'static str> {
    if text.contains(':') {
        return Err(
            "write a block of IPv4, or leave the flag out; then run `skep ipv6 on PREFIX` for both families, or `skep ipv6 only PREFIX`",
        );
    }
    Ok(text.to_owned())
}

fn eviction(text: &str) -> Result<Eviction, &'static str> {
    match text.parse() {
        Ok(seconds) => Ok(Eviction::After(seconds)),
        Err(_) if text == "never" => Ok(Eviction::Never),
        Err(_) => Err("write a number of seconds, or never"),
    }
}

fn ports(text: &str) -> Result<RangeInclusive<u16>, String> {
    let range = text.split_once('-').and_then(|(first, last)| {
        let range = first.parse().ok()?..=last.parse().ok()?;
        (*range.start() > 0 && !range.is_empty()).then_some(range)
    });
    range.ok_or_else(|| "write the first and the last port, such as 30000-32767".to_owned())
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use skep_server::NetworkConfig;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        args: NetworkArgs,
    }

    fn parsed(words: &[&str]) -> NetworkConfig {
        let mut config = ServerConfig::new("");
        let line = ["skep"].iter().chain(words);
        Line::parse_from(line).args.apply(&mut config);
        config.network
    }

    #[test]
    fn remembered_direct_routes_hold_until_they_are_switched_off() {
        let remembered: NetworkArgs = serde_json::from_str(r#"{"directRoutes": true}"#).unwrap();
        let after = |line: &[&str]| Line::parse_from(line).args.or(&remembered).direct_routes;
        assert_eq!(after(&["skep"]), Some(true));
        assert_eq!(after(&["skep", "--direct-routes=false"]), Some(false));
        // Earlier releases cannot read `null` here.
        assert_eq!(
            serde_json::json!(NetworkArgs::default()).get("directRoutes"),
            None
        );
    }

    #[test]
    fn pods_of_a_lost_node_leave_after_a_while_or_never() {
        assert_eq!(eviction("5"), Ok(Eviction::After(5)));
        assert_eq!(eviction("never"), Ok(Eviction::Never));
        assert!(eviction("soon").unwrap_err().contains("or never"));
    }

    #[test]
    fn flags_reach_the_server_and_the_rest_keeps_its_defaults() {
        assert_eq!(parsed(&[]), NetworkConfig::default());
        let config = parsed(&[
            "--service-cidr",
            "10.32.0.0/16",
            "--node-port-range=80-90",
            "--direct-routes",
        ]);
        assert_eq!(config.service_cidr.as_deref(), Some("10.32.0.0/16"));
        assert_eq!((config.node_ports, config.direct_routes), (80..=90, true));
        for wrong in ["", "80", "90-80", "0-7", "1-70000"] {
            assert!(ports(wrong).is_err(), "{wrong}");
        }
    }
}
