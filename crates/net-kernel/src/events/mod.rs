//! Netlink events: changes made by other programs, and logged packets.

mod links;
mod log;
mod rules;
mod socket;

use std::sync::Arc;

use nix::sys::socket::SockProtocol::{NetlinkNetFilter, NetlinkRoute};
use tokio::sync::mpsc::{self, Sender, error::TrySendError};

use crate::{Error, Notice, error::OperationContext, netlink::KernelMessage, node::Node, shared::Shared};
use links::LinkEvents;
use rules::RuleEvents;
use socket::Events;

/// The capacity of the channel. If it is full, logged packets are dropped.
const WAITING: usize = 256;

/// Reads events until the receiver is dropped.
pub(crate) fn watch(shared: &Arc<Shared>, node: &Arc<Node>) -> Result<mpsc::Receiver<Notice>, Error> {
    let (sender, receiver) = mpsc::channel(WAITING);
    let doing = "listen to changes of the network";
    let events = Events::listen(NetlinkRoute, &links::GROUPS).doing(doing)?;
    let mut watcher = LinkEvents::new(shared.clone(), node.clone());
    tokio::spawn(read(events, sender.clone(), move |event| watcher.notices(event)));

    let events = Events::listen(NetlinkNetFilter, &rules::GROUPS).doing(doing)?;
    let mut watcher = RuleEvents::new(shared.clone(), &node.tag.name)?;
    tokio::spawn(read(events, sender.clone(), move |event| watcher.notices(event)));

    match Events::logged(node.tag.log_group()) {
        Ok(events) => drop(tokio::spawn(read(events, sender, |event| {
            log::notice(event).into_iter().collect()
        }))),
        Err(error) => tracing::warn!("refused connections are not logged: this kernel has no NFLOG: {error}"),
    }
    Ok(receiver)
}

/// Translates events into notices. `None` stands for lost events.
async fn read(
    mut events: Events,
    sender: Sender<Notice>,
    mut notices: impl FnMut(Option<&KernelMessage<'_>>) -> Vec<Notice> + Send,
) {
    loop {
        let mut found = Vec::new();
        let read = events.next(|event| found.extend(notices(event)));
        let read = tokio::select! {
            () = sender.closed() => return,
            read = read => read,
        };
        if let Err(error) = read {
            tracing::error!("cannot watch network changes any longer: {error}");
            return;
        }
        for notice in found {
            if matches!(notice, Notice::Logged { .. }) {
                if let Err(TrySendError::Closed(_)) = sender.try_send(notice) {
                    return;
                }
            } else if sender.send(notice).await.is_err() {
                return;
            }
        }
    }
}
