//! The subresource `proxy` of pods, Services and nodes: `…/[SCHEME:]NAME[:PORT]/proxy/PATH`.

mod links;

use http::{
    HeaderValue, Method, StatusCode, Uri,
    header::{ACCEPT_ENCODING, LOCATION},
};
use serde_json::json;
use skep_api::{Object, ObjectKey, Pod, Service, well_known::KUBELET_PORT};
use skep_http::Trust;
use tonic::body::Body;

use self::links::Links;
use crate::{
    ApiError, Destination, Response, Result,
    call::Call,
    relay::{self, Relayed},
    response,
};

/// `[SCHEME:]NAME[:PORT]`.
#[derive(Debug, PartialEq, Eq)]
struct Address<'a> {
    is_tls: bool,
    name: &'a str,
    /// A number, a name, or empty.
    port: &'a str,
}

/// Answers an authorized request.
pub(crate) async fn serve(call: Call, body: Body) -> Result<Response> {
    let address = Address::parse(&call.key.name)?;
    let key = ObjectKey::new(&call.key.namespace, address.name);
    let state = call.backend.read().await?;
    let object = call
        .resource
        .stored_kind()
        .and_then(|kind| state.object(kind, &key))
        .cloned();
    let object = object.ok_or_else(|| call.resource.missing(address.name))?;
    drop(state);
    let options = json!({ "apiVersion": "v1", "kind": call.document_type().1, "path": call.tail });
    call.backend.admit_proxy(object.kind(), &key, options).await?;

    let path = call.head.uri.path();
    let query = call
        .head
        .uri
        .query()
        .map_or_else(String::new, |query| format!("?{query}"));
    let is_read = matches!(call.head.method, Method::GET | Method::HEAD);
    if call.tail.is_empty() && is_read && !call.head.headers.contains_key(http::header::UPGRADE) {
        // Relative links of the first page need the slash.
        return Ok(moved(&format!("{path}/{query}")));
    }
    let destination = match &*object {
        Object::Pod(pod) => Destination::Pod(key, pod_port(pod, address.port)?),
        Object::Service(service) => Destination::Service(key, service_port(service, address.port)?),
        _ => return kubelet(&call, &address, is_read),
    };
    let url = format!("/{}{query}", call.tail.strip_prefix('/').unwrap_or_default());
    let url: Uri = url
        .parse()
        .map_err(|error| ApiError::bad_request(format!("the path behind proxy: {error}")))?;
    let mut connection = call
        .backend
        .dial(destination)
        .await
        .map_err(|error| relay::unreachable(&error))?;
    if address.is_tls {
        // As in Kubernetes: the connection leads to the pod, whatever its certificate names.
        let handshake = Trust::Any.handshake(connection, "localhost").await;
        connection = handshake.map_err(|error| relay::unreachable(&format!("TLS failed: {error}")))?;
    }
    let forwarded = HeaderValue::from_bytes(path.as_bytes()).expect("a path is printable");
    let prefix = path[..path.len() - call.tail.len()].to_owned();
    let mut relayed = Relayed::new(call.head, body, url);
    let headers = relayed.request.headers_mut();
    // Links cannot be rewritten in a compressed page.
    headers.remove(ACCEPT_ENCODING);
    headers.insert("x-forwarded-uri", forwarded);
    let links = Links::new(prefix, headers);
    links.rewrite(relayed.send(connection).await?).await
}

impl<'a> Address<'a> {
    fn parse(text: &'a str) -> Result<Self> {
        let (scheme, name, port) = match text.split(':').collect::<Vec<_>>()[..] {
            [name] => ("", name, ""),
            [name, port] => ("", name, port),
            [scheme @ ("" | "http" | "https"), name, port] => (scheme, name, port),
            _ => {
                let message = format!("`{text}` is not NAME, NAME:PORT, http:NAME:PORT or https:NAME:PORT");
                return Err(ApiError::bad_request(message));
            }
        };
        Ok(Self {
            is_tls: scheme == "https",
            name,
            port,
        })
    }
}

/// Without a port, the first that the pod declares, or else 80.
fn pod_port(pod: &Pod, stated: &str) -> Result<u16> {
    let mut declared = pod.spec.containers.iter().flat_map(|container| &container.ports);
    let number = match stated {
        "" => Some(declared.next().map_or(80, |port| port.container_port)),
        _ => stated
            .parse()
            .ok()
            .or_else(|| Some(declared.find(|port| port.name == stated)?.container_port)),
    };
    let number = number.and_then(|number| u16::try_from(number).ok());
    number.ok_or_else(|| {
        ApiError::bad_request(format!(
            "`{stated}` is no port of the pod: write a number from 1 to 65535"
        ))
    })
}

/// Without a port, the one that has no name.
fn service_port(service: &Service, stated: &str) -> Result<u16> {
    let mut ports = service.spec.ports.iter();
    let port = ports.find(|port| port.name == stated || stated.parse() == Ok(port.port));
    port.and_then(|port| u16::try_from(port.port).ok()).ok_or_else(|| {
        let name = &service.metadata.name;
        let message = format!(
            "no endpoints available for service {name:?}: it has no port `{stated}`; write NAME:PORT with a port's name or number"
        );
        ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message)
    })
}

fn kubelet(call: &Call, address: &Address<'_>, is_read: bool) -> Result<Response> {
    if !address.port.is_empty() && address.port.parse() != Ok(KUBELET_PORT) {
        let message = format!(
            "port {} of a node is not proxied: use the proxy of the pod that listens there",
            address.port
        );
        return Err(ApiError::bad_request(message));
    }
    if !is_read {
        return Err(ApiError::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "a node's pages are read with GET",
        ));
    }
    call.backend.kubelet(address.name, &call.tail)
}

fn moved(location: &str) -> Response {
    let mut response = response::bytes(StatusCode::MOVED_PERMANENTLY, response::TEXT, "");
    response
        .headers_mut()
        .extend(HeaderValue::from_bytes(location.as_bytes()).map(|location| (LOCATION, location)));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_has_a_name_and_may_have_a_scheme_and_a_port() {
        let parsed = |text| Address::parse(text).map(|to| (to.is_tls, to.name, to.port)).ok();
        assert_eq!(parsed("web"), Some((false, "web", "")));
        assert_eq!(parsed("web:http"), Some((false, "web", "http")));
        assert_eq!(parsed("https:web:"), Some((true, "web", "")));
        assert_eq!(parsed("ftp:web:21"), None);
    }
}
