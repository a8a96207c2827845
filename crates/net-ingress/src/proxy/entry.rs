//! Records a request for the counters of its route and the access log.

use std::{
    net::IpAddr,
    sync::Arc,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use http::{Request, StatusCode, header::USER_AGENT};

use super::{Proxy, forwarded::Origin};
use crate::{
    report::{Access, Report, cut},
    routes::Route,
    server::Client,
    upstream::{Progress, Upload},
};

/// A request in progress. It is counted and logged on drop.
pub(crate) struct Entry {
    proxy: Arc<Proxy>,
    pub(super) client: Arc<Client>,
    /// That of the request's body, if it has one.
    pub(super) progress: Option<Arc<Progress>>,
    started: Instant,
    pub(super) route: Option<Arc<Route>>,
    pub(super) status: StatusCode,
    pub(super) bytes: u64,
    /// `None` without access log.
    pub(super) access: Option<Box<Access>>,
}

impl Entry {
    pub(crate) fn new(proxy: &Arc<Proxy>, client: &Arc<Client>) -> Self {
        client.begin();
        Self {
            proxy: Arc::clone(proxy),
            client: Arc::clone(client),
            progress: None,
            started: Instant::now(),
            route: None,
            // nginx's status for clients that disconnect before the response.
            status: StatusCode::from_u16(499).expect("it is within the range"),
            bytes: 0,
            access: None,
        }
    }

    /// Prepares the entry of the access log.
    pub(super) fn log(&mut self, request: &Request<Upload>, host: &str, origin: Origin) {
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        let agent = request
            .headers()
            .get(USER_AGENT)
            .and_then(|value| value.to_str().ok());
        self.access = Some(Box::new(Access {
            method: request.method().to_string(),
            host: cut(host, 256).to_owned(),
            path: cut(path, 1024).to_owned(),
            user_agent: cut(agent.unwrap_or_default(), 256).to_owned(),
            ..access(origin.client)
        }));
    }

    /// Logs a request that the HTTP library has refused. Its Ingress is not known, so only the log of a class has it.
    pub(crate) fn log_unreadable(mut self, error: &hyper::Error) {
        self.status = if error.is_parse_too_large() {
            StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE
        } else {
            StatusCode::BAD_REQUEST
        };
        let cause = format!("The request cannot be read: {error}.");
        let wanted = self.proxy.router.general().access_log;
        self.access = wanted.then(|| {
            Box::new(Access {
                cause,
                ..access(self.client.address)
            })
        });
    }
}

fn access(client: IpAddr) -> Access {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    Access {
        time_millis: u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX),
        client: client.to_string(),
        ..Access::default()
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let is_read = self.progress.as_ref().is_none_or(|progress| progress.is_read());
        self.client
            .end(is_read && self.status != StatusCode::SWITCHING_PROTOCOLS);
        let time = self.started.elapsed();
        if let Some(route) = &self.route {
            route.counters.count(self.status, self.bytes, time);
        }
        if let Some(mut access) = self.access.take() {
            access.status = self.status.as_u16();
            access.bytes = self.bytes;
            access.micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
            if let Some(route) = &self.route {
                access.ingress = match route.kind {
                    Some(kind) => format!("{kind} {}", route.ingress),
                    None => route.ingress.to_string(),
                };
            }
            match &self.proxy.access_log {
                Some(file) => file.emit(&access),
                None => self.proxy.reporter.emit(&Report::Request(access)),
            }
        }
    }
}
