//! HTTP checks. Redirects to the same host are followed.

use bytes::Bytes;
use http::{HeaderName, HeaderValue, Request, StatusCode, Uri, header};
use skep_api::{HttpGetAction, UriScheme, kubernetes};
use skep_http::{Connection, Trust, exchange_title_case};

use super::{Passed, Target, tcp};

/// The most redirects, as in Kubernetes.
const REDIRECTS_MAX: usize = 10;

/// A URL to request.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Endpoint {
    tls: bool,
    host: String,
    port: u16,
    path: String,
}

/// Succeeds with a status from 200 to 399. A warning quotes no response, since a probe can reach what only the node may read.
pub(super) async fn probe(target: &Target, action: &HttpGetAction) -> Result<Passed, String> {
    match get(target, action, "kube-probe").await?.as_u16() {
        200..=299 => Ok(Passed::Clean),
        code @ 300..=399 => Ok(Passed::Warning(format!(
            "Probe terminated redirects: status {code} counts as success, and its target was not checked; probe a path that answers itself"
        ))),
        code => Err(format!("HTTP probe failed with statuscode: {code}")),
    }
}

/// Succeeds with any response, as for hooks in Kubernetes.
pub(super) async fn call(target: &Target, action: &HttpGetAction) -> Result<(), String> {
    get(target, action, "kube-lifecycle").await.map(drop)
}

/// `product` begins the User-Agent, by which servers tell checks from requests.
async fn get(target: &Target, action: &HttpGetAction, product: &str) -> Result<StatusCode, String> {
    let mut endpoint = Endpoint {
        tls: action.scheme == UriScheme::Https,
        host: target.host(&action.host),
        port: target.port(&action.port)?,
        path: if action.path.starts_with('/') {
            action.path.clone()
        } else {
            format!("/{}", action.path)
        },
    };
    for _ in 0..=REDIRECTS_MAX {
        let (status, location) = send_request(target, &endpoint, action, product).await?;
        let next = location
            .filter(|_| status.is_redirection())
            .and_then(|location| endpoint.redirected(&location));
        match next {
            Some(next) if next.host == endpoint.host => endpoint = next,
            _ => return Ok(status),
        }
    }
    Err(format!(
        "Get \"{}\": stopped after {REDIRECTS_MAX} redirects",
        endpoint.url()
    ))
}

async fn send_request(
    target: &Target,
    endpoint: &Endpoint,
    action: &HttpGetAction,
    product: &str,
) -> Result<(StatusCode, Option<String>), String> {
    let describe = |error: String| format!("Get \"{}\": {error}", endpoint.url());
    let stream = tcp::open(target, &endpoint.host, endpoint.port)
        .await
        .map_err(describe)?;
    let request = request(endpoint, action, product).map_err(describe)?;
    let mut connection: Connection = Box::new(stream);
    if endpoint.tls {
        // A probe checks whether a server answers, not its identity.
        let secured = Trust::Any
            .handshake(connection, endpoint.host.trim_matches(['[', ']']))
            .await;
        connection = secured.map_err(|error| describe(format!("tls: {error}")))?;
    }
    let answer = exchange_title_case(connection, request, 0).await;
    let answer = answer.map_err(|error| describe(error.to_string()))?;
    let location = answer
        .headers()
        .get(header::LOCATION)
        .and_then(|value| value.to_str().ok());
    Ok((answer.status(), location.map(str::to_owned)))
}

fn request(endpoint: &Endpoint, action: &HttpGetAction, product: &str) -> Result<Request<Bytes>, String> {
    let mut request = Request::get(&endpoint.path)
        .header(header::USER_AGENT, format!("{product}/1.{}", kubernetes::MINOR))
        .body(Bytes::new())
        .map_err(|error| error.to_string())?;
    let host = HeaderValue::from_bytes(endpoint.authority().as_bytes()).map_err(|error| error.to_string())?;
    let headers = request.headers_mut();
    headers.insert(header::HOST, host);
    headers.insert(header::ACCEPT, HeaderValue::from_static("*/*"));
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    let mut own = http::HeaderMap::new();
    for stated in &action.http_headers {
        let name = HeaderName::try_from(&stated.name)
            .map_err(|_| format!("`{}` is not a header name", stated.name))?;
        let value = HeaderValue::from_bytes(stated.value.as_bytes())
            .map_err(|_| format!("`{}` is not a header value", stated.value))?;
        own.append(name, value);
    }
    for name in own.keys() {
        headers.remove(name);
    }
    headers.extend(own);
    if headers.get(header::ACCEPT).is_some_and(HeaderValue::is_empty) {
        headers.remove(header::ACCEPT);
    }
    Ok(request)
}

impl Endpoint {
    fn authority(&self) -> String {
        let usual = if self.tls { 443 } else { 80 };
        if self.port == usual {
            self.host.clone()
        } else {
            format!("{}:{}", self.host, self.port)
        }
    }

    fn url(&self) -> String {
        format!(
            "{}://{}:{}{}",
            if self.tls { "https" } else { "http" },
            self.host,
            self.port,
            self.path
        )
    }

    /// The target of a Location header; `None` if it is invalid.
    fn redirected(&self, location: &str) -> Option<Self> {
        let uri: Uri = location.parse().ok()?;
        let path = uri.path_and_query().map_or("/", |path| path.as_str()).to_owned();
        let Some(host) = uri.host() else {
            return path.starts_with('/').then(|| Self { path, ..self.clone() });
        };
        let tls = uri.scheme_str().map_or(self.tls, |scheme| scheme == "https");
        let port = uri.port_u16().unwrap_or(if tls { 443 } else { 80 });
        Some(Self {
            tls,
            host: host.to_owned(),
            port,
            path,
        })
    }
}
