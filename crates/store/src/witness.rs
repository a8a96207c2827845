//! A witness votes, and leads only until another voter has its log: it may be the only one with the latest entries.

use std::{sync::Weak, time::Duration};

use tokio::time::sleep;

use crate::{Role, peers::Manage, store::Inner};

/// Interval between polls for a voter that has caught up.
const PAUSE: Duration = Duration::from_millis(50);

/// Transfers the leadership whenever this server has it, until the store is dropped.
pub(crate) async fn decline_leadership(inner: Weak<Inner>) {
    let Some(mut view) = inner.upgrade().map(|inner| inner.view.clone()) else {
        return;
    };
    let mut predecessor = None;
    loop {
        let leads = view.wait_for(|view| {
            predecessor = view.leader.filter(|_| !view.leads).or(predecessor);
            view.leads
        });
        if leads.await.is_err() {
            return;
        }
        let Some(inner) = inner.upgrade() else { return };
        let voters = inner.statuses().into_iter();
        let voters = voters.filter(|status| status.role == Role::Voter && !status.leads);
        // The predecessor comes last: it may have handed over because it is about to stop.
        let transferees = voters.filter_map(|status| {
            let id = status.member.id;
            Some((Some(id) == predecessor, status.reached?, id))
        });
        if let Some((_, 0, transferee)) = transferees.min()
            && let Err(error) = inner.manage_here(Manage::Transfer(Some(transferee))).await
        {
            tracing::debug!(%error, "the witness still leads");
        }
        drop(inner);
        sleep(PAUSE).await;
    }
}
