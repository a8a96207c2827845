//! Checks that the kernel supports the kinds of interfaces in use.

use nix::errno::Errno;

use super::{Kind, requests};
use crate::{Error, netlink::Socket};

/// The kernel looks up the kind before it validates the hardware address.
fn is_missing(socket: &mut Socket, kind: &str) -> bool {
    let made = socket.execute(requests::invalid_link(kind));
    made.is_err_and(|error| error.errno == Errno::EOPNOTSUPP)
}

impl Kind {
    /// Fails if the kernel does not support this kind. Creates nothing.
    pub(crate) fn check(self, socket: &mut Socket) -> Result<(), Error> {
        if !is_missing(socket, self.name()) {
            return Ok(());
        }
        let (feature, without) = match self {
            Self::Veth => ("veth interfaces (CONFIG_VETH)", "the network of pods"),
            Self::Vxlan => ("VXLAN (CONFIG_VXLAN)", "reaching pods of other nodes"),
        };
        Err(Error::Missing { feature, without })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::links;

    #[test]
    fn a_kind_that_the_kernel_lacks_is_noticed() {
        let mut socket = links::socket().unwrap();
        assert!(is_missing(&mut socket, "no-such-kind"));
        for kind in [Kind::Veth, Kind::Vxlan] {
            kind.check(&mut socket).unwrap();
        }
    }
}
