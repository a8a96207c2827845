//! A server's part in an upgrade of skep: it passes orders on to agents, follows its own, and plans while it leads.

mod status;

use std::{convert::Infallible, io, sync::Arc, time::Duration};

use skep_api::{ObjectKey, Upgrade};
use skep_image_registry::Source;
use skep_proto::UpgradeOrder;
use skep_state::State;
use skep_upgrade::{Daemon, Host, Role};
use tokio::{sync::watch, time::sleep};

use crate::{images::Images, membership::Membership, replica::Replica};

/// Debounces changes of the state; also the interval between plans while machines restart.
const PASS_EVERY: Duration = Duration::from_millis(300);

/// The upgrade that orders are derived from.
pub(crate) type Published = watch::Sender<Option<Upgrade>>;

/// This server's part in upgrades.
pub(crate) struct Upgrader {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub images: Arc<Images>,
    pub published: Published,
}

/// True while servers may still return to programs that know only the present format.
pub(crate) fn holds_format(state: &State) -> bool {
    find(state).is_some_and(|upgrade| upgrade.status.phase.is_in_progress())
}

/// Runs until the server ends. A single server restarts on the orders of its node.
pub(crate) async fn run(upgrader: Arc<Upgrader>, host: Host) {
    let (orders, own_orders) = watch::channel(UpgradeOrder::default());
    let server = Server(upgrader.clone());
    tokio::select! {
        never = keep(&upgrader, &host, &orders) => match never {},
        never = skep_upgrade::follow(&host, &server, own_orders), if upgrader.membership.identity.is_some() => match never {},
        () = upgrader.replica.shutdown.cancelled() => {}
    }
}

async fn keep(upgrader: &Upgrader, host: &Host, orders: &watch::Sender<UpgradeOrder>) -> Infallible {
    // A state that is still catching up may hold orders that were withdrawn.
    while upgrader.replica.read(false).await.is_err() {
        sleep(PASS_EVERY).await;
    }
    let mut revisions = upgrader.replica.revisions();
    let mut leadership = upgrader.replica.store.leadership();
    let mut reports = host.reports();
    loop {
        let upgrade = find(&upgrader.replica.view()).cloned();
        publish(upgrader, upgrade.as_ref(), orders);
        let is_settled = match &upgrade {
            Some(upgrade) => status::update(&upgrader.membership, upgrade, host.report()).await,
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

fn publish(upgrader: &Upgrader, upgrade: Option<&Upgrade>, orders: &watch::Sender<UpgradeOrder>) {
    let upgrade = upgrade.filter(|upgrade| upgrade.status.lineage == upgrader.replica.store.lineage());
    if upgrader.published.borrow().as_ref() == upgrade {
        return;
    }
    upgrader.published.send_replace(upgrade.cloned());
    if let Some(home) = &upgrader.membership.identity {
        let order = order_for(upgrade, &Role::Server.id(&home.member().name));
        if *orders.borrow() != order {
            orders.send_replace(order);
        }
    }
}

pub(crate) fn order_for(upgrade: Option<&Upgrade>, id: &str) -> UpgradeOrder {
    upgrade.map_or_default(|upgrade| skep_upgrade::order(upgrade, id))
}

fn find(state: &State) -> Option<&Upgrade> {
    state.get::<Upgrade>(&ObjectKey::cluster(Upgrade::NAME))
}

struct Server(Arc<Upgrader>);

impl Daemon for Server {
    fn registry(&self) -> impl Source {
        crate::images::cluster(&self.0.images)
    }

    /// A linearizable read shows that the server reaches a leader and has applied the whole log.
    async fn is_ready(&self) -> bool {
        self.0.replica.read(false).await.is_ok()
    }

    async fn back_up(&self) -> io::Result<()> {
        self.0.replica.store.back_up_before_upgrade().await
    }
}
