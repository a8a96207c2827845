//! [`ResourcePath`]: the path of a URL that names a resource.

use skep_api::ObjectKey;

/// `/apis/GROUP/VERSION[/watch][/namespaces/NAMESPACE]/PLURAL[/NAME[/SUBRESOURCE]]`, or `/api/VERSION/…` for the core group.
/// Missing parts are empty.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ResourcePath {
    pub group: String,
    pub version: String,
    /// The older way to write `?watch=true`.
    pub watch: bool,
    pub plural: String,
    pub key: ObjectKey,
    pub subresource: String,
    /// The path after the subresource, as it was sent: empty, or beginning with a slash.
    pub tail: String,
}

/// The segments of a path. Generated clients end some paths with a slash.
pub(crate) fn segments(path: &str) -> Vec<&str> {
    path.strip_prefix('/')
        .unwrap_or(path)
        .split_terminator('/')
        .collect()
}

impl ResourcePath {
    pub(crate) fn parse(path: &str) -> Option<Self> {
        let segments = segments(path);
        let (group, version, rest) = match segments.as_slice() {
            ["api", version, rest @ ..] => ("", *version, rest),
            ["apis", group, version, rest @ ..] => (*group, *version, rest),
            _ => return None,
        };
        let watched = rest.strip_prefix(&["watch"]);
        let (namespace, rest) = match watched.unwrap_or(rest) {
            own @ (["namespaces", _] | ["namespaces", _, "status" | "finalize"]) => ("", own),
            ["namespaces", namespace, rest @ ..] => (*namespace, rest),
            rest => ("", rest),
        };
        let beyond = rest.len().saturating_sub(3);
        let named = &segments[..segments.len() - beyond];
        if named.contains(&"") {
            return None;
        }
        let named_bytes: usize = named.iter().map(|segment| 1 + segment.len()).sum();
        Some(Self {
            group: group.to_owned(),
            version: version.to_owned(),
            watch: watched.is_some(),
            plural: (*rest.first()?).to_owned(),
            key: ObjectKey::new(decode(namespace), decode(rest.get(1).unwrap_or(&""))),
            subresource: (*rest.get(2).unwrap_or(&"")).to_owned(),
            tail: path.get(named_bytes..).unwrap_or_default().to_owned(),
        })
    }
}

/// Undoes percent-encoding.
fn decode(segment: &str) -> String {
    if !segment.contains('%') {
        return segment.to_owned();
    }
    // These three mean something in forms, but not in paths.
    let form = segment
        .replace('+', "%2B")
        .replace('&', "%26")
        .replace('=', "%3D");
    form_urlencoded::parse(form.as_bytes())
        .map(|(text, _)| text)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_name_resource_object_and_subresource() {
        for (path, expected) in [
            ("/api/v1/pods", "pods||"),
            ("/api/v1/namespaces/", "namespaces||"),
            ("/api/v1/namespaces/shop", "namespaces|shop|"),
            ("/api/v1/namespaces/shop/status", "namespaces|shop|status"),
            ("/api/v1/watch/namespaces/shop/pods", "pods|shop/|"),
            (
                "/apis/apps/v1/namespaces/shop/deployments/web/scale",
                "deployments|shop/web|scale",
            ),
            (
                "/apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Aa+b",
                "clusterroles|system:a+b|",
            ),
        ] {
            let parsed = ResourcePath::parse(path).unwrap();
            assert_eq!(
                format!("{}|{}|{}", parsed.plural, parsed.key, parsed.subresource),
                expected
            );
        }
    }

    #[test]
    fn the_path_behind_a_subresource_stays_as_it_was_sent() {
        for tail in ["", "/", "//a%2Fb/../c/"] {
            let parsed =
                ResourcePath::parse(&format!("/api/v1/namespaces/shop/pods/web:80/proxy{tail}")).unwrap();
            assert_eq!([parsed.subresource, parsed.tail], ["proxy", tail]);
        }
    }

    #[test]
    fn discovery_and_empty_segments_name_no_resource() {
        for path in [
            "/",
            "/api/v1",
            "/apis/apps/v1/",
            "/api/v1/watch",
            "/api/v1/namespaces//pods",
        ] {
            assert_eq!(ResourcePath::parse(path), None, "{path}");
        }
    }
}
