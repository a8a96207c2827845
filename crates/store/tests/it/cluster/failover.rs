//! Leader changes, by transfer and by failure.

use std::time::Duration;

use skep_test_net::{Net, Servers};
use tokio::time::Instant;

use super::{has, until, write};

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_stops_hands_over_first() {
    let mut servers = Servers::start(3, Net::new(1)).await;
    write(&servers.store(1), "a", 10).await.unwrap();
    for round in 0..3 {
        let leader = servers.leader().await;
        let other = servers.store(servers.follower().await);
        let before = other.term().0;
        servers.stop(leader).await;
        // The third server may have voted, and not yet heard the result.
        let others = (1..=3).filter(|id| *id != leader);
        let found = Vec::from_iter(others.filter_map(|id| Some(servers.store(id).leader()?.id)));
        assert!(
            found.iter().any(|found| *found != leader),
            "another server led before the old leader was gone: {found:?}"
        );
        write(&other, &format!("r{round}"), 10).await.unwrap();
        assert_eq!(other.term().0, before + 1, "and nobody had to look for one");
        servers.run(leader).await;
        servers.settle().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_lead_is_handed_to_whom_it_is_meant_for() {
    let servers = Servers::start(3, Net::new(2)).await;
    let leader = servers.leader().await;
    let transferee = servers.follower().await;
    let requested = servers
        .up()
        .into_iter()
        .find(|id| *id != leader && *id != transferee)
        .unwrap();
    servers
        .store(requested)
        .transfer_leader(Some(transferee))
        .await
        .unwrap();
    assert_eq!(servers.leader().await, transferee);
    assert!(servers.store(requested).transfer_leader(Some(99)).await.is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_dies_is_followed_by_another_and_nothing_is_lost() {
    let mut servers = Servers::start(3, Net::new(3)).await;
    let mut acknowledged = Vec::new();
    let mut waits = Vec::new();
    for round in 0..4 {
        let leader = servers.leader().await;
        let other = servers.store(servers.follower().await);
        for number in 0..20 {
            let name = format!("r{round}-{number}");
            write(&other, &name, 100).await.unwrap();
            acknowledged.push(name);
        }
        servers.crash(leader);
        let died = Instant::now();
        let name = format!("after-{round}");
        write(&other, &name, 100).await.unwrap();
        waits.push(died.elapsed());
        acknowledged.push(name);
        servers.run(leader).await;
    }
    servers.settle().await;
    let state = servers.store(1).read().await.unwrap();
    let lost: Vec<_> = acknowledged.iter().filter(|name| !has(&state, name)).collect();
    assert!(lost.is_empty(), "{lost:?}");
    // The aim is a median below one second, but the test's machine may be busy.
    eprintln!("from the death of a leader to the next write: {waits:?}");
    let slowest = waits.into_iter().max();
    assert!(
        slowest < Some(Duration::from_secs(8)),
        "a write waited {slowest:?}"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_is_cut_off_acknowledges_nothing_and_answers_no_read() {
    let servers = Servers::start(3, Net::new(4)).await;
    let old = servers.leader().await;
    let others: Vec<u64> = servers.up().into_iter().filter(|id| *id != old).collect();
    servers.net.cut(&[old], &others);
    let cut_off = servers.store(old);
    let other = servers.store(others[0]);
    let lonely = tokio::spawn({
        let store = cut_off.clone();
        async move { (write(&store, "lonely", 10).await, store.read().await.is_ok()) }
    });
    write(&other, "majority", 10).await.unwrap();
    let (written, read) = lonely.await.unwrap();
    assert!(written.is_err() && !read, "{written:?}");
    servers.net.heal();
    until("the old leader follows", async || {
        has(&cut_off.state(), "majority")
    })
    .await;
    servers.settle().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_was_cut_off_does_not_disturb_the_leader_when_it_is_back() {
    let servers = Servers::start(3, Net::new(5)).await;
    let leader = servers.leader().await;
    let follower = servers.follower().await;
    let (term, _) = servers.store(leader).term();
    let others: Vec<u64> = servers.up().into_iter().filter(|id| *id != follower).collect();
    servers.net.cut(&[follower], &others);
    let cut_off = servers.store(follower);
    until("it misses its leader", async || cut_off.read().await.is_err()).await;
    servers.net.heal();
    write(&servers.store(leader), "a", 10).await.unwrap();
    until("it follows again", async || has(&cut_off.state(), "a")).await;
    assert_eq!(servers.store(leader).term(), (term, true));
}
