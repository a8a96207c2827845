//! Content negotiation: the headers `Accept` and `Accept-Encoding`.

use http::{
    HeaderMap, HeaderName, StatusCode,
    header::{ACCEPT, ACCEPT_ENCODING, USER_AGENT},
};

use crate::{
    ApiError, Result,
    mime::{JSON, YAML},
    protobuf,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Encoding {
    Json,
    Yaml,
    Protobuf,
}

/// The representation of objects in a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Form {
    Whole,
    Metadata(Meta),
    Table(Meta),
}

/// The version of the group `meta.k8s.io`; its documents are the same in both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Meta {
    V1,
    V1Beta1,
}

/// An entry of an `Accept` header, such as `application/json;as=Table;v=v1;g=meta.k8s.io`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Range<'a>(pub &'a str);

impl Encoding {
    pub(crate) fn media_type(self) -> &'static str {
        match self {
            Self::Json => JSON,
            Self::Yaml => YAML,
            Self::Protobuf => protobuf::MEDIA_TYPE,
        }
    }
}

impl Meta {
    pub(crate) fn api_version(self) -> &'static str {
        match self {
            Self::V1 => "meta.k8s.io/v1",
            Self::V1Beta1 => "meta.k8s.io/v1beta1",
        }
    }
}

impl<'a> Range<'a> {
    /// The media type without its parameters.
    pub(crate) fn essence(self) -> String {
        self.0
            .split(';')
            .next()
            .unwrap_or_default()
            .trim()
            .to_ascii_lowercase()
    }

    /// Empty if the parameter is missing.
    pub(crate) fn parameter(self, name: &str) -> &'a str {
        let mut parameters = self.0.split(';').filter_map(|part| part.trim().split_once('='));
        parameters
            .find(|(other, _)| *other == name)
            .map_or("", |(_, value)| value)
    }

    pub(crate) fn encoding(self) -> Option<Encoding> {
        match self.essence().as_str() {
            JSON | "application/*" | "*/*" | "" => Some(Encoding::Json),
            YAML => Some(Encoding::Yaml),
            protobuf::MEDIA_TYPE => Some(Encoding::Protobuf),
            _ => None,
        }
    }

    fn form(self) -> Option<Form> {
        let version = match (self.parameter("g"), self.parameter("v")) {
            ("meta.k8s.io", "v1") => Some(Meta::V1),
            ("meta.k8s.io", "v1beta1") => Some(Meta::V1Beta1),
            _ => None,
        };
        match self.parameter("as") {
            "" => Some(Form::Whole),
            "Table" => version.map(Form::Table),
            "PartialObjectMetadata" | "PartialObjectMetadataList" => version.map(Form::Metadata),
            _ => None,
        }
    }

    fn quality(self) -> f32 {
        self.parameter("q").parse().unwrap_or(1.0)
    }
}

/// The acceptable entries of a header, the preferred one first.
pub(crate) fn ranges<'a>(headers: &'a HeaderMap, name: &HeaderName) -> Vec<Range<'a>> {
    let values = headers
        .get_all(name)
        .into_iter()
        .filter_map(|value| value.to_str().ok());
    let ranges = values.flat_map(|value| value.split(',')).map(Range);
    let mut ranges: Vec<_> = ranges.filter(|range| range.quality() > 0.0).collect();
    ranges.sort_by(|first, second| second.quality().total_cmp(&first.quality()));
    ranges
}

/// The first combination that the client accepts and the server offers.
pub(crate) fn negotiate(
    headers: &HeaderMap,
    offers: impl Fn(Form, Encoding) -> bool,
) -> Result<(Form, Encoding)> {
    if !headers.contains_key(ACCEPT) {
        return Ok((Form::Whole, Encoding::Json));
    }
    let mut accepted = ranges(headers, &ACCEPT)
        .into_iter()
        .filter_map(|range| range.form().zip(range.encoding()));
    accepted
        .find(|(form, encoding)| offers(*form, *encoding))
        .ok_or_else(|| {
            let all = [Encoding::Json, Encoding::Yaml, Encoding::Protobuf].into_iter();
            let offered: Vec<_> = all
                .filter(|encoding| offers(Form::Whole, *encoding))
                .map(Encoding::media_type)
                .collect();
            let message = format!("Accept: this answer is only available as {}", offered.join(", "));
            ApiError::new(StatusCode::NOT_ACCEPTABLE, message)
        })
}

/// True if protobuf comes first, for objects as they are.
pub(crate) fn prefers_protobuf(headers: &HeaderMap) -> bool {
    let first = ranges(headers, &ACCEPT)
        .into_iter()
        .find(|range| range.form() == Some(Form::Whole));
    first.and_then(Range::encoding) == Some(Encoding::Protobuf)
}

/// True for the official Java client, which since version 20 refuses an object with a field that it does not know. Spring Cloud
/// Kubernetes gives it a name of its own.
pub(crate) fn refuses_extensions(headers: &HeaderMap) -> bool {
    let agent = header(headers, USER_AGENT.as_str());
    agent.starts_with("Kubernetes Java Client/")
        || agent.starts_with("Spring-Cloud-Kubernetes-Application")
        || agent.starts_with("OpenAPI-Generator/") && agent.ends_with("/java")
}

/// True for a client that may apply manifests with versions that Kubernetes has removed. Other programs that are built on
/// client-go resolve a bare kind by discovery, and fail if it has two versions.
pub(crate) fn discovers_removed_versions(headers: &HeaderMap) -> bool {
    const APPLIERS: [&str; 6] = [
        "kubectl",
        "helm",
        "kustomize-controller",
        "argocd",
        "fleet",
        "terraform",
    ];
    let agent = header(headers, USER_AGENT.as_str()).to_ascii_lowercase();
    let only_lists = header(headers, "kubectl-command").starts_with("kubectl api-");
    !only_lists && (!agent.contains(") kubernetes/") || APPLIERS.iter().any(|name| agent.starts_with(name)))
}

fn header<'a>(headers: &'a HeaderMap, name: &str) -> &'a str {
    headers
        .get(name)
        .and_then(|value| value.to_str().ok())
        .unwrap_or_default()
}

pub(crate) fn accepts_gzip(headers: &HeaderMap) -> bool {
    ranges(headers, &ACCEPT_ENCODING)
        .iter()
        .any(|range| range.essence() == "gzip")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn without_protobuf(accept: &str) -> Option<(Form, Encoding)> {
        let headers = HeaderMap::from_iter([(ACCEPT, accept.parse().unwrap())]);
        negotiate(&headers, |_, encoding| encoding != Encoding::Protobuf).ok()
    }

    #[test]
    fn the_best_offered_entry_wins() {
        for (accept, expected) in [
            (
                "application/json;as=Table;v=v1;g=meta.k8s.io,application/json",
                Some((Form::Table(Meta::V1), Encoding::Json)),
            ),
            (
                "application/vnd.kubernetes.protobuf, */*",
                Some((Form::Whole, Encoding::Json)),
            ),
            (
                "application/json; q=0.5, application/yaml",
                Some((Form::Whole, Encoding::Yaml)),
            ),
            ("application/json;as=Table;v=v9;g=meta.k8s.io", None),
            ("text/html, application/json;q=0", None),
        ] {
            assert_eq!(without_protobuf(accept), expected, "{accept}");
        }
    }
}
