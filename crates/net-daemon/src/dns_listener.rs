//! The sockets at which the DNS server answers one client at one address.

use std::{
    error::Error,
    net::IpAddr,
    os::fd::{AsFd, OwnedFd},
};

use skep_net_dns::{BindTarget, Client, Resolver, Serving, Sockets};
use skep_net_kernel::Namespace;
use skep_net_plan::{IpFamily, names::side_port};

use crate::sockets::{self, Group};

pub(crate) struct Listener {
    pub(crate) serving: Serving,
    /// The owner of the rules that lead port 53 to the sockets; `None` if these have that port.
    pub(crate) rules: Option<Group>,
    _sockets: Group,
}

/// The socket registry and the bind target of one DNS client's listener.
pub(crate) struct Place<'a> {
    pub(crate) sockets: &'a sockets::Sockets,
    pub(crate) target: BindTarget<'a>,
    /// The pod's namespace, if it is the target.
    pub(crate) inside: Option<&'a Namespace>,
}

impl Place<'_> {
    /// Takes over a predecessor's sockets, or opens new ones. Blocks.
    pub(crate) fn listen(
        &self,
        resolver: &Resolver,
        address: IpAddr,
        client: Client,
        group: String,
    ) -> Result<Listener, Box<dyn Error>> {
        let resolver = resolver.at(address);
        // The names differ, so that an earlier version, which knows no rules, opens sockets of its own.
        let side_group = format!("{group} side");
        let rules_group = format!("{group} rules");
        let beside = |namespace| -> Result<_, Box<dyn Error>> {
            let sockets = self.open(&resolver.on_port(side_port::PORT), &side_group)?;
            Ok((sockets, self.rules(namespace, address, &rules_group)?))
        };
        let inside = self.inside.filter(|_| !self.sockets.is_inherited(&group));
        let beside = inside.map(beside).transpose().unwrap_or_else(|error| {
            tracing::debug!(%error, pod = client.pod, "the resolver takes port 53 of the pod");
            None
        });
        let (sockets, group, rules) = match beside {
            Some((sockets, rules)) => (
                sockets,
                side_group,
                Some(self.sockets.keep(rules_group, &[rules.as_fd()])?),
            ),
            None => (self.open(&resolver, &group)?, group, None),
        };
        Ok(Listener {
            _sockets: self
                .sockets
                .keep(group, &[sockets.udp.as_fd(), sockets.tcp.as_fd()])?,
            serving: resolver.serve_at(client, sockets)?,
            rules,
        })
    }

    fn open(&self, resolver: &Resolver, group: &str) -> Result<Sockets, skep_net_dns::Error> {
        match self.sockets.take(group) {
            Some([udp, tcp]) => Ok(Sockets {
                udp: udp.into(),
                tcp: tcp.into(),
            }),
            None => resolver.open(self.target),
        }
    }

    fn rules(
        &self,
        namespace: &Namespace,
        address: IpAddr,
        group: &str,
    ) -> Result<OwnedFd, skep_net_kernel::Error> {
        if let Some([owner]) = self.sockets.take(group) {
            return Ok(owner);
        }
        let table = format!("skep-dns-{address}").replace(':', ".");
        namespace.own_rules(IpFamily::of(address), &table, &side_port::rules(address))
    }
}
