//! The state of the session with a server.

use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Pod, Time};
use skep_grpc::pod_tokens_client::PodTokensClient;
use skep_proto::{IssuedToken, PodTokenRequest};
use skep_sys::Locked;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

/// The longest that a silent server delays the start of a pod.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of the session with a server.
pub struct Link {
    state: Mutex<LinkState>,
    upstream: watch::Sender<Upstream>,
    /// The connection of the present session, and the signal of its end.
    session: Mutex<Option<(Connection, CancellationToken)>>,
    suspected: Notify,
    /// The addresses of the nodes that have stopped answering probes.
    unreachable: watch::Sender<BTreeSet<IpAddr>>,
}

/// The session's connection, for other calls to the same server.
#[derive(Clone, Default)]
pub struct Upstream {
    /// `None` without a session.
    pub connection: Option<Connection>,
    /// The CAs that a server announced last.
    pub ca_bundle: Arc<str>,
}

/// An authenticated connection to a server.
pub type Connection = InterceptedService<Channel, Bearer>;

/// Shows the token.
#[derive(Clone)]
pub struct Bearer(pub Option<MetadataValue<Ascii>>);

impl Interceptor for Bearer {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        if let Some(token) = &self.0 {
            request.metadata_mut().insert("authorization", token.clone());
        }
        Ok(request)
    }
}

/// The state of the session with a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkState {
    /// Connected to this server.
    Up(String),
    /// Not connected.
    CutOff {
        /// Since when.
        since: Time,
        /// The last error; empty if there was none.
        why: String,
        /// The server's answer to the last attempt, if any.
        answer: ServerResponse,
    },
}

/// A server's answer to a connection attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ServerResponse {
    /// None: the server could not be reached.
    #[default]
    None,
    /// The server cannot answer at the moment.
    Later,
    /// The server does not accept this machine as the node, or no longer.
    Refused,
}

impl Link {
    /// Disconnected since `now`.
    pub fn new(now: Time) -> Self {
        let state = Mutex::new(LinkState::CutOff {
            since: now,
            why: String::new(),
            answer: ServerResponse::None,
        });
        Self {
            state,
            upstream: watch::Sender::default(),
            session: Mutex::default(),
            suspected: Notify::new(),
            unreachable: watch::Sender::default(),
        }
    }

    /// Records a connection.
    pub fn up(&self, server: &str, connection: Connection) {
        *self.session.locked() = Some((connection.clone(), CancellationToken::new()));
        self.upstream
            .send_modify(|upstream| upstream.connection = Some(connection));
        self.set(|_| LinkState::Up(server.to_owned()));
    }

    /// Records that the session ended or an attempt failed.
    pub fn down(&self, now: Time, why: &str, answer: ServerResponse) {
        if let Some((_, ended)) = self.session.locked().take() {
            ended.cancel();
        }
        self.upstream
            .send_if_modified(|upstream| upstream.connection.take().is_some());
        self.set(|state| LinkState::CutOff {
            since: match state {
                LinkState::CutOff { since, .. } => *since,
                LinkState::Up(_) => now,
            },
            why: why.to_owned(),
            answer,
        });
    }

    /// Ends the session if its server is on this machine, which has stopped answering. Pings would take up to 15 s to show that.
    pub fn suspect(&self, machine: IpAddr) {
        if let LinkState::Up(server) = self.state()
            && machine_of(&server) == Some(machine)
        {
            self.suspected.notify_waiters();
        }
    }

    /// Waits until the session is to end.
    pub async fn suspected(&self) {
        self.suspected.notified().await;
    }

    /// Records the addresses of the nodes that have stopped answering probes.
    pub fn set_unreachable(&self, machines: BTreeSet<IpAddr>) {
        self.unreachable.send_replace(machines);
    }

