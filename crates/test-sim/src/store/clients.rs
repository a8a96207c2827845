//! Clients with random reads and writes, each to a random server.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use skep_api::ConfigMap;
use skep_state::{Change, Verb};
use skep_store::{ProposeError, Store};
use skep_test_kit::config_map;
use skep_test_net::Running;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

use super::{
    Shared,
    history::{Call, CallOutcome, History, Operation},
};
use crate::{
    mutant::Mutant,
    random,
    trace::note,
    world::{entry, key},
};

pub(super) const REGISTERS: usize = 3;
const CLIENTS: u64 = 6;

/// Timeout of a request, which may still take effect later.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The most retries of a request with an unknown result.
const RETRIES_MAX: usize = 2;

pub(super) struct Clients {
    tasks: JoinSet<Vec<Call>>,
    done: Arc<AtomicUsize>,
}

struct Client {
    number: u64,
    servers: Shared,
    /// Each value is written only once, by one client.
    values: Arc<AtomicU64>,
    /// The successful calls of all clients.
    done: Arc<AtomicUsize>,
    calls: Vec<Call>,
}

impl Clients {
    pub(super) fn start(servers: &Shared, stop: &Arc<AtomicBool>) -> Self {
        let values = Arc::new(AtomicU64::new(1));
        let done = Arc::new(AtomicUsize::new(0));
        let mut tasks = JoinSet::new();
        for number in 0..CLIENTS {
            let client = Client {
                number,
                servers: servers.clone(),
                values: values.clone(),
                done: done.clone(),
                calls: Vec::new(),
            };
            tasks.spawn(client.run(stop.clone()));
        }
        Self { tasks, done }
    }

    /// The number of successful calls so far.
    pub(super) fn done(&self) -> usize {
        self.done.load(Relaxed)
    }

    /// Waits for the requests in progress.
    pub(super) async fn finish(self) -> History {
        let calls = self.tasks.join_all().await.into_iter().flatten().collect();
        History { calls }
    }
}

impl Client {
    async fn run(mut self, stop: Arc<AtomicBool>) -> Vec<Call> {
        while !stop.load(Relaxed) {
            let running = self.servers.read().await.running();
            if let Some(server) = random::choose(&running) {
                drop(running);
                let call = self.call(server).await;
                let is_done = call
                    .as_ref()
                    .is_some_and(|call| call.outcome == CallOutcome::Done);
                self.done.fetch_add(is_done.into(), Relaxed);
                self.calls.extend(call);
            }
            sleep(Duration::from_millis(random::range(1..25))).await;
        }
        self.calls
    }

    /// `None` for a failed read, which proves nothing.
    async fn call(&mut self, Running { store, alive }: Running) -> Option<Call> {
        let register = random::range(0..REGISTERS);
        let began = Instant::now();
        let (operation, outcome) = match random::range(0..10) {
            0..4 => self.get(&store, register).await?,
            4..7 => self.set(&store, register).await,
            _ => self.create(&store).await,
        };
        // The answer of a crashed server does not reach the client.
        let outcome = if alive.is() { outcome } else { CallOutcome::Unknown };
        note!(
            "client {} at {}: {operation:?} {outcome:?}",
            self.number,
            store.server_id()
        );
        (outcome == CallOutcome::Done || !matches!(operation, Operation::Get { .. })).then(|| Call {
            operation,
            began,
            ended: Instant::now(),
            outcome,
        })
    }

    async fn get(&mut self, store: &Store, register: usize) -> Option<(Operation, CallOutcome)> {
        let state = if Mutant::StaleReads.is_selected() {
            store.state()
        } else {
            timeout(TIMEOUT, store.read()).await.ok()?.ok()?
        };
        let map: &ConfigMap = state.get(&key(&format!("r{register}")))?;
        let value = map.data.get("v")?.parse().ok()?;
        Some((Operation::Get { register, value }, CallOutcome::Done))
    }

    async fn set(&mut self, store: &Store, register: usize) -> (Operation, CallOutcome) {
        let value = self.values.fetch_add(1, Relaxed);
        let object = config_map(&format!("r{register}")).data("v", &value.to_string());
        let change = Change::new(Verb::Update(Box::new(object.object())));
        let outcome = self
            .propose_with_retries(store, &format!("set-{value}"), change)
            .await;
        (Operation::Set { register, value }, outcome)
    }

    async fn create(&mut self, store: &Store) -> (Operation, CallOutcome) {
        let name = format!("w{}-{}", self.number, self.calls.len());
        let change = Change::create(config_map(&name));
        // Half of the clients leave idempotent retries to the store.
        let request_id = if self.number.is_multiple_of(2) {
            name.clone()
        } else {
            String::new()
        };
        let outcome = self.propose_with_retries(store, &request_id, change).await;
        (Operation::Create(name), outcome)
    }

    /// Proposes a change. If the result is unknown, retries with random servers: a request with an id is applied once.
    async fn propose_with_retries(&self, store: &Store, request_id: &str, change: Change) -> CallOutcome {
        let mut outcome = propose(store, request_id, change.clone()).await;
        for _ in 0..RETRIES_MAX {
            if outcome != CallOutcome::Unknown || request_id.is_empty() {
                break;
            }
            let running = self.servers.read().await.running();
            let Some(Running { store, alive }) = random::choose(&running) else {
                break;
            };
            drop(running);
            let again = propose(&store, request_id, change.clone()).await;
            // A refusal now does not exclude that the first attempt took effect.
            if again == CallOutcome::Done && alive.is() {
                outcome = CallOutcome::Done;
            }
        }
        outcome
    }
}

async fn propose(store: &Store, request_id: &str, change: Change) -> CallOutcome {
    let proposed = entry(request_id, [change]);
    if Mutant::EarlyAnswers.is_selected() {
        let store = store.clone();
        tokio::spawn(async move { timeout(TIMEOUT, store.propose(proposed)).await });
        return CallOutcome::Done;
    }
    match timeout(TIMEOUT, store.propose(proposed)).await {
        Ok(Ok(outcomes)) => {
            assert!(
                outcomes[0].is_ok(),
                "carried out twice, or out of order: {outcomes:?}"
            );
            CallOutcome::Done
        }
        Ok(Err(
            ProposeError::NotLeader { .. } | ProposeError::NoSpace { .. } | ProposeError::TooLarge { .. },
        )) => CallOutcome::Refused,
        Ok(Err(_)) | Err(_) => CallOutcome::Unknown,
    }
}
