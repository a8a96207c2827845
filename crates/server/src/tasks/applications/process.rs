//! Runs the process of a pull, and gives it a way to the API.

use std::{convert::Infallible, env, net::SocketAddr, process::Stdio, time::Duration};

use rustix::process::{Pid, Signal, geteuid, kill_process_group};
use skep_api::{
    Application, Resource,
    pull::{Access, Order, Outcome, Work},
};
use skep_pki::Stream;
use skep_proto::IssueTokenRequest;
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    process::{Child, Command},
    sync::mpsc,
};

use super::Puller;
use crate::{authorize, replica::Replica};

/// Takes connections that the API serves with TLS.
pub(crate) type Connections = mpsc::Sender<(Stream, SocketAddr)>;

/// This very program, also after an upgrade has replaced its file, and where only root may enter its directory.
const PROGRAM: &str = "/proc/self/exe";

/// The user and group `nobody`.
const NOBODY: u32 = 65534;

/// For a download over a thin link; the next run resumes it.
const FETCH_TIMEOUT: Duration = Duration::from_hours(1);

/// The references of a repository with 100,000 tags.
const OUTPUT_BYTES_MAX: u64 = 16 << 20;

/// The end of standard error that becomes the message.
const MESSAGE_BYTES_MAX: usize = 2000;

/// Starts each of the warnings, which come last on standard error.
const WARNING: &str = "Warning: ";

/// All that the process inherits.
const VARIABLES: [&str; 10] = [
    "PATH",
    "SSL_CERT_FILE",
    "SSL_CERT_DIR",
    "TMPDIR",
    "HTTPS_PROXY",
    "https_proxy",
    "HTTP_PROXY",
    "http_proxy",
    "NO_PROXY",
    "no_proxy",
];

/// Ends the process with all that it has started.
struct Group(Child);

/// Has the process work in the cluster. It is ended when the application loses its source, or that is suspended.
pub(super) async fn work(
    puller: &Puller,
    order: &Order,
    work: Work,
) -> Result<(Outcome, Option<String>), String> {
    let source = &order.source;
    let limit = FETCH_TIMEOUT + 2 * order.source.time_limit();
    let request = IssueTokenRequest {
        namespace: order.namespace.clone(),
        service_account: source.service_account_name.clone(),
        expiration_seconds: limit.as_secs().cast_signed(),
        ..IssueTokenRequest::default()
    };
    let issued = authorize::issue_token(&puller.replica.view(), &request).map_err(|failure| {
        format!(
            "spec.source.serviceAccountName: {}",
            tonic::Status::from(failure).message()
        )
    })?;
    // The server's own addresses may be a socket for root alone.
    let no_port = |error| format!("cannot listen on 127.0.0.1: {error}");
    let listener = TcpListener::bind("127.0.0.1:0").await.map_err(no_port)?;
    let access = Access {
        server: format!("https://{}", listener.local_addr().map_err(no_port)?),
        ca: issued.ca_bundle_pem,
        token: issued.token,
    };
    let order = Order {
        work: Some((work, access)),
        ..order.clone()
    };
    tokio::select! {
        outcome = run(&order, limit) => outcome,
        never = forward(listener, &puller.connections) => match never {},
        () = withdrawn(&puller.replica, &order) => Err("it was stopped".to_owned()),
    }
}

