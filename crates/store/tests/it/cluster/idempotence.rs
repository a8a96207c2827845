//! Retransmitted proposals are applied once.

use std::time::Duration;

use futures::future::join_all;
use skep_api::Kind;
use skep_state::{ANSWERS_MAX, Change, DeleteOptions};
use skep_store::{ProposeError, Store};
use skep_test_kit::config_map;
use skep_test_net::{Net, Servers};
use tokio::time::sleep;

use super::{entry, has, key, until};

/// Longer than the time after which a server retransmits a proposal.
const PAST_RETRANSMISSION: Duration = Duration::from_secs(6);

async fn delete(store: &Store, name: &str) {
    let state = store.read().await.unwrap();
    let object = state.object(Kind::ConfigMap, &key(name)).unwrap();
    let deleted = store.propose(entry("", [Change::delete(object, DeleteOptions::default())]));
    deleted.await.unwrap()[0].as_ref().unwrap();
}

/// Writes more requests than a store remembers with full outcomes.
async fn much_else(store: &Store) {
    let written = (0..=ANSWERS_MAX).map(|number| store.propose(entry(&format!("else-{number}"), [])));
    for outcomes in join_all(written).await {
        outcomes.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_through_a_server_that_lags_behind_is_carried_out_once_whatever_is_written_meanwhile() {
    let servers = Servers::start(3, Net::new(11)).await;
    let leader = servers.store(servers.leader().await);
    let lagging = servers.follower().await;
    servers.net.hold_back(lagging);
    let store = servers.store(lagging);
    let written = tokio::spawn(async move {
        let create = Change::create(config_map("once"));
        store.propose(entry("", [create])).await
    });
    until("the leader has it", async || has(&leader.state(), "once")).await;
    delete(&leader, "once").await;
    much_else(&leader).await;
    // The proposal has been retransmitted by now, as no answer arrived.
    sleep(PAST_RETRANSMISSION).await;
    assert!(!has(&leader.state(), "once"), "it was carried out twice");
    servers.net.heal();
    match written.await.unwrap() {
        Ok(outcomes) => assert!(outcomes[0].is_ok(), "{outcomes:?}"),
        // On a busy machine the ten seconds may be over.
        Err(error) => assert_eq!(error, ProposeError::Uncertain),
    }
    servers.settle().await;
    assert!(!has(&servers.store(lagging).state(), "once"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_that_is_sent_again_through_another_server_is_carried_out_once() {
    let servers = Servers::start(3, Net::new(12)).await;
    let leader = servers.store(servers.leader().await);
    let lagging = servers.follower().await;
    servers.net.hold_back(lagging);
    let create = || entry("r", [Change::create(config_map("once"))]);
    let first = leader.propose(create()).await.unwrap();
    delete(&leader, "once").await;
    let store = servers.store(lagging);
    assert!(!has(&store.state(), "once"), "it knows nothing of either");
    let again = tokio::spawn(async move { store.propose(create()).await });
    servers.net.heal();
    assert_eq!(again.await.unwrap().unwrap(), first);
    assert!(!has(&leader.state(), "once"));
}
