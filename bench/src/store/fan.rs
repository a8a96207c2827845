//! Measures the delay of a change for many watchers of one object.

use std::time::{Duration, Instant};

use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{
    cluster::Cluster,
    load::{Spread, clients},
};

const WATCHERS: usize = 1000;
const WRITES: u32 = 30;
const PAUSE: Duration = Duration::from_millis(50);
const LIMIT: Duration = Duration::from_secs(20);

/// Sorted delays in milliseconds, from sending a write until each watcher receives the event.
pub(crate) async fn delays(cluster: &Cluster) -> Vec<f64> {
    let key = 0;
    let (arrival_sender, mut arrival_receiver) = mpsc::unbounded_channel();
    let mut watchers = JoinSet::new();
    let mut opening = JoinSet::new();
    for client in clients(cluster, WATCHERS, Spread::All) {
        opening.spawn(async move { client.watch(key).await.expect("a watch") });
    }
    while let Some(events) = opening.join_next().await {
        let mut events = events.expect("a watch");
        let arrival_sender = arrival_sender.clone();
        watchers.spawn(async move {
            while events.next().await.is_ok() && arrival_sender.send(Instant::now()).is_ok() {}
        });
    }
    let writer = cluster.client(0);
    writer.get(key).await.expect("the server answers");
    let mut delays = Vec::new();
    for version in 0..WRITES {
        sleep(PAUSE).await;
        let sent = Instant::now();
        writer.put(key, u32::MAX - version).await.expect("a write");
        for _ in 0..WATCHERS {
            let at = timeout(LIMIT, arrival_receiver.recv())
                .await
                .expect("every watcher hears of every write");
            let at = at.expect("the channel is open");
            delays.push(at.saturating_duration_since(sent).as_secs_f64() * 1000.0);
        }
    }
    delays.sort_by(f64::total_cmp);
    delays
}
