//! The life of one second interface: creates or adopts it, renews its lease, and starts over after a failure.

use std::{
    convert::Infallible,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use skep_net_kernel::{SecondInterface, SecondLink};
use skep_net_plan::{
    Cidr,
    attachment::{Addressing, Attachment, HardwareAddress, InterfaceStatus},
};
use skep_sys::{Backoff, with_causes};
use tokio::time::{Instant, sleep};

use super::{
    conflicts,
    dhcp::{Client, Lease},
    error::Error,
};
use crate::{
    Subject,
    node::{Node, blocking},
};

/// The interval at which an unplugged master and an expired lease are noticed.
const INSPECT_EVERY: Duration = Duration::from_secs(5);
const RETRY: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(10));
const RENEWAL_RETRY: Backoff = Backoff::new(INSPECT_EVERY, Duration::from_secs(60));

/// The state of an interface, or its failure in words.
pub(super) type Outcome = Result<InterfaceStatus, String>;

pub(super) struct Interface<'a> {
    pub(super) node: &'a Node,
    /// The pod's uid.
    pub(super) uid: &'a str,
    pub(super) device: &'a Arc<SecondInterface>,
    pub(super) publish: &'a (dyn Fn(Outcome) + Sync),
}

/// The next renewal of a lease.
struct Renewal {
    address: Ipv4Addr,
    at: Instant,
    backoff: Backoff,
}

impl Interface<'_> {
    /// Never returns.
    pub(super) async fn run(&self) {
        let mut backoff = RETRY;
        loop {
            let Err(error) = self.maintain(&mut backoff).await;
            (self.publish)(Err(self.describe(&with_causes(&error))));
            sleep(backoff.next_delay()).await;
        }
    }

    async fn maintain(&self, backoff: &mut Backoff) -> Result<Infallible, Error> {
        let mac = HardwareAddress(self.kernel(SecondInterface::create).await?);
        let mut link = self.kernel(SecondInterface::inspect).await?;
        self.keep_pod_network(link.clone()).await?;
        let mut renewal = self.set_up(&link).await?;
        backoff.reset();
        loop {
            let before = std::mem::replace(&mut link, self.kernel(SecondInterface::inspect).await?);
            if link.pod_network != before.pod_network {
                self.keep_pod_network(link.clone()).await?;
            }
            let leased = renewal.as_ref().map(|renewal| IpAddr::from(renewal.address));
            if let Some(address) = leased.filter(|address| !link.addresses.contains(address)) {
                return Err(Error::Expired(address));
            }
            let Attachment {
                network,
                interface,
                addressing,
                ..
            } = &self.device.attachment;
            let ips = addressing
                .addresses
                .iter()
                .map(|address| address.ip)
                .chain(leased)
                .collect();
            (self.publish)(Ok(InterfaceStatus {
                name: network.clone(),
                interface: interface.clone(),
                ips,
                mac,
            }));
            if let Some(renewal) = renewal.as_mut().filter(|renewal| renewal.at <= Instant::now()) {
                self.renew(renewal).await?;
            }
            sleep(INSPECT_EVERY).await;
        }
    }

    /// The addresses that a predecessor has set stay. The end of its lease is unknown, so that is renewed at once.
    async fn set_up(&self, link: &SecondLink) -> Result<Option<Renewal>, Error> {
        let attachment = &self.device.attachment;
        if !attachment.is_dhcp {
            if !link.is_configured {
                self.claim(&attachment.addressing, u32::MAX).await?;
            }
            return Ok(None);
        }
        if let (Some(IpAddr::V4(address)), true) = (link.addresses.first(), link.is_configured) {
            return Ok(Some(Renewal::after(*address, Duration::ZERO)));
        }
        let client = self.client().await?;
        let lease = client.acquire().await?;
        let claimed = self.claim(&self.addressing(&lease), lease.seconds).await;
        // A device with the same MAC address is the pod's predecessor, whose lease this is too.
        if matches!(claimed, Err(Error::InUse(_, owner)) if owner != attachment.mac)
            || matches!(claimed, Err(Error::OfNode(_)))
        {
            client.decline(&lease).await?;
        }
        claimed.map(|()| Some(Renewal::after(lease.address, lease.renew_after)))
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
        match self.client().await?.renew(renewal.address).await {
            Ok(lease) => {
                *renewal = Renewal::after(lease.address, lease.renew_after);
                self.configure(self.addressing(&lease), lease.seconds).await
            }
            Err(Error::Refused(address)) => {
                self.kernel(move |device| device.release(address)).await?;
                Err(Error::Refused(address))
            }
            Err(error) => {
                self.emit_event(true, "LeaseNotRenewed", &with_causes(&error));
                renewal.at = Instant::now() + renewal.backoff.next_delay();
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

impl Renewal {
    fn after(address: Ipv4Addr, delay: Duration) -> Self {
        Self {
            address,
            at: Instant::now() + delay,
            backoff: RENEWAL_RETRY,
        }
    }
}
