//! Servers whose disks are restored from older images, and servers that answer but take no entries.

use std::time::Duration;

use skep_store::{MemberStatus, MembershipError, Store, StoreConfig};
use skep_test_net::{Net, Servers, member};
use tokio::time::timeout;

use super::{has, until, write};

/// Heartbeats and votes are smaller than this, and the writes of these tests larger.
const SMALL_BYTES: usize = 1000;
const LARGE_BYTES: usize = 20_000;

async fn status(store: &Store, id: u64) -> Option<MemberStatus> {
    let members = store.roll_call().await.ok()?;
    members.into_iter().find(|status| status.member.id == id)
}

/// The leader and the two followers.
async fn roles(servers: &Servers) -> [u64; 3] {
    let leader = servers.leader().await;
    let mut ids = servers.up();
    ids.sort_by_key(|id| *id != leader);
    ids.try_into().unwrap()
}

/// Waits until the servers have sent enough messages for many elections.
async fn after_many_messages(servers: &Servers) {
    let before = servers.net.messages();
    until("the servers have tried often", async || {
        servers.net.messages() > before + 30
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_server_catches_up_from_the_log_or_a_snapshot_and_carries_the_quorum() {
    for snapshot_entries in [10_000, 5] {
        let configure = move |config| StoreConfig {
            snapshot_entries,
            ..config
        };
        let mut servers = Servers::configured(3, Net::new(1), configure).await;
        let [_, restored, other] = roles(&servers).await;
        let image = servers.image(restored).await;
        for number in 0..40 {
            let name = format!("c{number}");
            write(&servers.store(other), &name, 10).await.unwrap();
        }
        servers.settle().await;

        servers.crash(restored);
        servers.restore(restored, &image);
        servers.run(restored).await;
        servers.settle().await;
        servers.crash(other);
        write(&servers.store(restored), "later", 10).await.unwrap();
        assert!(has(&servers.store(restored).read().await.unwrap(), "c39"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_server_that_has_heard_the_leader_elects_nobody_who_lacks_a_write() {
    let mut servers = Servers::start(3, Net::new(2)).await;
    let [_, restored, _] = roles(&servers).await;
    let image = servers.image(restored).await;
    servers.settle().await;
    let [leader, one, other] = roles(&servers).await;
    let absent = if one == restored { other } else { one };
    servers.crash(absent);
    let store = servers.store(leader);
    write(&store, "acknowledged", LARGE_BYTES).await.unwrap();

    servers.crash(restored);
    servers.restore(restored, &image);
    servers.net.limit_size(restored, SMALL_BYTES);
    servers.run(restored).await;
    until("the leader has noticed the loss", async || {
        status(&store, restored).await.and_then(|status| status.reached) > Some(0)
    })
    .await;
    drop(store);
    servers.crash(leader);
    servers.net.heal();
    servers.run(absent).await;
    after_many_messages(&servers).await;

    servers.run(leader).await;
    servers.settle().await;
    assert!(has(&servers.store(absent).state(), "acknowledged"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_from_before_the_others_joined_is_shut_out() {
    let mut servers = Servers::start(1, Net::new(3)).await;
    let image = servers.image(1).await;
    for id in [2, 3] {
        servers.join(member(id)).await;
    }
    servers.stop(1).await;
    let store = servers.store(2);
    write(&store, "before", 10).await.unwrap();

    servers.restore(1, &image);
    servers.run(1).await;
    write(&servers.store(1), "forked", 10).await.unwrap();
    after_many_messages(&servers).await;
    write(&store, "after", 10).await.unwrap();
    until("it does not count as reached", async || {
        status(&store, 1)
            .await
            .is_some_and(|status| status.reached.is_none())
    })
    .await;
    let state = store.read().await.unwrap();
    assert!(has(&state, "before") && !has(&state, "forked"));
    assert!(!has(&servers.store(1).state(), "after"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_answers_but_takes_no_entries_is_stalled_until_it_does() {
    let servers = Servers::start(3, Net::new(4)).await;
    let [leader, stalled, healthy] = roles(&servers).await;
    servers.net.limit_size(stalled, SMALL_BYTES);
    write(&servers.store(leader), "a", LARGE_BYTES).await.unwrap();
    for store in servers.stores() {
        until("each server knows of the stall", async || {
            let status = status(&store, stalled).await;
            status.is_some_and(|status| status.reached.is_some() && status.stalled.is_some())
        })
        .await;
    }
    let store = servers.store(healthy);
    assert_eq!(status(&store, healthy).await.unwrap().stalled, None);
    let refusal = MembershipError::QuorumLoss {
        name: member(healthy).name,
        silent: vec![member(stalled).name],
    };
    assert_eq!(store.remove(healthy).await, Err(refusal));

    servers.net.heal();
    until("the stall has ended", async || {
        let status = status(&store, stalled).await;
        status.is_some_and(|status| (status.reached, status.stalled) == (Some(0), None))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_voter_that_holds_up_all_commits_is_stalled_too() {
    let servers = Servers::start(2, Net::new(6)).await;
    let store = servers.store(servers.leader().await);
    let stalled = servers.follower().await;
    servers.net.limit_size(stalled, SMALL_BYTES);
    let noticed = async {
        until("the stall is noticed", async || {
            let status = status(&store, stalled).await;
            status.is_some_and(|status| status.stalled.is_some())
        })
        .await;
        servers.net.heal();
    };
    drop(tokio::join!(write(&store, "a", LARGE_BYTES), noticed));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_learner_that_takes_no_entries_gets_no_vote() {
    let mut servers = Servers::start(1, Net::new(5)).await;
    let store = servers.store(1);
    servers.add(&member(2));
    servers.run(2).await;
    store.add_learner(member(2)).await.unwrap();
    servers.settle().await;
    servers.net.limit_size(2, SMALL_BYTES);
    write(&store, "a", LARGE_BYTES).await.unwrap();
    assert!(timeout(Duration::from_secs(1), store.promote(2)).await.is_err());
    write(&store, "b", 10).await.unwrap();
}
