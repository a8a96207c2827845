//! The interface of the node that carries second interfaces.

use std::os::fd::{AsFd, BorrowedFd};

use nix::errno::Errno;
use skep_net_plan::attachment::LinkKind;

use crate::{
    Error, Namespace,
    error::OperationContext,
    links::{
        link::Link,
        requests::{NewLink, bring_up},
        routes,
    },
    netlink::{Messages, Socket},
    settings,
};

/// The interface of this name, or for the empty name that of the default route. A missing `NAME.TAG` is created as a VLAN, as by Docker.
pub(super) fn find(on_node: &mut Socket, name: &str) -> Result<Link, Error> {
    if name.is_empty() {
        let index = routes::default_device(on_node).doing("list the routes")?;
        let link = index
            .map(|index| Link::at(on_node, index))
            .transpose()
            .doing("list interfaces")?;
        return link
            .flatten()
            .ok_or_else(|| Error::NoMaster("interface with a default route".to_owned()));
    }
    let link = match Link::find(on_node, name).doing("list interfaces")? {
        None => add_vlan(on_node, name)?,
        found => found,
    };
    link.filter(|link| link.is_up)
        .ok_or_else(|| Error::NoMaster(format!("interface {name}")))
}

pub(super) fn add_child(
    on_node: &mut Socket,
    master: &Link,
    kind: LinkKind,
    new: &NewLink<'_>,
    namespace: BorrowedFd<'_>,
) -> Result<(), Error> {
    let Err(error) = on_node.execute(new.child(kind, master.index, namespace)) else {
        return Ok(());
    };
    let hint = match error.errno {
        Errno::EOPNOTSUPP => {
            return Err(Error::Missing {
                feature: kind.name(),
                without: "this type of network",
            });
        }
        Errno::EEXIST => {
            ", where a tag can have only one (macvlan on the master NAME.TAG serves several pods)"
        }
        Errno::EBUSY => ", which can carry only one of a bridge, a bond, macvlan and ipvlan",
        _ => "",
    };
    Err(error).doing(format_args!(
        "create an interface of the type {} on {}{hint}",
        kind.name(),
        master.name
    ))
}

/// The VLAN stays until the node reboots: other pods may use it.
fn add_vlan(on_node: &mut Socket, name: &str) -> Result<Option<Link>, Error> {
    let parts = name
        .rsplit_once('.')
        .and_then(|(trunk, tag)| Some((trunk, tag.parse::<u16>().ok()?)));
    let Some((trunk, tag @ 1..=4094)) = parts else {
        return Ok(None);
    };
    let trunk = find(on_node, trunk)?;
    let new = NewLink {
        name,
        mac: [0; 6],
        mtu: trunk.mtu,
    };
    add_child(
        on_node,
        &trunk,
        LinkKind::Vlan(tag),
        &new,
        Namespace::current()?.as_fd(),
    )?;
    // The node itself gets no address there.
    settings::set_ipv6(name, "disable_ipv6", "1")?;
    let mut messages = Messages::default();
    if let Some(link) = Link::find(on_node, name).doing("list interfaces")? {
        bring_up(&mut messages, link.index);
    }
    on_node.execute(messages).doing(format_args!("bring {name} up"))?;
    Link::find(on_node, name).doing("list interfaces")
}
