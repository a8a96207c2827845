//! The life of one second interface: creates or adopts it, renews its lease, watches it, and starts over after a failure.

use std::{convert::Infallible, net::IpAddr, sync::Arc, time::Duration};

use skep_net_kernel::{SecondInterface, SecondLink};
use skep_net_plan::{
    Cidr,
    attachment::{Addressing, Attachment, HardwareAddress, InterfaceStatus},
};
use skep_sys::{Backoff, with_causes};
use tokio::time::{Instant, sleep};

use super::{
    conflicts,
    dhcp::{Client, Lease, Renewal},
    error::Error,
    monitor::{Fault, Monitor},
};
use crate::{
    Subject,
    node::{Node, blocking},
};

/// The interval at which an unplugged master, a lost carrier and an expired lease are noticed.
const INSPECT_EVERY: Duration = Duration::from_secs(5);
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));

/// The state of an interface and its [`Fault`], or why it is not set up; both in words.
pub(super) type Outcome = Result<(InterfaceStatus, Option<String>), String>;

pub(super) struct Interface<'a> {
    pub(super) node: &'a Node,
    /// The pod's uid.
    pub(super) uid: &'a str,
    pub(super) device: &'a Arc<SecondInterface>,
    pub(super) publish: &'a (dyn Fn(Outcome) + Sync),
}

