//! A server's part in an upgrade of skep: it passes orders on to agents, follows its own, and plans while it leads.

mod status;

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use skep_api::{ObjectKey, Upgrade};
use skep_proto::UpgradeOrder;
use skep_registry::Source;
use skep_state::State;
use skep_upgrade::{Daemon, Host, Role};
use tokio::{sync::watch, time::sleep};

use crate::core::Core;

/// Debounces changes of the state; also the interval between plans while machines restart.
const PASS_EVERY: Duration = Duration::from_millis(300);

/// The upgrade that orders are derived from.
pub(crate) type Published = watch::Sender<Option<Upgrade>>;

/// True while servers may still return to programs that know only the present format.
pub(crate) fn holds_format(state: &State) -> bool {
    find(state).is_some_and(|upgrade| upgrade.status.phase.is_in_progress())
}

/// Runs until the server ends. The server of `skep up` restarts on the orders of its node.
pub(crate) async fn run(core: Arc<Core>, host: Host) {
    let (orders, own_orders) = watch::channel(UpgradeOrder::default());
    let server = Server(core.clone());
    tokio::select! {
        never = keep(&core, &host, &orders) => match never {},
        never = skep_upgrade::follow(&host, &server, own_orders), if core.home.is_some() => match never {},
        () = core.shutdown.cancelled() => {}
    }
}

async fn keep(core: &Core, host: &Host, orders: &watch::Sender<UpgradeOrder>) -> Infallible {
    // A state that is still catching up may hold orders that were withdrawn.
    while core.read(false).await.is_err() {
        sleep(PASS_EVERY).await;
    }
    let (mut revisions, mut leadership, mut reports) =
        (core.revisions(), core.store.leadership(), host.reports());
    loop {
        let upgrade = find(&core.view()).cloned();
        publish(core, upgrade.as_ref(), orders);
        let is_settled = match &upgrade {
            Some(upgrade) => status::update(core, upgrade, host.report()).await,
            None => true,
        };
        sleep(PASS_EVERY).await;
        if is_settled {
            tokio::select! {
                _ = revisions.changed() => {}
                _ = leadership.changed() => {}
                _ = reports.changed() => {}
            }
        }
    }
}

fn publish(core: &Core, upgrade: Option<&Upgrade>, orders: &watch::Sender<UpgradeOrder>) {
    let upgrade = upgrade.filter(|upgrade| upgrade.status.lineage == core.store.lineage());
    if core.upgrade.borrow().as_ref() == upgrade {
        return;
    }
    core.upgrade.send_replace(upgrade.cloned());
    if let Some(home) = &core.home {
        let order = order_for(upgrade, &Role::Server.id(&home.member().name));
        if *orders.borrow() != order {
            orders.send_replace(order);
        }
    }
}

pub(crate) fn order_for(upgrade: Option<&Upgrade>, id: &str) -> UpgradeOrder {
    upgrade
        .map(|upgrade| skep_upgrade::order(upgrade, id))
        .unwrap_or_default()
}

fn find(state: &State) -> Option<&Upgrade> {
    state.get::<Upgrade>(&ObjectKey::cluster(Upgrade::NAME))
}

struct Server(Arc<Core>);

impl Daemon for Server {
    fn registry(&self) -> impl Source {
        crate::images::cluster(&self.0)
    }

    /// A linearizable read shows that the server reaches a leader and has applied the whole log.
    async fn is_ready(&self) -> bool {
        self.0.read(false).await.is_ok()
    }

    async fn back_up(&self) -> io::Result<()> {
        self.0.store.back_up_before_upgrade().await
    }
}
