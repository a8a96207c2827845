//! `/metrics` and its parts, streamed to Prometheus from a blocking thread.

use std::{
    io::{self, BufWriter, Write},
    net::IpAddr,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use futures::{StreamExt, stream};
use http::{HeaderValue, Method, Request, Response, StatusCode, header};
use http_body_util::{Full, StreamBody};
use hyper::body::{Frame, Incoming};
use skep_access::Attributes;
use skep_api::Node;
use skep_observe_metrics::prometheus::{self, Exposition, NodeReading};
use skep_state::State;
use tokio::{
    runtime::Handle,
    sync::{OwnedSemaphorePermit, Semaphore, mpsc},
    time::{Instant, timeout_at},
};
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, body::Body};

use super::own;
use crate::{
    authorize::caller,
    clock::now,
    metrics::Monitor,
    telemetry::{Families, Scraper},
    usage::Usage,
};

const SCRAPES_MAX: usize = 8;
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(60);

const PAGES: [(&str, Page); 7] = [
    ("/metrics", Page::All),
    ("/metrics/server", Page::Server),
    ("/metrics/state", Page::State),
    ("/metrics/cadvisor", Page::Cadvisor),
    ("/metrics/kubelet", Page::Kubelet),
    ("/metrics/mesh", Page::Mesh),
    ("/metrics/targets", Page::Targets),
];

#[derive(Clone, Copy, PartialEq, Eq)]
enum Page {
    All,
    Server,
    State,
    Cadvisor,
    Kubelet,
    Mesh,
    Targets,
}

/// Limits concurrent scrapes.
pub(crate) struct Slots(Arc<Semaphore>);

impl Default for Slots {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(SCRAPES_MAX)))
    }
}

/// Answers a request for a path that begins with `/metrics`; `address` is the host that it names, if that is an IP address.
pub(crate) async fn serve(
    monitor: Arc<Monitor>,
    request: Request<Incoming>,
    address: Option<IpAddr>,
) -> Response<Body> {
    let primary = monitor.replica.view().primary_family();
    let cluster_ips = primary.block(monitor.replica.settings.services.cluster_ips);
    let is_discovered = address.is_some_and(|address| cluster_ips.contains(address));
    let (page, slot) = match admit(&monitor, &request) {
        // A Prometheus that finds the API in its Endpoints scrapes the nodes as well, and would count each container twice.
        Ok((Page::All, slot)) if is_discovered => (Page::Server, slot),
        Ok(admitted) => admitted,
        Err((status, message)) => {
            return response(
                status,
                "text/plain; charset=utf-8",
                Body::new(Full::<Bytes>::from(message + "\n")),
            );
        }
    };
    let accepted = request
        .headers()
        .get(header::ACCEPT_ENCODING)
        .and_then(|value| value.to_str().ok());
    let gzip = accepted.is_some_and(|list| list.split(',').any(|coding| coding.trim() == "gzip"));
    let body = streamed(move |pipe| {
        let _slot = slot;
        if !gzip {
            return write(&monitor, page, pipe);
        }
        let mut encoder = GzEncoder::new(pipe, Compression::fast());
        write(&monitor, page, &mut encoder)?;
        encoder.try_finish()
    });
    let content_type = if page == Page::Targets {
        "application/json"
    } else {
        prometheus::CONTENT_TYPE
    };
    let mut response = response(StatusCode::OK, content_type, body);
    if gzip {
        response
            .headers_mut()
            .insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    }
    response
}

/// The families for the telemetry exports.
pub(crate) fn scraper(monitor: Arc<Monitor>) -> Scraper {
    Arc::new(move |families, sink| {
        let pages: &[Page] = match families {
            Families::OfServer => &[Page::Server],
            Families::OfCluster => &[Page::State, Page::Cadvisor, Page::Kubelet, Page::Mesh],
        };
        pages.iter().try_for_each(|page| write(&monitor, *page, sink))
    })
}

