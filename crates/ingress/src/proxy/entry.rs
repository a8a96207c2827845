//! Records a request for the counters of its route and the access log.

use std::{
    sync::Arc,
    time::{Instant, SystemTime, UNIX_EPOCH},
};

use http::{HeaderMap, StatusCode, header::USER_AGENT};

use super::{Proxy, RouteQuery, forwarded::Origin};
use crate::{
    report::{Access, Report, cut},
    routes::Route,
    server::Client,
};

/// A request in progress. It is counted and logged on drop.
pub(crate) struct Entry {
    proxy: Arc<Proxy>,
    client: Arc<Client>,
    started: Instant,
    pub(super) route: Option<Arc<Route>>,
    pub(super) status: StatusCode,
    pub(super) bytes: u64,
    /// `None` without access log.
    pub(super) access: Option<Box<Access>>,
}

impl Entry {
    pub(super) fn new(proxy: &Arc<Proxy>, client: &Arc<Client>) -> Self {
        client.begin();
        Self {
            proxy: Arc::clone(proxy),
            client: Arc::clone(client),
            started: Instant::now(),
            route: None,
            // nginx's status for clients that disconnect before the response.
            status: StatusCode::from_u16(499).expect("it is within the range"),
            bytes: 0,
            access: None,
        }
    }

    /// Prepares the entry of the access log.
    pub(super) fn log(&mut self, asked: &RouteQuery<'_>, origin: &Origin) {
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let path = asked.uri.path_and_query().map_or("/", |path| path.as_str());
        self.access = Some(Box::new(Access {
            time_millis: u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX),
            client: origin.client.to_string(),
            method: asked.method.to_string(),
            host: cut(asked.host, 256).to_owned(),
            path: cut(path, 1024).to_owned(),
            user_agent: cut(text(asked.headers), 256).to_owned(),
            ..Access::default()
        }));
    }
}

fn text(headers: &HeaderMap) -> &str {
    headers
        .get(USER_AGENT)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.client.end();
        let time = self.started.elapsed();
        if let Some(route) = &self.route {
            route.counters.count(self.status, self.bytes, time);
        }
        if let Some(mut access) = self.access.take() {
            access.status = self.status.as_u16();
            access.bytes = self.bytes;
            access.micros = u64::try_from(time.as_micros()).unwrap_or(u64::MAX);
            if let Some(route) = &self.route {
                access.ingress = route.ingress.to_string();
            }
            match &self.proxy.access_log {
                Some(file) => file.tell(&access),
                None => self.proxy.reporter.tell(&Report::Request(access)),
            }
        }
    }
}
