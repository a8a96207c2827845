//! Shows the copy of a site in this server's dashboard. A request that names a site is relayed to a server of that copy, which runs
//! in a process of its own: a copy is untrusted input.

use std::{
    collections::VecDeque,
    os::unix::fs::chown,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use http::{HeaderName, Request, StatusCode, header};
use hyper::body::Incoming;
use rustix::process::geteuid;
use skep_deploy_fleet::{Channel, copy::CopyAccess};
use skep_server_rest::ApiError;
use skep_sys::Locked;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    net::UnixStream,
    process::Child,
    sync::OnceCell,
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

use super::{
    Dashboard, Response, account,
    operations::scratch::{Scratch, unusable},
};
use crate::{authorize::caller, blocking::long, client_process, failure::Failure};

/// `INDEX/SITE`, with the index of the channel.
pub(crate) const SITE_HEADER: HeaderName = HeaderName::from_static("skep-site");

/// The oldest makes room for another.
const OPEN_MAX: usize = 4;

/// A copy is opened anew after this time, for the site's later reports.
const FRESH: Duration = Duration::from_secs(30);

/// Outlasts the long polls that began while it was fresh.
const LIFETIME: Duration = Duration::from_mins(1);

const START_TIMEOUT: Duration = Duration::from_secs(20);

/// Owns the files of copies, and is no other process's user.
const USER: u32 = client_process::NOBODY - 1;

#[derive(Default)]
pub(crate) struct Copies {
    /// The oldest first.
    slots: Arc<Mutex<VecDeque<Arc<Slot>>>>,
}

/// The server of one copy. Only the requests for that copy wait for its start.
struct Slot {
    name: String,
    created: Instant,
    /// Cancelled when the slot is closed, which ends a start too.
    closed: CancellationToken,
    opened: OnceCell<Opened>,
}

/// Dropping it kills the process.
struct Opened {
    _process: Child,
    directory: Scratch,
}

/// Answers a request with [`SITE_HEADER`].
pub(crate) async fn relay_to_copy(dashboard: Arc<Dashboard>, request: Request<Incoming>) -> Response {
    let mut response = relay(&dashboard, request)
        .await
        .unwrap_or_else(ApiError::into_response);
    // The office's own answers have the same URLs.
    super::set(&mut response, header::CACHE_CONTROL, "no-store");
    response
}

async fn relay(dashboard: &Dashboard, request: Request<Incoming>) -> Result<Response, ApiError> {
    let (head, body) = request.into_parts();
    dashboard
        .authorizer
        .authorize(&caller(&head.extensions), &account::read_copies())?;
    let name = head
        .headers
        .get(SITE_HEADER)
        .and_then(|name| name.to_str().ok())
        .unwrap_or_default();
    let (index, site) = name.split_once('/').unwrap_or_default();
    let channel = index
        .parse()
        .ok()
        .and_then(|index: usize| dashboard.config.channels.get(index));
    let channel = channel.ok_or_else(|| {
        ApiError::not_found("this server has no such channel: start it with --dashboard-channel")
    })?;
    let socket = dashboard.copies.socket(name, channel, site).await?;
    let path = head.uri.path_and_query().map_or("/", |path| path.as_str());
    let mut request = Request::builder()
        .method(&head.method)
        .uri(format!("http://localhost{path}"));
    for name in [header::ACCEPT, header::CONTENT_TYPE] {
        request = head
            .headers
            .get_all(&name)
            .iter()
            .fold(request, |request, value| request.header(&name, value));
    }
    let request = request
        .body(body)
        .map_err(|error| Failure::BadRequest(error.to_string()))?;
    let lost = |error: &dyn std::fmt::Display| {
        ApiError::new(
            StatusCode::BAD_GATEWAY,
            format!("the server of the copy does not answer: {error}"),
        )
    };
    let stream = UnixStream::connect(socket).await.map_err(|error| lost(&error))?;
    let (theirs, body) = skep_http::send(Box::new(stream), request)
        .await
        .map_err(|error| lost(&error))?
        .into_parts();
    let mut response = Response::new(Body::new(body));
    *response.status_mut() = theirs.status;
    response.headers_mut().extend(
        theirs
            .headers
            .get(header::CONTENT_TYPE)
            .map(|value| (header::CONTENT_TYPE, value.clone())),
    );
    Ok(response)
}

impl Copies {
    async fn socket(&self, name: &str, channel: &Path, site: &str) -> Result<PathBuf, Failure> {
        let slot = self.slot(name);
        let starting = slot.opened.get_or_try_init(|| Opened::start(channel, site));
        let opened = slot.closed.run_until_cancelled(starting).await.ok_or_else(|| {
            Failure::Internal(format!("more than {OPEN_MAX} copies are being opened: try again"))
        })??;
        Ok(opened.directory.0.join(CopyAccess::SOCKET))
    }

    fn slot(&self, name: &str) -> Arc<Slot> {
        let mut slots = self.slots.locked();
        let is_fresh = |slot: &&Arc<Slot>| slot.name == name && slot.created.elapsed() < FRESH;
        if let Some(known) = slots.iter().find(is_fresh) {
            return known.clone();
        }
        if slots.len() == OPEN_MAX
            && let Some(oldest) = slots.pop_front()
        {
            oldest.closed.cancel();
        }
        let slot = Arc::new(Slot {
            name: name.to_owned(),
            created: Instant::now(),
            closed: CancellationToken::new(),
            opened: OnceCell::new(),
        });
        slots.push_back(slot.clone());
        tokio::spawn(close_later(Arc::downgrade(&self.slots)));
        slot
    }
}

impl Opened {
    async fn start(channel: &Path, site: &str) -> Result<Self, Failure> {
        let directory = Scratch::create()?;
        long(|| Channel::open(channel)?.export(site, &directory.0))
            .map_err(|error| Failure::BadRequest(format!("{error:#}")))?;
        let mut command = client_process::command(CopyAccess::COMMAND, &directory.0);
        command.arg(&directory.0).env("TMPDIR", &directory.0);
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .kill_on_drop(true);
        if geteuid().is_root() {
            chown(&directory.0, Some(USER), Some(USER)).map_err(unusable)?;
            command.uid(USER).gid(USER);
        }
        let mut process = command
            .spawn()
            .map_err(|error| Failure::Internal(format!("cannot start the server of the copy: {error}")))?;
        let mut lines = BufReader::new(process.stdout.take().expect("it is piped")).lines();
        match timeout(START_TIMEOUT, lines.next_line()).await {
            Ok(Ok(Some(_))) => Ok(Self {
                _process: process,
                directory,
            }),
            _ => Err(Failure::Internal(format!(
                "the copy of {site} cannot be opened: `skep fleet open` says why"
            ))),
        }
    }
}

/// This is also the deadline of a request that a copy's server does not answer.
async fn close_later(slots: Weak<Mutex<VecDeque<Arc<Slot>>>>) {
    sleep(LIFETIME).await;
    if let Some(slots) = slots.upgrade() {
        slots.locked().retain(|slot| slot.created.elapsed() < LIFETIME);
    }
}
