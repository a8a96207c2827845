//! The privilege of a NetworkAttachmentDefinition: its pods are on a network of the nodes.

use std::collections::BTreeSet;

use skep_api::Object;
use skep_net_plan::attachment::Network;

use super::Privilege;
use crate::grants::{ALL, Setting};

/// Each change of the configuration needs the privilege again.
pub(super) fn privilege(definition: &Object) -> Privilege {
    let config = Network::config(definition);
    let grant = Network::parse(&config).map_or_else(|_| ALL.to_owned(), |network| network.link.grant());
    let why = "its pods would be on a network of the nodes, where no policy applies".to_owned();
    Privilege::new(Setting::Interfaces, &grant, "spec.config", why).used_for(BTreeSet::from([config]))
}
