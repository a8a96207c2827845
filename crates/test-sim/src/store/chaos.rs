//! Random failures of stores and the network, and their repair.

use std::{collections::BTreeMap, time::Duration};

use skep_store::{MembershipError, Store};
use skep_test_net::{Image, Impairments, member};
use tokio::time::{Instant, sleep, timeout};

use super::Shared;
use crate::{random, trace::note, world::until};

/// Timeout of a membership change, which may wait for a quorum that does not exist.
const CHANGE_LIMIT: Duration = Duration::from_secs(2);

pub(super) struct Chaos {
    servers: Shared,
    /// The most stopped servers, so that clients make progress.
    down_max: usize,
    down: Vec<u64>,
    /// A server that joins and is removed again, with a new number each time.
    extra: Option<u64>,
    next_id: u64,
    /// Reserved numbers whose servers have not joined yet.
    late: Vec<u64>,
    /// A server, and a copy of its disk from before the failures.
    image: Option<(u64, Image)>,
    did: BTreeMap<&'static str, u32>,
}

impl Chaos {
    /// For a cluster of this size.
    pub(super) fn new(servers: Shared, count: u64) -> Self {
        Self {
            servers,
            down_max: usize::try_from(count / 2).unwrap_or(1),
            down: Vec::new(),
            extra: None,
            next_id: count + 1,
            late: Vec::new(),
            image: None,
            did: BTreeMap::new(),
        }
    }

    /// Causes random failures.
    pub(super) async fn inject_faults(&mut self, duration: Duration) {
        let end = Instant::now() + duration;
        while Instant::now() < end {
            let operation = match random::range(0..100) {
                0..15 => self.crash().await,
                15..20 => self.stop().await,
                20..40 => self.restart().await,
                40..55 => self.cut().await,
                55..70 => self.heal().await,
                70..85 => self.impair().await,
                85..90 => self.transfer().await,
                90..92 => self.renumber().await,
                _ => self.change_members().await,
            };
            note!("chaos: {operation}");
            *self.did.entry(operation).or_default() += 1;
            sleep(Duration::from_millis(random::range(20..400))).await;
        }
    }

    /// Repairs everything: all members run and reach each other.
    pub(super) async fn heal_all(&mut self) {
        let servers = self.servers.read().await;
        servers.net.heal();
        servers.net.impair(Impairments {
            delay_micros: 100..300,
            ..Impairments::default()
        });
        drop(servers);
        while self.restart().await == "restart" {}
        self.servers.read().await.reunite().await;
    }

    /// Copies the disk of a server, in some runs.
    pub(super) async fn take_image(&mut self) {
        let mut servers = self.servers.write().await;
        // Its log has to name the others: the first server's could be from before they joined.
        servers.settle().await;
        if let Some(id) = random::choose(&servers.up()).filter(|_| random::permille(300)) {
            self.image = Some((id, servers.image(id).await));
        }
    }

    /// Puts that copy back, while clients go on writing. No write may get lost if the other servers work until it has caught up.
    pub(super) async fn restore_image(&mut self) {
        let Some((id, image)) = self.image.take() else {
            return;
        };
        self.servers.write().await.crash(id);
        // The manual's condition: the others have a leader and a quorum without this server.
        let others = self.servers.read().await.stores();
        until("the others work without the restored server", async || {
            let other = random::choose(&others).expect("there are at least three servers");
            matches!(timeout(CHANGE_LIMIT, other.read()).await, Ok(Ok(_)))
        })
        .await;
        drop(others);
        let mut servers = self.servers.write().await;
        servers.restore(id, &image);
        servers.run(id).await;
        drop(servers);
        self.servers.read().await.reunite().await;
        self.did.insert("restore", 1);
    }

    /// Statistics of the failures.
    pub(super) fn summary(&self) -> String {
        format!("{:?}", self.did)
    }