fn admit(
    monitor: &Monitor,
    request: &Request<Incoming>,
) -> Result<(Page, OwnedSemaphorePermit), (StatusCode, String)> {
    let path = request.uri().path();
    monitor
        .authorizer
        .authorize(&caller(request.extensions()), &Attributes::path("get", path))
        .map_err(|failure| (StatusCode::FORBIDDEN, Status::from(failure).message().to_owned()))?;
    let Some((_, page)) = PAGES.into_iter().find(|(known, _)| *known == path) else {
        let known = PAGES.map(|(known, _)| known).join(", ");
        return Err((
            StatusCode::NOT_FOUND,
            format!("no such path: the paths are {known}"),
        ));
    };
    if request.method() != Method::GET {
        return Err((
            StatusCode::METHOD_NOT_ALLOWED,
            "metrics are read with GET".to_owned(),
        ));
    }
    let busy = |_| {
        (
            StatusCode::TOO_MANY_REQUESTS,
            format!("{SCRAPES_MAX} scrapes are in progress: try again later"),
        )
    };
    Ok((page, monitor.scrapes.0.clone().try_acquire_owned().map_err(busy)?))
}

pub(super) fn response(status: StatusCode, content_type: &'static str, body: Body) -> Response<Body> {
    let mut response = Response::new(body);
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    response
}

fn write(monitor: &Monitor, page: Page, sink: &mut dyn Write) -> io::Result<()> {
    let state = monitor.replica.view();
    if page == Page::Targets {
        return sink.write_all(&serde_json::to_vec(&prometheus::targets(&state))?);
    }
    let mut out = Exposition::new(sink);
    let has = |part| page == part || page == Page::All;
    if has(Page::Server) {
        own::write(
            &mut out,
            monitor,
            &Handle::current().block_on(monitor.judge.verdict()),
        );
    }
    if has(Page::State) {
        prometheus::kube_state(&mut out, &state);
    }
    if has(Page::Cadvisor) {
        with_readings(&monitor.usage, &state, |nodes| {
            prometheus::cadvisor(&mut out, nodes);
        });
    }
    if has(Page::Kubelet) {
        with_readings(&monitor.usage, &state, |nodes| {
            prometheus::kubelet(&mut out, nodes);
        });
    }
    if has(Page::Mesh) {
        with_readings(&monitor.usage, &state, |nodes| prometheus::mesh(&mut out, nodes));
    }
    out.finish()
}

/// The window is not locked while `write` waits for the client.
fn with_readings(usage: &Usage, state: &State, write: impl FnOnce(&[NodeReading<'_>])) {
    let names = state.list::<Node>(None).map(|node| &node.metadata.name);
    let reports: Vec<_> = names
        .filter_map(|name| Some((name, usage.window().report(name, now())?.clone())))
        .collect();
    let readings = reports
        .iter()
        .map(|(name, received)| NodeReading::new(name, received, state.pods_on(name)));
    write(&readings.collect::<Vec<_>>());
}

/// A body that ends with an error if `write` does, so that half a scrape never passes for a whole one.
fn streamed(write: impl FnOnce(&mut dyn Write) -> io::Result<()> + Send + 'static) -> Body {
    let (chunks, received) = mpsc::channel(4);
    let mut pipe = BufWriter::new(Pipe {
        chunks,
        deadline: Instant::now() + SCRAPE_TIMEOUT,
    });
    let writer = tokio::task::spawn_blocking(move || write(&mut pipe).and_then(|()| pipe.flush()));
    let failure = stream::once(writer)
        .filter_map(|ended| std::future::ready(ended.map_err(io::Error::other).flatten().err().map(Err)));
    Body::new(StreamBody::new(
        ReceiverStream::new(received)
            .map(Frame::data)
            .map(Ok)
            .chain(failure),
    ))
}

struct Pipe {
    chunks: mpsc::Sender<Bytes>,
    deadline: Instant,
}

impl Write for Pipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent = timeout_at(self.deadline, self.chunks.send(Bytes::copy_from_slice(bytes)));
        Handle::current()
            .block_on(sent)?
            .map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
