//! Extension servers: an APIService directs the requests for a group and version to a Service.

mod cache;
mod resources;
mod schemas;

use http::{HeaderMap, HeaderName, HeaderValue, StatusCode, request::Parts};
use skep_access::{Attributes, User};
use skep_api::{APIService, ConditionStatus, Kind, ObjectKey};
use skep_state::State;
use tonic::body::Body;

pub use self::{
    cache::Cache,
    resources::{RequestError, get, request, resources},
};
pub(crate) use self::{cache::ResourceList, resources::discover_all, schemas::schemas};
use crate::{
    ApiError, Backend, Response, Result, call,
    path::{self, ResourcePath},
    query::Query,
    relay::{self, Relayed},
};

/// The header with the caller's name. Extension servers believe it, and the others, if it comes from the front proxy.
pub const USER_HEADER: &str = "X-Remote-User";
/// The header with the caller's uid.
pub const UID_HEADER: &str = "X-Remote-Uid";
/// The header with one of the caller's groups.
pub const GROUP_HEADER: &str = "X-Remote-Group";
/// The beginning of the headers with the caller's other attributes.
pub const EXTRA_HEADERS: &str = "X-Remote-Extra-";

/// The condition of an APIService whose server answers.
pub const AVAILABLE: &str = "Available";

/// The message of that condition for an APIService without a Service.
pub const LOCAL_MESSAGE: &str = "Local APIServices are always available";

/// The group in which skep answers while no extension server does.
const METRICS: &str = "metrics.k8s.io";

/// True if no APIService can take over the group: the cluster depends on its own answers there.
pub fn is_reserved(group: &str) -> bool {
    matches!(
        group,
        "authentication.k8s.io" | "authorization.k8s.io" | "events.k8s.io"
    ) || Kind::ALL.iter().any(|kind| kind.group() == group)
}

/// True if the APIService's server answered when it was last checked.
pub fn is_available(service: &APIService) -> bool {
    let mut conditions = service.status.conditions.iter();
    conditions.any(|condition| condition.r#type == AVAILABLE && condition.status == ConditionStatus::True)
}

/// The APIServices that decide about their group and version.
pub(crate) fn in_effect(state: &State) -> impl Iterator<Item = &APIService> {
    state
        .list::<APIService>(None)
        .filter(|service| has_effect(service))
}

/// The APIService in effect for the group and version of a path.
pub(crate) fn serving(state: &State, path: &str) -> Option<APIService> {
    let mut segments = path.strip_prefix("/apis/")?.split('/');
    let group = segments.next()?;
    let version = segments.next()?;
    let service = state.get::<APIService>(&ObjectKey::cluster(format!("{version}.{group}")))?;
    (service.spec.group == group && has_effect(service)).then(|| service.clone())
}

fn has_effect(service: &APIService) -> bool {
    let group = &service.spec.group;
    service.spec.service.is_some() && !is_reserved(group) && (group != METRICS || is_available(service))
}

/// Authorizes a request, and passes it on in the caller's name.
pub(crate) async fn forward(
    backend: &dyn Backend,
    service: &APIService,
    head: Parts,
    body: Body,
) -> Result<Response> {
    backend.authorize(&attributes(&head)?)?;
    if !is_available(service) {
        let name = &service.metadata.name;
        let message = format!("service unavailable: `kubectl describe apiservice {name}` says why");
        return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, message));
    }
    let connection = backend
        .extension(service)
        .await
        .map_err(|error| relay::unreachable(&error))?;
    let url = head.uri.path_and_query().cloned().map_or_default(Into::into);
    let mut relayed = Relayed::new(head, body, url);
    introduce(&backend.caller().user, relayed.request.headers_mut())?;
    relayed.send(connection).await
}

fn attributes(head: &Parts) -> Result<Attributes> {
    let text = head.uri.path();
    let segments = path::segments(text);
    if segments.len() == 3 {
        let verb = head.method.as_str().to_ascii_lowercase();
        return Ok(Attributes::path(&verb, &format!("/{}", segments.join("/"))));
    }
    // The server might resolve dots, and so serve another path than the one that was authorized.
    let path =
        ResourcePath::parse(text).filter(|_| !segments.iter().any(|segment| matches!(*segment, "." | "..")));
    let path = path.ok_or_else(|| ApiError::not_found(format!("{text} names no resource")))?;
    let verb = call::verb(
        &head.method,
        &path,
        &Query::parse(head.uri.query().unwrap_or_default()),
    );
    let verb = verb.ok_or_else(|| {
        ApiError::new(
            StatusCode::METHOD_NOT_ALLOWED,
            format!("{} is not supported on {text}", head.method),
        )
    })?;
    Ok(Attributes::resource(verb, &path.group, &path.plural)
        .in_namespace(&path.key.namespace)
        .named(&path.key.name)
        .subresource(&path.subresource))
}

fn introduce(user: &User, headers: &mut HeaderMap) -> Result<()> {
    let uid = Some(&user.uid).filter(|uid| !uid.is_empty());
    let mut all = vec![(USER_HEADER.to_owned(), &user.name)];
    all.extend(uid.map(|uid| (UID_HEADER.to_owned(), uid)));
    all.extend(user.groups.iter().map(|group| (GROUP_HEADER.to_owned(), group)));
    for (key, values) in &user.extra {
        let key: String = form_urlencoded::byte_serialize(key.as_bytes()).collect();
        all.extend(
            values
                .iter()
                .map(|value| (format!("{EXTRA_HEADERS}{}", key.replace('+', "%20")), value)),
        );
    }
    for (name, value) in all {
        let header = HeaderName::try_from(&name)
            .ok()
            .zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let (name, value) =
            header.ok_or_else(|| ApiError::bad_request(format!("{name}: {value:?} fits in no header")))?;
        headers.append(name, value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn only_the_discovery_document_is_authorized_as_a_path() {
        let requested = |url: &str| {
            let head = Request::get(url).body(()).unwrap().into_parts().0;
            attributes(&head).map_or_else(|error| error.code.to_string(), |requested| requested.to_string())
        };
        assert_eq!(requested("/apis/g/v1/"), r#"get path "/apis/g/v1""#);
        assert_eq!(
            requested("/apis/g/v1/namespaces/shop/pods/*/load"),
            r#"get resource "pods/load" in API group "g" in the namespace "shop""#
        );
        for url in ["/apis/g/v1//keys", "/apis/g/v1/toys/../keys"] {
            assert_eq!(requested(url), "404 Not Found");
        }
    }
}