/// Runs the process to its end. Only that for a directory, which an administrator has named, keeps the user of a server that is root.
/// Returns its outcome and its warnings.
pub(super) async fn run(order: &Order, limit: Duration) -> Result<(Outcome, Option<String>), String> {
    let mut command = Command::new(PROGRAM);
    command
        .args(["app", "pull"])
        .env_clear()
        .current_dir("/")
        .process_group(0);
    command.envs(
        VARIABLES
            .into_iter()
            .filter_map(|name| Some((name, env::var_os(name)?))),
    );
    command
        .env("HOME", order.directory.join("home"))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped());
    if geteuid().is_root() && order.source.folder.is_empty() {
        command.uid(NOBODY).gid(NOBODY);
    }
    let failed = |error| format!("cannot start its process: {error}");
    let mut group = Group(command.spawn().map_err(failed)?);
    let child = &mut group.0;
    let (Some(mut stdin), Some(stdout), Some(stderr)) =
        (child.stdin.take(), child.stdout.take(), child.stderr.take())
    else {
        unreachable!("all three are piped");
    };
    let line = serde_json::to_string(order).map_err(|error| error.to_string())? + "\n";
    let mut output = Vec::new();
    let mut stdout = stdout.take(OUTPUT_BYTES_MAX);
    let conversation = async {
        let reading = async {
            let read = stdout.read_to_end(&mut output).await;
            // Or a process with more to say would wait for ever.
            drop(stdout);
            read
        };
        let (_, _, errors) = tokio::join!(stdin.write_all(line.as_bytes()), reading, tail(stderr));
        (child.wait().await, errors)
    };
    let late = |_| format!("it has not ended within {}", skep_api::duration::human(limit));
    let (status, errors) = tokio::time::timeout(limit, conversation).await.map_err(late)?;
    match status.map_err(failed)? {
        status if status.success() => match serde_json::from_slice(&output) {
            // The errors about single documents are on standard error.
            Ok(Outcome::Unapplied(cause)) => {
                let separator = if errors.is_empty() { "" } else { "; " };
                let cause = &cause[..cause.floor_char_boundary(MESSAGE_BYTES_MAX)];
                Ok((Outcome::Unapplied(format!("{errors}{separator}{cause}")), None))
            }
            Ok(outcome) => {
                let warnings = errors
                    .split_once(WARNING)
                    .map(|(_, rest)| rest.replace(WARNING, ""));
                Ok((outcome, warnings))
            }
            Err(error) => Err(format!("the answer of its process is damaged: {error}")),
        },
        status if status.code().is_some() && !errors.is_empty() => Err(errors),
        status => Err(format!(
            "its process has ended ({status}), perhaps at its limit of memory or processor time: {errors}"
        )),
    }
}

/// The end of a stream as one line.
async fn tail(mut stream: impl AsyncRead + Unpin) -> String {
    let mut kept = Vec::new();
    let mut buffer = vec![0; 4096];
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        kept.extend_from_slice(&buffer[..length]);
        kept.drain(..kept.len().saturating_sub(MESSAGE_BYTES_MAX));
    }
    let text = String::from_utf8_lossy(&kept);
    let lines = text
        .lines()
        .map(|line| line.trim().trim_start_matches("error: "))
        .filter(|line| !line.is_empty());
    Vec::from_iter(lines).join("; ")
}

async fn forward(listener: TcpListener, connections: &Connections) -> Infallible {
    loop {
        match listener.accept().await {
            Ok((stream, peer)) => {
                stream.set_nodelay(true).ok();
                connections.send((Stream::Tcp(stream), peer)).await.ok();
            }
            // Out of file descriptors.
            Err(_) => tokio::time::sleep(Duration::from_secs(1)).await,
        }
    }
}

async fn withdrawn(replica: &Replica, order: &Order) {
    let key = skep_api::ObjectKey::new(&order.namespace, &order.name);
    let mut revisions = replica.revisions();
    let is_wanted = || {
        let state = replica.view();
        let source = state
            .object(Application::KIND, &key)
            .and_then(|object| Application::from_object(object)?.spec.source.as_ref());
        source.is_some_and(|source| !source.suspend && source.server == order.source.server)
    };
    while is_wanted() && revisions.changed().await.is_ok() {}
}

impl Drop for Group {
    fn drop(&mut self) {
        // There is an id only until the child is reaped, so it cannot be another process's yet.
        if let Some(group) = self.0.id().and_then(|id| Pid::from_raw(id.cast_signed())) {
            kill_process_group(group, Signal::KILL).ok();
        }
    }
}