    async fn crash(&mut self) -> &'static str {
        if self.down.len() >= self.down_max {
            return "nothing";
        }
        let mut servers = self.servers.write().await;
        let victim = random::choose(&servers.up());
        if let Some(victim) = victim {
            servers.crash(victim);
            self.down.push(victim);
        }
        "crash"
    }

    async fn stop(&mut self) -> &'static str {
        if self.down.len() >= self.down_max {
            return "nothing";
        }
        let mut servers = self.servers.write().await;
        let victim = random::choose(&servers.up());
        if let Some(victim) = victim {
            servers.stop(victim).await;
            self.down.push(victim);
        }
        "stop"
    }

    async fn restart(&mut self) -> &'static str {
        let Some(id) = self.down.pop() else {
            return "nothing";
        };
        self.servers.write().await.run(id).await;
        "restart"
    }

    /// A power cut, after which every server that ran has a new address.
    async fn renumber(&mut self) -> &'static str {
        let mut servers = self.servers.write().await;
        let up = servers.up();
        for id in &up {
            servers.crash(*id);
            servers.renumber(*id);
        }
        for id in up {
            servers.run(id).await;
        }
        drop(servers);
        self.servers.read().await.reunite().await;
        "renumber"
    }

    async fn cut(&mut self) -> &'static str {
        let servers = self.servers.read().await;
        let up = servers.up();
        let Some(one) = random::choose(&up) else {
            return "nothing";
        };
        let others: Vec<u64> = up.into_iter().filter(|id| *id != one).collect();
        // Cut off from all other servers, or from a single one.
        match random::choose(&others) {
            Some(other) if random::permille(500) => servers.net.cut(&[one], &[other]),
            _ => servers.net.cut(&[one], &others),
        }
        "cut"
    }

    async fn heal(&mut self) -> &'static str {
        self.servers.read().await.net.heal();
        "heal"
    }

    async fn impair(&mut self) -> &'static str {
        let slow = random::choose(&[300, 300, 3000, 15_000, 60_000]).unwrap_or(300);
        let impairments = Impairments {
            lost: random::choose(&[0, 0, 20, 150]).unwrap_or(0),
            duplicated: random::choose(&[0, 50, 200]).unwrap_or(0),
            delay_micros: 100..slow,
        };
        self.servers.read().await.net.impair(impairments);
        "impairments"
    }

    async fn transfer(&mut self) -> &'static str {
        if let Some(store) = self.any().await {
            timeout(CHANGE_LIMIT, store.transfer_leader(None)).await.ok();
        }
        "transfer"
    }

    /// Adds a server, or removes the one that was added.
    async fn change_members(&mut self) -> &'static str {
        let Some(store) = self.any().await else {
            return "nothing";
        };
        if let Some(id) = self.extra {
            let removed = timeout(CHANGE_LIMIT, store.remove(id)).await;
            if matches!(removed, Ok(Ok(()) | Err(MembershipError::Unknown { .. }))) {
                self.servers.write().await.crash(id);
                self.down.retain(|down| *down != id);
                self.extra = None;
            }
            return "leave";
        }
        let new = member(self.new_id());
        let mut servers = self.servers.write().await;
        servers.add(&new);
        servers.run(new.id).await;
        drop(servers);
        self.extra = Some(new.id);
        let join = async {
            match store.add_learner(new.clone()).await {
                Ok(()) => store.promote(new.id).await,
                Err(MembershipError::Taken { .. }) => panic!("no server has ever had the number {}", new.id),
                Err(error) => Err(error),
            }
        };
        timeout(CHANGE_LIMIT, join).await.ok().and_then(Result::ok);
        "join"
    }

    /// A number reserved for this server; others may have reserved earlier ones and join later.
    fn new_id(&mut self) -> u64 {
        if random::permille(400)
            && let Some(late) = self.late.pop()
        {
            return late;
        }
        if random::permille(400) {
            self.late.push(self.next_id);
            self.next_id += 1;
        }
        self.next_id += 1;
        self.next_id - 1
    }

    async fn any(&mut self) -> Option<Store> {
        let stores = self.servers.read().await.stores();
        random::choose(&stores)
    }
}
