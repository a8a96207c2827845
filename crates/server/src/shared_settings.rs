//! The settings that all servers of a cluster need alike. Each server has them from its own flags.

use std::collections::{BTreeMap, HashMap};

use skep_controllers::Settings;

use crate::failure::Failure;

/// With other values of these, nodes would route and translate the wrong addresses.
const RANGES: [&str; 2] = ["pod-cidr", "service-cidr"];

/// Values by flag, without its dashes.
#[derive(Clone, Debug)]
pub(crate) struct SharedSettings(pub BTreeMap<String, String>);

impl SharedSettings {
    pub(crate) fn new(settings: &Settings, direct_routes: bool) -> Self {
        let ports = &settings.services.node_ports;
        let eviction = settings.default_toleration.map(|time| time.as_secs().to_string());
        let values = [
            ("pod-cidr", settings.cluster_cidr.to_string()),
            ("service-cidr", settings.services.cluster_ips.to_string()),
            ("node-port-range", format!("{}-{}", ports.start(), ports.end())),
            ("direct-routes", direct_routes.to_string()),
            ("eviction-seconds", eviction.unwrap_or_else(|| "never".to_owned())),
        ];
        Self(values.map(|(flag, value)| (flag.to_owned(), value)).into())
    }

    /// Refuses a new server with other address ranges. An older one states none.
    pub(crate) fn admit(&self, stated: &HashMap<String, String>) -> Result<(), Failure> {
        for flag in RANGES {
            let own = &self.0[flag];
            if let Some(other) = stated.get(flag).filter(|other| *other != own) {
                return Err(Failure::BadRequest(format!(
                    "the new server has --{flag} {other}, but the cluster has {own}: start it with --{flag} {own}"
                )));
            }
        }
        Ok(())
    }
}
