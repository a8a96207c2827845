//! Notices a CSI driver or a device plug-in that hangs: its socket stays, and its container runs.

use std::time::Duration;

use skep_observe_evidence::{Ledger, Part};
use skep_volume_csi::Socket;
use tokio::time::{sleep, timeout};

const PAUSE: Duration = Duration::from_secs(10);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const MISSES_TO_FAULT: u32 = 3;

/// The longest silence of the watch itself.
const SILENCE_MAX: Duration = Duration::from_secs(120);

/// Speaks for the gRPC server on this socket, for ever.
///
/// Any answer counts, also "unimplemented": a plug-in must get no call of its own protocol that a kubelet would not make. A refused
/// connection counts too, as a plug-in that is dead shows in its pod's status.
pub async fn watch_plugin(ledger: &Ledger, name: String, socket: &Socket) {
    let witness = ledger.witness(Part::Task, name, SILENCE_MAX);
    let mut misses = 0_u32;
    loop {
        if misses == 0 {
            sleep(PAUSE).await;
        }
        let call = socket.call::<()>("grpc.health.v1.Health", "Check", (), 2 * CALL_TIMEOUT);
        if timeout(CALL_TIMEOUT, call).await.is_ok() {
            misses = 0;
            witness.works();
            continue;
        }
        misses = misses.saturating_add(1);
        if misses >= MISSES_TO_FAULT {
            witness.fails("it does not answer: delete its pod");
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_api::Time;
    use tokio::net::UnixListener;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_plugin_that_listens_and_never_answers_is_a_fault_until_it_is_gone() {
        let directory = tempfile::tempdir().unwrap();
        let socket = Socket(directory.path().join("plugin.sock"));
        let listener = UnixListener::bind(&socket.0).unwrap();
        let ledger = Ledger::default();
        let watched = ledger.clone();
        tokio::spawn(async move { watch_plugin(&watched, "CSI driver a".to_owned(), &socket).await });
        let faults_after = async |seconds| {
            sleep(Duration::from_secs(seconds)).await;
            ledger.evidence(Time::default()).faults.len()
        };
        assert_eq!(faults_after(39).await, 0);
        assert_eq!(faults_after(2).await, 1);
        drop(listener);
        assert_eq!(faults_after(30).await, 0);
    }
}