impl Interface<'_> {
    /// Never returns.
    pub(super) async fn run(&self) {
        let mut backoff = RETRY;
        let mut last_lease = None;
        loop {
            let Err(error) = self.maintain(&mut backoff, &mut last_lease).await;
            (self.publish)(Err(self.describe(&with_causes(&error))));
            sleep(backoff.next_delay()).await;
        }
    }

    async fn maintain(
        &self,
        backoff: &mut Backoff,
        last_lease: &mut Option<IpAddr>,
    ) -> Result<Infallible, Error> {
        let mac = HardwareAddress(self.kernel(SecondInterface::create).await?);
        let mut link = self.kernel(SecondInterface::inspect).await?;
        self.keep_pod_network(link.clone()).await?;
        let mut renewal = self.set_up(&link).await?;
        backoff.reset();
        let leased = renewal.as_ref().map(|renewal| IpAddr::from(renewal.address));
        if let (Some(old), Some(new)) = (std::mem::replace(last_lease, leased), leased)
            && old != new
        {
            let text = format!("the address has changed from {old} to {new}: reserve one at the DHCP server");
            self.emit_event(true, "AddressChanged", &text);
        }
        let status = self.status(mac, leased);
        let mut monitor = Monitor::open(self.device, status.ips.clone()).await?;
        let mut fault = None;
        loop {
            let before = std::mem::replace(&mut link, self.kernel(SecondInterface::inspect).await?);
            if link.pod_network != before.pod_network {
                self.keep_pod_network(link.clone()).await?;
            }
            if let Some(address) = leased.filter(|address| !link.addresses.contains(address)) {
                return Err(Error::Expired(address));
            }
            self.emit_change(std::mem::replace(&mut fault, monitor.fault()), fault);
            (self.publish)(Ok((
                status.clone(),
                fault.map(|fault| self.describe(&fault.to_string())),
            )));
            if let Some(renewal) = renewal.as_mut().filter(|renewal| renewal.is_due(Instant::now())) {
                self.renew(renewal).await?;
            }
            monitor.watch(link.has_carrier, INSPECT_EVERY).await;
        }
    }

    fn status(&self, mac: HardwareAddress, leased: Option<IpAddr>) -> InterfaceStatus {
        let attachment = &self.device.attachment;
        let fixed = attachment.addressing.addresses.iter().map(|address| address.ip);
        InterfaceStatus {
            name: attachment.network.clone(),
            interface: attachment.interface.clone(),
            ips: fixed.chain(leased).collect(),
            mac,
        }
    }

    fn emit_change(&self, before: Option<Fault>, now: Option<Fault>) {
        match now {
            _ if now == before => {}
            Some(fault @ Fault::NoCarrier) => self.emit_event(true, "CarrierLost", &fault.to_string()),
            Some(fault @ Fault::Conflict(..)) => self.emit_event(true, "AddressConflict", &fault.to_string()),
            None => self.emit_event(false, "InterfaceRecovered", "works again"),
        }
    }

    /// The addresses that a predecessor has set stay.
    async fn set_up(&self, link: &SecondLink) -> Result<Option<Renewal>, Error> {
        let attachment = &self.device.attachment;
        if !attachment.is_dhcp {
            if !link.is_configured {
                self.claim(&attachment.addressing, u32::MAX).await?;
            }
            return Ok(None);
        }
        if let (Some(IpAddr::V4(address)), true) = (link.addresses.first(), link.is_configured) {
            return Ok(Some(Renewal::adopted(*address, Instant::now())));
        }
        let client = self.client().await?;
        let (lease, server) = client.acquire().await?;
        let claimed = self.claim(&self.addressing(&lease), lease.seconds).await;
        // A device with the same MAC address is the pod's predecessor, whose lease this is too. A server that goes by the MAC
        // address alone offers an interface without one of its own the node's lease, which must stay.
        if matches!(claimed, Err(Error::InUse(_, owner)) if owner != attachment.mac)
            || matches!(claimed, Err(Error::OfNode(_))) && attachment.link.kind.has_own_mac()
        {
            client.decline(&lease).await?;
        }
        claimed.map(|()| Some(Renewal::of(&lease, server, Instant::now())))
    }

    async fn claim(&self, addressing: &Addressing, seconds: u32) -> Result<(), Error> {
        let Addressing {
            addresses, gateways, ..
        } = addressing;
        let has_gateway = addresses
            .iter()
            .any(|own| gateways.iter().any(|gateway| own.subnet().contains(*gateway)));
        if self.device.attachment.is_default_route && !has_gateway {
            return Err(Error::NoGateway);
        }
        for address in addresses {
            if let Some(block) = self
                .cluster()
                .into_iter()
                .find(|block| block.contains(address.ip))
            {
                return Err(Error::OfCluster(address.ip, block));
            }
            conflicts::check(self.device, address.ip).await?;
        }
        self.configure(addressing.clone(), seconds).await?;
        for address in addresses {
            conflicts::announce(self.device, address.ip).await?;
        }
        let shown = Vec::from_iter(
            addresses
                .iter()
                .map(|address| format!("{}/{}", address.ip, address.prefix)),
        );
        self.emit_event(
            false,
            "AddedInterface",
            &format!("up, with [{}]", shown.join(" ")),
        );
        Ok(())
    }

    /// Without an answer the address stays, until the kernel removes it at the end of the lease.
    async fn renew(&self, renewal: &mut Renewal) -> Result<(), Error> {
        let asked = Instant::now();
        match self
            .client()
            .await?
            .renew(renewal.address, renewal.server(asked))
            .await
        {
            Ok((lease, server)) => {
                *renewal = Renewal::of(&lease, server, asked);
                self.configure(self.addressing(&lease), lease.seconds).await
            }
            Err(Error::Refused(address)) => {
                self.kernel(move |device| device.release(address)).await?;
                Err(Error::Refused(address))
            }
            Err(error) => {
                self.emit_event(true, "LeaseNotRenewed", &with_causes(&error));
                renewal.failed(asked, Instant::now());
                Ok(())
            }
        }
    }

    fn addressing(&self, lease: &Lease) -> Addressing {
        let mut all = self.device.attachment.addressing.clone();
        all.addresses.extend(&lease.addressing.addresses);
        all.gateways.extend(&lease.addressing.gateways);
        all.routes.splice(..0, lease.addressing.routes.iter().copied());
        all
    }

    async fn client(&self) -> Result<Client, Error> {
        Ok(Client::new(
            self.kernel(SecondInterface::dhcp).await?,
            self.device.attachment.mac.0,
        ))
    }

    async fn configure(&self, addressing: Addressing, seconds: u32) -> Result<(), Error> {
        self.kernel(move |device| device.configure(&addressing, seconds))
            .await
    }

    /// The node's own address is among the destinations of `eth0`: a master does not hear its children.
    async fn keep_pod_network(&self, link: SecondLink) -> Result<(), Error> {
        let own = self.node.state().readiness.address;
        let own = own.map(|address| Cidr {
            address,
            prefix: if address.is_ipv4() { 32 } else { 128 },
        });
        let blocks = Vec::from_iter(self.cluster().into_iter().chain(own));
        self.kernel(move |device| device.keep_pod_network(&link, &blocks))
            .await
    }

    fn cluster(&self) -> [Cidr; 2] {
        let known = self.node.known();
        [known.settings.pods, known.settings.services]
    }

    async fn kernel<T: Send + 'static>(
        &self,
        work: impl FnOnce(&SecondInterface) -> Result<T, skep_net_kernel::Error> + Send + 'static,
    ) -> Result<T, Error> {
        let device = Arc::clone(self.device);
        Ok(blocking(move || work(&device)).await?)
    }

    fn emit_event(&self, is_warning: bool, reason: &str, text: &str) {
        self.node.event(
            Subject::Pod(self.uid.to_owned()),
            is_warning,
            reason,
            self.describe(text),
        );
    }

    fn describe(&self, text: &str) -> String {
        let Attachment {
            interface, network, ..
        } = &self.device.attachment;
        format!("{interface} on network {network}: {text}")
    }
}
