//! Requests of the server to a URL, or to a pod or Service through an agent.

pub(crate) mod conversion;
pub(crate) mod extension;
mod injected_ca;
mod tunnel;

use std::{io, sync::Arc};

use bytes::Bytes;
use futures::{FutureExt, TryFutureExt};
use http::{Request, Response, Uri};
use skep_api::{ObjectKey, WebhookClientConfig};
use skep_http::{FetchError, Options};

use self::tunnel::Addresses;
pub(crate) use self::{
    injected_ca::{injected_ca, trust},
    tunnel::{for_proxy, to_pod},
};
use crate::streams::Streams;

/// Where the connection goes. The URL's host is always the name that the certificate must have.
#[derive(Clone, Debug)]
pub(crate) enum Route {
    /// From this server to the URL's host.
    Direct,
    /// To a ready pod behind this port of a Service.
    Service(ObjectKey, u16),
    /// As `Service`, for a receiver with state: always to the oldest ready pod.
    OldestPod(ObjectKey, u16),
    Pod(ObjectKey, u16),
}

impl Route {
    /// To a Service if the host is `NAME.NAMESPACE.svc`.
    pub(crate) fn of_url(url: &Uri) -> Self {
        let host = skep_http::url::host(url).trim_end_matches(".cluster.local");
        match host.strip_suffix(".svc").and_then(|host| host.split_once('.')) {
            Some((name, namespace)) => {
                Self::Service(ObjectKey::new(namespace, name), skep_http::url::port(url))
            }
            None => Self::Direct,
        }
    }

    /// The URL of a webhook, and the way there.
    pub(crate) fn of_webhook(config: &WebhookClientConfig) -> (String, Self) {
        let Some(to) = &config.service else {
            return (config.url.clone(), Self::Direct);
        };
        let (service, port) = to.address();
        let url = format!("https://{}.{}.svc:{port}{}", to.name, to.namespace, to.path);
        (url, Self::Service(service, port))
    }
}

/// Sends a request with an absolute URL; any status counts as a response.
pub(crate) async fn send(
    streams: &Arc<Streams>,
    route: &Route,
    request: Request<Bytes>,
    options: &Options,
) -> Result<Response<Bytes>, FetchError> {
    let tunnel = match route {
        Route::Direct => return skep_http::fetch(request, options).await,
        Route::Service(service, port) => tunnel::to_service(streams, service, *port, Addresses::Any).boxed(),
        Route::OldestPod(service, port) => tunnel::to_oldest_pod(streams, service, *port).boxed(),
        Route::Pod(pod, port) => to_pod(streams, pod, *port)
            .map_err(|status| status.message().to_owned())
            .boxed(),
    };
    skep_http::fetch_over(tunnel.map_err(io::Error::other), request, options).await
}
