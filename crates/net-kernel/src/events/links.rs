//! Events about interfaces, addresses, routes and settings.

use std::sync::Arc;

use skep_net_plan::links::Slot;

use crate::{
    Notice,
    links::{Link, Route, addresses},
    netlink::{KernelMessage, find, u32_of},
    node::Node,
    shared::Shared,
};

/// Interfaces; addresses, routes and settings of both families.
pub(super) const GROUPS: [u32; 7] = [1, 5, 9, 7, 11, 24, 25];

const NEW_LINK: u16 = 16;
const LINK_GONE: u16 = 17;
const NEW_ADDRESS: u16 = 20;
const ADDRESS_GONE: u16 = 21;
const ROUTE_GONE: u16 = 25;
const SETTINGS: u16 = 80;

/// Detects changes that require a repair.
pub(super) struct LinkEvents {
    shared: Arc<Shared>,
    node: Arc<Node>,
    uplink_is_down: bool,
    address_is_gone: bool,
}

impl LinkEvents {
    pub(super) fn new(shared: Arc<Shared>, node: Arc<Node>) -> Self {
        Self {
            shared,
            node,
            uplink_is_down: false,
            address_is_gone: false,
        }
    }

    pub(super) fn notices(&mut self, event: Option<&KernelMessage<'_>>) -> Vec<Notice> {
        let notice = match event {
            Some(event) => self.notice(event),
            None => Some(Notice::NodeTouched),
        };
        notice.into_iter().collect()
    }

    fn notice(&mut self, event: &KernelMessage<'_>) -> Option<Notice> {
        let touched = match event.kind {
            LINK_GONE => return self.link_gone(&Link::parse(event.body)?),
            NEW_LINK => self.uplink_has_changed(&Link::parse(event.body)?),
            NEW_ADDRESS | ADDRESS_GONE => self.address_is_back(event)?,
            ROUTE_GONE => {
                let route = Route::parse(event.body)?;
                route.metric == self.node.tag.metric && self.shared.has_peer(route.to)
            }
            SETTINGS => stops_forwarding(event.body)?,
            _ => false,
        };
        touched.then_some(Notice::NodeTouched)
    }

    fn link_gone(&self, link: &Link) -> Option<Notice> {
        let tag = &self.node.tag.name;
        let is_needed = |slot| link.name == self.node.tag.wireguard(slot) && self.shared.has_wireguard(slot);
        if link.name == *tag || Slot::ALL.into_iter().any(is_needed) {
            return Some(Notice::NodeTouched);
        }
        let is_ours = link.alias.strip_prefix(tag)?.starts_with(' ');
        is_ours.then(|| Notice::InterfaceGone(link.name.clone()))
    }

    /// With its last IPv4 address, an interface loses its routes without an event. The renewal of a lease is no return.
    fn address_is_back(&mut self, event: &KernelMessage<'_>) -> Option<bool> {
        let (_, address) = addresses::parse(event.body)?;
        if address != self.shared.node().ok()?.network.address {
            return None;
        }
        let is_gone = event.kind == ADDRESS_GONE;
        Some(std::mem::replace(&mut self.address_is_gone, is_gone) && !is_gone)
    }

    /// True if the uplink has another MTU, or has come up again: it lost its routes when it went down.
    fn uplink_has_changed(&mut self, link: &Link) -> bool {
        let uplink = self.shared.node().ok().and_then(|node| node.uplink);
        let Some(uplink) = uplink.filter(|uplink| uplink.index == link.index) else {
            return false;
        };
        let was_down = std::mem::replace(&mut self.uplink_is_down, !link.is_up);
        (was_down && link.is_up) || link.mtu != uplink.mtu
    }
}

fn stops_forwarding(body: &[u8]) -> Option<bool> {
    const INTERFACE: u16 = 1;
    const ALL: u32 = u32::MAX;
    const FORWARDING: u16 = 2;
    let attributes = body.get(4..)?;
    let interface = find(attributes, INTERFACE).and_then(u32_of)?;
    Some(interface == ALL && find(attributes, FORWARDING).and_then(u32_of)? == 0)
}
