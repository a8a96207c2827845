//! Judges the cluster every few seconds, and delivers the news. Every server judges, so that any can take over; one speaks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures::future::join_all;
use skep_api::Node;
use skep_observe_evidence::Witness;
use skep_observe_verdict::notify::{
    Channel, Line, Message, Notice, Notified, Receiver, ReceiverError, speaker,
};
use skep_proto::Part;
use skep_state::State;
use skep_sys::Locked;
use tokio::time::{Instant, sleep};

use super::{Judge, Verdict, deliver::deliver, observe::own_name};
use crate::{clock::now, failure::Failure};

/// Between two verdicts. A large cluster gets up to `PAUSE_MAX`, so that judging takes about 1% of a core.
const PAUSE: Duration = Duration::from_secs(5);
const PAUSE_MAX: Duration = Duration::from_secs(20);

/// Without receivers, verdicts only date the findings.
const DATING_EVERY: Duration = Duration::from_mins(1);

const ROUND_WITHIN: Duration = Duration::from_mins(2);

type Receivers = BTreeMap<String, Result<Receiver, ReceiverError>>;

/// The speaker's view of each receiver.
type Lines = BTreeMap<String, (Line, Witness)>;

/// Runs until the server ends.
pub(crate) async fn notify(judge: Arc<Judge>) {
    let both = async { tokio::join!(judge.record.keep_on_disk(), run(&judge)) };
    judge.replica.shutdown.run_until_cancelled(both).await;
}

/// Sends a test from this server.
///
/// # Errors
/// If there is no such receiver, it is set up wrongly, or the test does not arrive.
pub(crate) async fn send_test(judge: &Judge, name: &str) -> Result<(), tonic::Status> {
    // A receiver that was just written counts, and a test also works without a quorum.
    let read = tokio::time::timeout(PAUSE, judge.replica.read(false)).await;
    let state = read
        .ok()
        .and_then(Result::<_, Failure>::ok)
        .unwrap_or_else(|| judge.replica.state());
    let Some(receiver) = receivers(&state).remove(name) else {
        let message = format!("there is no receiver {name:?}: `skep status notify` lists them");
        return Err(tonic::Status::not_found(message));
    };
    let receiver = receiver.map_err(|error| tonic::Status::invalid_argument(error.to_string()))?;
    let notice = Notice {
        test: true,
        ..Notice::new(&receiver.site)
    };
    let sent = deliver(&judge.streams, &receiver, Message::of(&receiver, &notice, now())).await;
    sent.map_err(|why| tonic::Status::failed_precondition(format!("the test has not arrived: {why}")))
}

async fn run(judge: &Judge) {
    if judge.usage.membership.is_witness {
        return std::future::pending().await;
    }
    let rounds = judge
        .replica
        .evidence
        .witness(Part::Task, "notifications", ROUND_WITHIN);
    let mut lines = Lines::new();
    let mut judged = Instant::now();
    let mut pause = PAUSE;
    loop {
        sleep(pause).await;
        rounds.works();
        let receivers = receivers(&judge.replica.view());
        if receivers.is_empty() && lines.is_empty() && judged.elapsed() < DATING_EVERY {
            continue;
        }
        judged = Instant::now();
        let verdict = judge.verdict().await;
        let waited = verdict
            .store
            .read_millis
            .map(|millis| Duration::from_secs_f64(millis / 1000.0));
        let worked = waited.map_or(Duration::ZERO, |waited| judged.elapsed().saturating_sub(waited));
        pause = (worked * 100).clamp(PAUSE, PAUSE_MAX);
        if speaks(judge) {
            tell(judge, &verdict, &receivers, &mut lines).await;
        } else {
            lines.clear();
        }
    }
}

/// Those that name no site get the name of the oldest node.
fn receivers(state: &State) -> Receivers {
    let oldest = state
        .list::<Node>(None)
        .min_by_key(|node| node.metadata.creation_timestamp);
    Receiver::all(state, oldest.map_or("skep", |node| &node.metadata.name))
}

/// Takes over what the other servers have told the receivers; true if it is this server's turn.
fn speaks(judge: &Judge) -> bool {
    let others = judge.usage.sightings.notifiers();
    for notified in others
        .values()
        .filter_map(|json| serde_json::from_slice::<Notified>(json).ok())
    {
        judge.record.advance(notified);
    }
    let own = own_name(&judge.replica);
    let candidates = BTreeSet::from_iter(others.keys().chain([&own]).map(String::as_str));
    let leader = judge.replica.store.leader().map(|leader| leader.name);
    speaker(&candidates, leader.as_deref()) == Some(&own)
}

async fn tell(judge: &Judge, verdict: &Verdict, receivers: &Receivers, lines: &mut Lines) {
    let uptime = judge.started.elapsed();
    let is_heartbeat = |name: &&str| {
        receivers[*name]
            .as_ref()
            .is_ok_and(|one| one.channel == Channel::Heartbeat)
    };
    let (heartbeats, listeners): (Vec<_>, Vec<_>) =
        receivers.keys().map(String::as_str).partition(is_heartbeat);
    let listeners = BTreeSet::from_iter(listeners);
    let mut notified = judge.record.get();
    notified.follow(
        &verdict.findings,
        &judge.history.locked(),
        &listeners,
        uptime,
        verdict.now,
    );
    lines.retain(|name, _| receivers.contains_key(name));
    for name in receivers.keys() {
        let witness = || {
            judge
                .replica
                .evidence
                .witness(Part::Receiver, name, Duration::MAX)
        };
        lines
            .entry(name.clone())
            .or_insert_with(|| (Line::default(), witness()));
    }
    let attempts = receivers
        .iter()
        .zip(lines.values_mut())
        .map(|((name, receiver), (line, witness))| {
            let (notified, heartbeats) = (&notified, &heartbeats);
            async move {
                let receiver = receiver.as_ref().inspect_err(|error| witness.fails(error)).ok()?;
                let notice = notified.notice(name, &receiver.site);
                let mut arrived = None;
                if line.is_due(receiver.channel, &notice, &verdict.findings, heartbeats, uptime) {
                    let sent = deliver(
                        &judge.streams,
                        receiver,
                        Message::of(receiver, &notice, verdict.now),
                    )
                    .await;
                    arrived = sent.is_ok().then_some((name, notice));
                    line.attempted(sent, uptime);
                }
                line.failure()
                    .map_or_else(|| witness.works(), |why| witness.fails(why));
                arrived
            }
        });
    let attempts = Vec::from_iter(attempts);
    for (name, notice) in join_all(attempts).await.into_iter().flatten() {
        if listeners.contains(name.as_str()) {
            notified.delivered(name, &notice);
        }
    }
    judge.record.advance(notified);
}
