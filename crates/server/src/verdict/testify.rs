//! Checks this server's own parts, and sends its evidence to the other servers.

use std::{path::PathBuf, sync::Arc, time::Duration};

use futures::future::join_all;
use skep_observe_evidence::disk::DiskWatch;
use skep_pki::Wire;
use skep_proto::{Part, SharedEvidence};
use skep_store::Member;
use tokio::{
    runtime::{Handle, RuntimeFlavor},
    time::{sleep, timeout},
};

use super::{Judge, observe::own_name};
use crate::{
    clock::{machine_time, now},
    usage::share_evidence,
};

const EVERY: Duration = Duration::from_secs(10);

/// For the checks of this module, which do not wait.
const CHECKED_WITHIN: Duration = Duration::from_mins(1);

/// A server is asked for its time once it has missed a round.
const SILENT_AFTER: Duration = Duration::from_secs(15);

const CLOCK_TIMEOUT: Duration = Duration::from_secs(5);

/// Runs until the server ends.
pub(crate) async fn testify(judge: Arc<Judge>, directory: PathBuf, wire: Wire) {
    let all = async {
        tokio::join!(
            check_and_share(&judge),
            watch_disk(&judge, directory),
            ask_silent_servers(&judge, &wire)
        )
    };
    judge.replica.shutdown.run_until_cancelled(all).await;
}

/// Not in simulations, which have a single thread, and whose course must not depend on a real disk's speed.
async fn watch_disk(judge: &Judge, directory: PathBuf) {
    if Handle::current().runtime_flavor() != RuntimeFlavor::CurrentThread {
        DiskWatch::new(judge.replica.evidence.clone())
            .run(directory)
            .await;
    }
}

async fn check_and_share(judge: &Judge) {
    let Judge { replica, usage, .. } = judge;
    let log = replica.evidence.witness(Part::Log, "", CHECKED_WITHIN);
    let clock = replica.evidence.witness(Part::Clock, "", CHECKED_WITHIN);
    loop {
        match replica.store.check_space() {
            Ok(()) => log.works(),
            Err(error) => log.fails(format_args!("it takes no more changes: {error}")),
        }
        match machine_time() {
            Some(_) => clock.works(),
            None => clock.fails("it is unset, so the server counts on from the last time that it knew"),
        }
        let shared = SharedEvidence {
            name: own_name(replica),
            is_server: true,
            evidence: Some(replica.evidence.evidence(replica.read_clock().now)),
            // A witness has no Secrets, so it knows no receivers.
            notified: if usage.membership.is_witness {
                Vec::new()
            } else {
                judge.record.to_json()
            },
        };
        share_evidence(usage, shared, true);
        let members = replica.store.peers().borrow().clone();
        let is_member = |name: &str| members.iter().any(|member| member.name == name);
        usage.sightings.prune(&replica.view(), is_member);
        drop(timeout(EVERY, judge.record.changed()).await);
    }
}

/// Servers whose clocks are far apart refuse each other's certificates, and look dead. Each still tells anybody its time.
async fn ask_silent_servers(judge: &Judge, wire: &Wire) {
    let Judge { replica, usage, .. } = judge;
    let ask = async |member: Member| {
        let addresses = [member.address];
        let time = skep_pki::server_time(wire, &addresses, &usage.membership.tls);
        if let Ok(Ok(time)) = timeout(CLOCK_TIMEOUT, time).await {
            usage.sightings.record_clock(&member.name, time, now());
        }
    };
    loop {
        sleep(EVERY).await;
        let mut silent = replica.store.peers().borrow().clone();
        silent.retain(|member| {
            let sighting = usage.sightings.of_server(&member.name);
            member.id != replica.store.server_id()
                && sighting.is_none_or(|sighting| sighting.age > SILENT_AFTER)
        });
        join_all(silent.into_iter().map(&ask)).await;
    }
}
