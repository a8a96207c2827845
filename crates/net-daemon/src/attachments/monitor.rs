//! Watches an interface that is set up: for a lost carrier, and for a device that takes its address later (RFC 5227, 2.4).

use std::{future::pending, net::IpAddr, sync::Arc, time::Duration};

use futures::future::select_all;
use skep_net_kernel::{SecondInterface, arp::Arp};
use skep_net_plan::{
    IpFamily,
    attachment::{HardwareAddress, LinkKind},
};
use tokio::time::timeout;

use super::{conflicts, error::Error};
use crate::node::blocking;

/// Inspections in a row without a carrier that make a fault.
const WITHOUT_CARRIER_MAX: u8 = 2;

/// Inspections between two probes for the addresses. A device need not announce an address that it takes.
const PROBE_EVERY: u8 = 5;

/// Unanswered probes, one at each inspection, after which a conflict is over.
const CONFLICT_PROBES: u8 = 3;

/// Why an interface that has its addresses does not work.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum Fault {
    #[error("the node's interface has no carrier: check its cable and the switch")]
    NoCarrier,
    #[error(
        "address {0} is also used by the device {1}: switch that off, or give one of them another address"
    )]
    Conflict(IpAddr, HardwareAddress),
}

/// The sockets for the addresses of one interface, and what they have shown.
pub(super) struct Monitor {
    sockets: Vec<(IpAddr, Arp)>,
    history: History,
}

#[derive(Default)]
struct History {
    without_carrier: u8,
    since_probe: u8,
    /// The last conflict, and the inspections since.
    conflict: Option<(Fault, u8)>,
}

impl Monitor {
    pub(super) async fn open(device: &Arc<SecondInterface>, addresses: Vec<IpAddr>) -> Result<Self, Error> {
        let device = Arc::clone(device);
        let sockets = blocking(move || {
            let open = |address| {
                let family = IpFamily::of(address);
                // The answer to a probe is for no address, so ipvlan leaves it to the node's interface.
                let socket = match device.attachment.link.kind {
                    LinkKind::Ipvlan => device.arp_of_master(family).transpose()?,
                    _ => device.arp(family),
                };
                Some(socket.map(|socket| (address, socket)))
            };
            addresses.into_iter().filter_map(open).collect::<Result<_, _>>()
        });
        Ok(Self {
            sockets: sockets.await?,
            history: History::default(),
        })
    }

    pub(super) fn fault(&self) -> Option<Fault> {
        self.history.fault()
    }

    /// Takes in an inspection, probes if that is due, and listens until the next one.
    pub(super) async fn watch(&mut self, has_carrier: bool, duration: Duration) {
        if self.history.inspected(has_carrier) {
            for (address, socket) in &self.sockets {
                conflicts::ask(socket, *address).await;
            }
        }
        drop(timeout(duration, self.listen()).await);
    }

    /// Never returns.
    async fn listen(&mut self) {
        while !self.sockets.is_empty() {
            let owners = self
                .sockets
                .iter()
                .map(|(address, socket)| Box::pin(conflicts::owner(socket, *address)));
            // An interface that goes down reports one error; the next inspection shows its state.
            let (Ok(owner), index, _) = select_all(owners).await else {
                break;
            };
            let fault = Fault::Conflict(self.sockets[index].0, HardwareAddress(owner));
            self.history.conflict = Some((fault, 0));
        }
        pending::<()>().await;
    }
}

impl History {
    /// True if a probe is due.
    fn inspected(&mut self, has_carrier: bool) -> bool {
        self.without_carrier = if has_carrier {
            0
        } else {
            self.without_carrier.saturating_add(1)
        };
        let aged = self.conflict.map(|(fault, age)| (fault, age + 1));
        self.conflict = aged.filter(|(_, age)| *age <= CONFLICT_PROBES);
        self.since_probe = (self.since_probe + 1) % PROBE_EVERY;
        has_carrier && (self.since_probe == 0 || self.conflict.is_some())
    }

    fn fault(&self) -> Option<Fault> {
        if self.without_carrier >= WITHOUT_CARRIER_MAX {
            return Some(Fault::NoCarrier);
        }
        self.conflict.map(|(fault, _)| fault)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// An inspection for each letter: `-` without a carrier, `d` while a device answers probes. Prints the faults.
    fn faults(inspections: &str) -> String {
        let conflict = Fault::Conflict([192, 0, 2, 9].into(), HardwareAddress([2; 6]));
        let mut history = History::default();
        let play = |letter| {
            if history.inspected(letter != '-') && letter == 'd' {
                history.conflict = Some((conflict, 0));
            }
            match history.fault() {
                None => '.',
                Some(Fault::NoCarrier) => 'n',
                Some(Fault::Conflict(..)) => 'c',
            }
        };
        inspections.chars().map(play).collect()
    }

    #[test]
    fn a_carrier_is_lost_after_two_inspections() {
        assert_eq!(faults("+-+---+"), "....nn.");
    }

    #[test]
    fn a_conflict_lasts_until_three_probes_are_unanswered() {
        assert_eq!(faults("+ddddd+d+++++"), "....ccccccc..");
    }
}
