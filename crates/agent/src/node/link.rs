//! The state of the session with a server.

use std::{
    net::{IpAddr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Pod, Time};
use skep_grpc::pod_tokens_client::PodTokensClient;
use skep_proto::{IssuedToken, PodTokenRequest};
use skep_sys::Locked;
use tokio::sync::{Notify, watch};
use tonic::{
    Request, Status,
    metadata::{Ascii, MetadataValue},
    service::{Interceptor, interceptor::InterceptedService},
    transport::Channel,
};

/// The longest that a silent server delays the start of a pod.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of the session with a server.
pub(crate) struct Link {
    state: Mutex<LinkState>,
    upstream: watch::Sender<Upstream>,
    suspected: Notify,
}

/// The session's connection, for other calls to the same server.
#[derive(Clone, Default)]
pub(crate) struct Upstream {
    /// `None` without a session.
    pub(crate) connection: Option<Connection>,
    /// The CAs that a server announced last.
    pub(crate) ca_bundle: Arc<str>,
}

/// An authenticated connection to a server.
pub(crate) type Connection = InterceptedService<Channel, Bearer>;

/// Shows the token.
#[derive(Clone)]
pub(crate) struct Bearer(pub(crate) Option<MetadataValue<Ascii>>);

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
pub(crate) enum LinkState {
    /// Connected to this server.
    Up(String),
    /// Not connected.
    CutOff {
        /// Since when.
        since: Time,
        /// The last error; empty if there was none.
        why: String,
        /// The server's answer to the last attempt, if any.
        answer: Answer,
    },
}

/// A server's answer to a connection attempt.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Answer {
    /// None: the server could not be reached.
    #[default]
    None,
    /// It cannot answer at the moment.
    Later,
    /// It does not accept this machine as the node, or no longer.
    Refused,
}

impl Link {
    /// Disconnected since `now`.
    pub(crate) fn new(now: Time) -> Self {
        let state = Mutex::new(LinkState::CutOff {
            since: now,
            why: String::new(),
            answer: Answer::None,
        });
        Self {
            state,
            upstream: watch::Sender::default(),
            suspected: Notify::new(),
        }
    }

    /// Records a connection.
    pub(crate) fn up(&self, server: &str, connection: Connection) {
        self.upstream
            .send_modify(|upstream| upstream.connection = Some(connection));
        self.set(|_| LinkState::Up(server.to_owned()));
    }

    /// Records that the session ended or an attempt failed.
    pub(crate) fn down(&self, now: Time, why: &str, answer: Answer) {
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
    pub(crate) fn suspect(&self, machine: IpAddr) {
        if let LinkState::Up(server) = self.state()
            && server
                .parse()
                .is_ok_and(|server: SocketAddr| server.ip() == machine)
        {
            self.suspected.notify_waiters();
        }
    }

    /// Waits until the session is to end.
    pub(crate) async fn suspected(&self) {
        self.suspected.notified().await;
    }

    /// Records the CAs of a welcome; empty means unchanged.
    pub(crate) fn set_ca_bundle(&self, pem: &str) {
        if !pem.is_empty() {
            self.upstream
                .send_modify(|upstream| upstream.ca_bundle = pem.into());
        }
    }

    pub(crate) fn upstream(&self) -> watch::Receiver<Upstream> {
        self.upstream.subscribe()
    }

    /// The answer to the last attempt.
    pub(crate) fn answer(&self) -> Answer {
        match self.state() {
            LinkState::Up(_) => Answer::None,
            LinkState::CutOff { answer, .. } => answer,
        }
    }

    /// Requests a token of the pod's service account, bound to the pod.
    pub(crate) async fn pod_token(
        &self,
        pod: &Pod,
        audience: &str,
        seconds: i64,
    ) -> Result<IssuedToken, Status> {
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
    pub(crate) fn is_up(&self) -> bool {
        matches!(self.state(), LinkState::Up(_))
    }

    pub(crate) fn state(&self) -> LinkState {
        self.state.locked().clone()
    }

    fn set(&self, next: impl FnOnce(&LinkState) -> LinkState) {
        let mut state = self.state.locked();
        *state = next(&state);
    }
}
