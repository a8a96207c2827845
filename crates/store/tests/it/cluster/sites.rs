//! Small sites: slow disks and links, a witness, and new addresses for all servers.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skep_store::{Member, StoreConfig};
use skep_test_net::{Impairments, Net, Servers, member};
use tokio::time::Instant;

use super::{has, until, write};

/// Crashes the leader; returns the time until another server has taken a write.
async fn fail_over(servers: &mut Servers) -> Duration {
    let leader = servers.leader().await;
    let follower = servers.follower().await;
    servers.crash(leader);
    let store = servers.store(follower);
    let start = Instant::now();
    until("a write succeeds", async || {
        write(&store, "after", 10).await.is_ok()
    })
    .await;
    start.elapsed()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_replaced_although_each_flush_takes_400_ms() {
    let slow = |config| StoreConfig {
        disk_delay: Some(Arc::new(|| Duration::from_millis(400))),
        ..config
    };
    let mut servers = Servers::configured(3, Net::new(21), slow).await;
    let took = fail_over(&mut servers).await;
    assert!(took < Duration::from_secs(20), "{took:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_reads_writes_and_elects_over_links_of_600_ms() {
    let mut servers = Servers::start(3, Net::new(22)).await;
    servers.net.impair(Impairments {
        delay_micros: 290_000..310_000,
        ..Impairments::default()
    });
    let store = servers.store(servers.follower().await);
    until("a write succeeds", async || write(&store, "a", 10).await.is_ok()).await;
    until("a read succeeds", async || {
        store.read().await.is_ok_and(|state| has(&state, "a"))
    })
    .await;
    drop(store);
    fail_over(&mut servers).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_witness_with_the_only_complete_log_passes_it_on_with_the_lead() {
    let third_is_witness = |config: StoreConfig| StoreConfig {
        is_witness: config.member.id == 3,
        ..config
    };
    let mut servers = Servers::configured(3, Net::new(23), third_is_witness).await;
    servers.store(1).transfer_leader(Some(1)).await.unwrap();
    servers.net.hold_back(2);
    write(&servers.store(1), "a", 10).await.unwrap();
    servers.crash(1);
    servers.net.heal();
    until("the other machine leads", async || {
        *servers.store(2).leadership().borrow()
    })
    .await;
    assert!(has(&servers.store(2).read().await.unwrap(), "a"));
}

#[tokio::test(flavor = "multi_thread")]
async fn servers_that_have_all_moved_meet_again_through_one_known_address() {
    let mut servers = Servers::start(3, Net::new(24)).await;
    // The second gets the old address of the third.
    let addresses = ["new-1:7443", "server-3:7443", "new-3:7443"];
    let moved = Vec::from_iter(
        (1..)
            .zip(addresses)
            .map(|(id, address)| Member::new(id, format!("server-{id}"), address)),
    );
    (1..=3).for_each(|id| servers.crash(id));
    for member in &moved {
        let config = StoreConfig::new(servers.dir(member.id)).member(member.clone());
        servers.run_with(config).await;
    }
    let hints = BTreeSet::from(["nobody:7443".to_owned(), "new-1:7443".to_owned()]);
    until("the log has the new addresses", async || {
        for store in servers.stores() {
            store.meet_at(hints.clone()).await;
        }
        servers
            .stores()
            .iter()
            .all(|store| *store.peers().borrow() == moved)
    })
    .await;
    write(&servers.store(3), "a", 10).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_that_has_moved_returns_to_a_leader_that_joined_meanwhile() {
    let mut servers = Servers::start(3, Net::new(25)).await;
    servers.store(1).transfer_leader(Some(1)).await.unwrap();
    servers.crash(2);
    servers.join(member(4)).await;
    servers.store(1).transfer_leader(Some(4)).await.unwrap();
    write(&servers.store(4), "a", 10).await.unwrap();
    let moved = Member::new(2, "server-2", "new-2:7443");
    let config = StoreConfig::new(servers.dir(2)).member(moved);
    servers.run_with(config).await;
    until("it has caught up", async || has(&servers.store(2).state(), "a")).await;
}
