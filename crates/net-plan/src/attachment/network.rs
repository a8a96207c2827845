//! The CNI configuration in a NetworkAttachmentDefinition, for the plug-ins `macvlan`, `ipvlan` and `vlan`.

use serde::{Deserialize, Serialize};
use skep_api::Object;

use super::{
    address::HardwareAddress,
    fields::{Field, document},
    ipam::Ipam,
};

/// A network that pods can have an interface on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Network {
    /// The link type and its settings.
    pub link: Link,
    /// The MAC address, if the network is for one pod.
    pub mac: Option<HardwareAddress>,
    /// The source of addresses.
    pub ipam: Ipam,
    /// Names the fields that have no effect.
    pub warnings: Vec<String>,
}

/// A virtual interface on top of one of the node's.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Link {
    /// The kernel's driver.
    pub kind: LinkKind,
    /// The node's interface; empty for that of its default route.
    pub master: String,
    /// `None` for the master's.
    pub mtu: Option<u16>,
}

/// The kernel's driver of an interface.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum LinkKind {
    /// With a MAC address of its own.
    Macvlan(MacvlanMode),
    /// With the master's MAC address, in the mode `l2`.
    Ipvlan,
    /// With the master's MAC address, and this 802.1Q tag.
    Vlan(u16),
}

/// How the macvlan interfaces of one master reach each other. The numbers are the kernel's.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MacvlanMode {
    /// Not at all.
    Private = 1,
    /// Through the switch.
    Vepa = 2,
    /// Directly.
    Bridge = 4,
}

impl Network {
    /// The configuration of a NetworkAttachmentDefinition as text.
    pub fn config(definition: &Object) -> String {
        match definition {
            Object::Custom(definition) => definition.text("spec.config"),
            _ => String::new(),
        }
    }

    /// Reads the configuration of one plug-in, or a list of `plugins`.
    ///
    /// # Errors
    /// Names the field that is invalid or not supported.
    pub fn parse(config: &str) -> Result<Self, String> {
        if config.trim().is_empty() {
            return Err(
                "is empty, and skep reads no files of nodes: put the CNI configuration here".to_owned(),
            );
        }
        let document = document(config)?;
        let root = Field::root(&document);
        let plugins = root.get("plugins").items()?;
        let mut network = Self::of_plugin(plugins.first().unwrap_or(&root))?;
        for plugin in plugins.iter().skip(1) {
            network.chain(plugin)?;
        }
        Ok(network)
    }

    fn of_plugin(plugin: &Field<'_>) -> Result<Self, String> {
        let kind = LinkKind::of(plugin)?;
        let own = if matches!(kind, LinkKind::Vlan(_)) {
            "vlanId"
        } else {
            "mode"
        };
        let mut warnings = plugin.unknown(&format!(
            "cniVersion name type capabilities master mtu mac ipam {own}"
        ));
        let ipam = Ipam::of(&plugin.get("ipam"), &mut warnings)?;
        let link = Link {
            kind,
            master: plugin.get("master").interface()?,
            mtu: None,
        };
        let mut network = Self {
            link,
            mac: None,
            ipam,
            warnings,
        };
        network.tune(plugin)?;
        Ok(network)
    }

    fn chain(&mut self, plugin: &Field<'_>) -> Result<(), String> {
        // Replies always leave by the interface of their source address, which is the purpose of `sbr`.
        if !matches!(plugin.get("type").text()?, "tuning" | "sbr") {
            return Err(plugin
                .get("type")
                .fault("only tuning and sbr may follow the first plug-in: remove this one"));
        }
        self.warnings
            .extend(plugin.unknown("cniVersion name type capabilities mtu mac"));
        self.tune(plugin)
    }

    fn tune(&mut self, plugin: &Field<'_>) -> Result<(), String> {
        if plugin.get("mtu").is_set() {
            self.link.mtu = Some(plugin.get("mtu").number(576..=u16::MAX)?);
        }
        self.mac = plugin.get("mac").optional()?.or(self.mac);
        if self.mac.is_some() && !self.link.kind.has_own_mac() {
            return Err(plugin
                .get("mac")
                .fault("only macvlan has a MAC address of its own: remove the field"));
        }
        Ok(())
    }
}

impl Link {
    /// The name by which a namespace is granted this link: `eth1`, `eth1.20` for a VLAN, or `default`.
    pub fn grant(&self) -> String {
        let master = if self.master.is_empty() {
            "default"
        } else {
            &self.master
        };
        match self.kind {
            LinkKind::Vlan(id) => format!("{master}.{id}"),
            _ => master.to_owned(),
        }
    }
}

impl LinkKind {
    /// False if the interface has the master's MAC address.
    pub fn has_own_mac(self) -> bool {
        matches!(self, Self::Macvlan(_))
    }

    /// The name of both the plug-in and the kernel's driver.
    pub fn name(self) -> &'static str {
        match self {
            Self::Macvlan(_) => "macvlan",
            Self::Ipvlan => "ipvlan",
            Self::Vlan(_) => "vlan",
        }
    }

    fn of(plugin: &Field<'_>) -> Result<Self, String> {
        let mode = plugin.get("mode");
        match (plugin.get("type").text()?, mode.text()?) {
            ("macvlan", "" | "bridge") => Ok(Self::Macvlan(MacvlanMode::Bridge)),
            ("macvlan", "private") => Ok(Self::Macvlan(MacvlanMode::Private)),
            ("macvlan", "vepa") => Ok(Self::Macvlan(MacvlanMode::Vepa)),
            ("macvlan", _) => Err(mode.fault("write bridge, private or vepa")),
            ("ipvlan", "" | "l2") => Ok(Self::Ipvlan),
            ("ipvlan", _) => {
                Err(mode.fault("write l2: in other modes an address cannot follow its pod to another node"))
            }
            ("vlan", _) => plugin.get("vlanId").number(1..=4094).map(Self::Vlan),
            _ => Err(plugin
                .get("type")
                .fault("write macvlan, ipvlan or vlan: skep runs no other CNI plug-ins")),
        }
    }
}