    /// Waits until the node on `server`'s machine stops answering while one of `servers` may still be reached. If all are gone, the
    /// fault is more likely this node's link, and the session may outlast it.
    pub async fn overtaken(&self, server: &str, servers: impl Fn() -> Vec<String>) {
        let is_in =
            |lost: &BTreeSet<IpAddr>, server: &str| machine_of(server).is_some_and(|one| lost.contains(&one));
        let mut lost = self.unreachable.subscribe();
        let mut was_lost = is_in(&lost.borrow(), server);
        let is_overtaken = |lost: &BTreeSet<IpAddr>| {
            let is_lost = is_in(lost, server);
            let has_changed = !std::mem::replace(&mut was_lost, is_lost) && is_lost;
            has_changed && servers().iter().any(|other| !is_in(lost, other))
        };
        drop(lost.wait_for(is_overtaken).await);
    }

    /// Records the CAs of a welcome; empty means unchanged.
    pub fn set_ca_bundle(&self, pem: &str) {
        if !pem.is_empty() {
            self.upstream
                .send_modify(|upstream| upstream.ca_bundle = pem.into());
        }
    }

    /// The connection of the present session, and a token that is cancelled at its end. A stream on that connection would
    /// otherwise notice a lost server only when the connection's pings time out.
    pub fn session(&self) -> Option<(Connection, CancellationToken)> {
        self.session.locked().clone()
    }

    /// Follows the changes of the upstream server.
    pub fn upstream(&self) -> watch::Receiver<Upstream> {
        self.upstream.subscribe()
    }

    /// The answer to the last attempt.
    pub fn answer(&self) -> ServerResponse {
        match self.state() {
            LinkState::Up(_) => ServerResponse::None,
            LinkState::CutOff { answer, .. } => answer,
        }
    }

    /// Requests a token of the pod's service account, bound to the pod.
    pub async fn pod_token(&self, pod: &Pod, audience: &str, seconds: i64) -> Result<IssuedToken, Status> {
        let connection = self.upstream().borrow().connection.clone();
        let mut client =
            PodTokensClient::new(connection.ok_or_else(|| Status::unavailable("no server answers"))?);
        let request = PodTokenRequest {
            namespace: pod.metadata.namespace.clone(),
            pod: pod.metadata.name.clone(),
            pod_uid: pod.metadata.uid.clone(),
            audience: audience.to_owned(),
            expiration_seconds: seconds,
        };
        let answer = tokio::time::timeout(TOKEN_TIMEOUT, client.issue(request)).await;
        Ok(answer
            .map_err(|_| Status::deadline_exceeded("the server did not answer"))??
            .into_inner())
    }

    /// True while a session stands.
    pub fn is_up(&self) -> bool {
        matches!(self.state(), LinkState::Up(_))
    }

    /// The state at this moment.
    pub fn state(&self) -> LinkState {
        self.state.locked().clone()
    }

    fn set(&self, next: impl FnOnce(&LinkState) -> LinkState) {
        let mut state = self.state.locked();
        *state = next(&state);
    }
}

/// `None` for a host name or a socket.
fn machine_of(server: &str) -> Option<IpAddr> {
    server.parse().ok().map(|server: SocketAddr| server.ip())
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt;

    use super::*;

    /// Whether a session with server 1 of 2, begun at the first of these sets of lost machines, ends with the last.
    fn ends(losses: &[&[u8]]) -> bool {
        let link = Link::new(Time::from_secs(0));
        let servers = || vec!["10.0.0.1:7443".to_owned(), "10.0.0.2:7443".to_owned()];
        let mut overtaken = pin!(link.overtaken("10.0.0.1:7443", servers));
        losses.iter().any(|lost| {
            link.set_unreachable(lost.iter().map(|last| IpAddr::from([10, 0, 0, *last])).collect());
            overtaken.as_mut().now_or_never().is_some()
        })
    }

    #[test]
    fn a_session_leaves_a_lost_machine_for_a_server_that_may_answer() {
        assert!(ends(&[&[], &[1]]));
        assert!(ends(&[&[], &[3], &[1, 3]]));
        assert!(!ends(&[&[], &[2, 3]]));
    }

    #[test]
    fn a_session_outlasts_the_loss_of_all_servers() {
        assert!(!ends(&[&[], &[1, 2], &[1], &[]]));
    }

    #[test]
    fn a_session_that_works_although_probes_fail_is_kept() {
        assert!(!ends(&[&[1], &[1, 3]]));
        assert!(ends(&[&[1], &[], &[1]]));
    }
}
