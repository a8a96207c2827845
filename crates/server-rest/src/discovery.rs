//! Discovery: `/version`, and the documents under `/api` and `/apis`, aggregated or one for each group and version.

use std::{cmp::Reverse, collections::BTreeMap};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use http::{
    HeaderMap, StatusCode,
    header::{ACCEPT, VARY},
};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use skep_api::{APIService, Kind, custom::version_priority, kubernetes};
use skep_state::State;

use crate::{
    Backend, Response,
    extension::{self, ResourceList},
    media::{self, Encoding},
    mime,
    resource::{Resource, api_version},
    response,
};

/// The `versionPriority` of the versions that skep serves itself; that of custom resources in Kubernetes.
const VERSION_PRIORITY: i32 = 100;

/// Versions of aggregated discovery, with the content types that clients compare.
const AGGREGATED: [(&str, &str); 2] = [
    (
        "v2",
        "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList",
    ),
    (
        "v2beta1",
        "application/json;g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList",
    ),
];

/// The document at `/version`. skep's own version is build metadata, which the version constraints of charts ignore.
pub(crate) fn version() -> Value {
    let architecture = match std::env::consts::ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    json!({
        "major": "1",
        "minor": kubernetes::MINOR.to_string(),
        "emulationMajor": "1",
        "emulationMinor": kubernetes::MINOR.to_string(),
        "gitVersion": format!("{}+skep.{}", kubernetes::version(), env!("CARGO_PKG_VERSION")),
        "gitCommit": "",
        "gitTreeState": "",
        "buildDate": "",
        "goVersion": "",
        "compiler": "rustc",
        "platform": format!("linux/{architecture}"),
    })
}

/// A group in one version.
struct Served<'a> {
    group: &'a str,
    version: &'a str,
    by: By<'a>,
}

enum By<'a> {
    Skep(&'a [Resource]),
    /// With its server's resource list, once that has been fetched.
    Extension(&'a APIService, ResourceList),
}

/// Answers a path of discovery; `None` for other paths, and for groups and versions that are not served.
pub(crate) async fn serve(backend: &dyn Backend, segments: &[&str], headers: &HeaderMap) -> Option<Response> {
    let state = &*backend.view();
    let mut all = sorted(state);
    if segments.len() < 3 && !media::discovers_removed_versions(headers) {
        all.retain(|resource| resource.alias.is_none_or(|alias| alias.conversion.is_some()));
    }
    let mut served = served(state, &all);
    let split = served.partition_point(|one| one.group.is_empty());
    let (core, named) = served.split_at_mut(split);
    if segments == ["apis"] && wants_aggregated(headers).is_some() {
        discover_extensions(backend, named).await;
    }
    let group = |name: &str| groups(named).find(|group| group[0].group == name);
    let (media_type, document) = match (segments, wants_aggregated(headers)) {
        (["api"], Some((version, media_type))) => (media_type, aggregated(state, core, version)),
        (["apis"], Some((version, media_type))) => (media_type, aggregated(state, named, version)),
        ([], _) => (mime::JSON, paths(named)),
        (["api"], None) => (
            mime::JSON,
            json!({"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []}),
        ),
        (["apis"], None) => {
            let groups: Value = groups(named).map(api_group).collect();
            (mime::JSON, typed("APIGroupList", json!({"groups": groups})))
        }
        (["api", "v1"], _) => (mime::JSON, resource_list(state, core.first()?)),
        (["apis", name], _) => (mime::JSON, typed("APIGroup", api_group(group(name)?))),
        (["apis", name, version], _) => {
            let served = group(name)?.iter().find(|served| served.version == *version)?;
            (mime::JSON, resource_list(state, served))
        }
        _ => return None,
    };
    let mut response = response::bytes(StatusCode::OK, media_type, document.to_string());
    response.headers_mut().insert(VARY, ACCEPT.into());
    Some(response)
}

fn wants_aggregated(headers: &HeaderMap) -> Option<(&'static str, &'static str)> {
    let ranges = media::ranges(headers, &ACCEPT).into_iter();
    ranges
        .filter(|range| {
            range.encoding() == Some(Encoding::Json) && range.parameter("as") == "APIGroupDiscoveryList"
        })
        .find_map(|range| {
            AGGREGATED
                .into_iter()
                .find(|(version, _)| *version == range.parameter("v"))
        })
}

/// Clients resolve an ambiguous name to the first group and version that has it, so built-in groups come first. A group
/// with a kind that [yields its name](Kind::yields_name) to an installed kind comes last.
fn sorted(state: &State) -> Vec<Resource> {
    let mut all = Resource::all(state);
    let is_built_in = |group: &str| Kind::ALL.iter().any(|kind| kind.group() == group);
    let is_shadowed = |kind: &Kind| {
        let mut custom = state.catalog().definitions().filter(|one| !one.is_bundled());
        kind.yields_name() && custom.any(|definition| definition.kind().is_called(kind.plural()))
    };
    let last = Kind::ALL.into_iter().find(is_shadowed).map(Kind::group);
    all.sort_by_cached_key(|resource| {
        (
            last == Some(resource.group),
            !is_built_in(resource.group),
            resource.group,
            version_priority(&resource.version),
            resource.plural,
        )
    });
    all
}

/// The versions of a group stand together. Groups that only extension servers have come last, by their priority.
fn served<'a>(state: &'a State, all: &'a [Resource]) -> Vec<Served<'a>> {
    let versions =
        all.chunk_by(|first, second| first.group == second.group && first.version == second.version);
    let own = versions.map(|resources| Served {
        group: resources[0].group,
        version: &resources[0].version,
        by: By::Skep(resources),
    });
    let mut served: Vec<_> = own.collect();
    let mut services: Vec<_> = extension::in_effect(state).collect();
    services.sort_by_key(|service| Reverse(service.spec.group_priority_minimum));
    for service in services {
        let group = service.spec.group.as_str();
        let version = service.spec.version.as_str();
        served.retain(|one| (one.group, one.version) != (group, version));
        let last = served.iter().rposition(|one| one.group == group);
        let by = By::Extension(service, None);
        served.insert(
            last.map_or(served.len(), |last| last + 1),
            Served { group, version, by },
        );
    }
    for group in served.chunk_by_mut(|first, second| first.group == second.group) {
        group.sort_by_key(|one| {
            let priority = one
                .service()
                .map_or(VERSION_PRIORITY, |service| service.spec.version_priority);
            (Reverse(priority), version_priority(one.version))
        });
    }
    served
}

async fn discover_extensions(backend: &dyn Backend, served: &mut [Served<'_>]) {
    let services: Vec<_> = served.iter().filter_map(Served::service).collect();
    let mut answers = extension::discover_all(backend, &services).await.into_iter();
    for one in served {
        if let By::Extension(_, listed) = &mut one.by {
            *listed = answers.next().flatten();
        }
    }
}

impl<'a> Served<'a> {
    fn service(&self) -> Option<&'a APIService> {
        match self.by {
            By::Skep(_) => None,
            By::Extension(service, _) => Some(service),
        }
    }

    fn api_version(&self) -> String {
        api_version(self.group, self.version)
    }

    /// The entries of its `APIResourceList`; `None` if they are unknown.
    fn entries(&self, state: &State) -> Option<Vec<Value>> {
        match &self.by {
            By::Skep(resources) => Some(
                resources
                    .iter()
                    .flat_map(|resource| entries(state, resource))
                    .collect(),
            ),
            By::Extension(_, listed) => listed.as_deref().map(<[_]>::to_vec),
        }
    }
}

fn groups<'a, 'b>(served: &'a [Served<'b>]) -> impl Iterator<Item = &'a [Served<'b>]> {
    served.chunk_by(|first, second| first.group == second.group)
}

fn typed(kind: &str, mut document: Value) -> Value {
    document["apiVersion"] = "v1".into();
    document["kind"] = kind.into();
    document
}

fn paths(named: &[Served<'_>]) -> Value {
    let fixed = [
        "/.well-known/openid-configuration",
        "/api",
        "/api/v1",
        "/apis",
        "/healthz",
        "/livez",
        "/openapi/v2",
        "/openapi/v3",
        "/openid/v1/jwks",
        "/readyz",
        "/version",
    ];
    let served = named
        .iter()
        .map(|served| format!("/apis/{}", served.api_version()));
    json!({"paths": fixed.into_iter().map(str::to_owned).chain(served).collect::<Value>()})
}

fn api_group(group: &[Served<'_>]) -> Value {
    let version =
        |served: &Served<'_>| json!({"groupVersion": served.api_version(), "version": served.version});
    json!({
        "name": group[0].group,
        "versions": group.iter().map(version).collect::<Value>(),
        "preferredVersion": version(&group[0]),
    })
}

fn resource_list(state: &State, served: &Served<'_>) -> Value {
    typed(
        "APIResourceList",
        json!({"groupVersion": served.api_version(), "resources": served.entries(state)}),
    )
}

/// The entries of a resource and its subresources.
fn entries(state: &State, resource: &Resource) -> Vec<Value> {
    let entry = |name: &str, singular: &str, verbs: &[&str]| {
        json!({
            "name": name, "singularName": singular, "namespaced": resource.namespaced, "kind": resource.kind, "verbs": verbs,
        })
    };
    let mut own = entry(resource.plural, &resource.singular(), resource.verbs());
    let categories = resource.stored_kind().map_or(&[][..], Kind::categories);
    for (field, names) in [("shortNames", resource.short_names()), ("categories", categories)] {
        if !names.is_empty() {
            own[field] = names.into();
        }
    }
    if let Some(kind) = resource.stored_kind() {
        own["storageVersionHash"] = storage_version_hash(state, kind).into();
    }
    let subresources = resource.subresources(state).into_iter().map(|subresource| {
        let mut entry = entry(
            &format!("{}/{}", resource.plural, subresource.name),
            "",
            subresource.verbs(),
        );
        if let Some((group, kind)) = subresource.document {
            entry["kind"] = kind.into();
            if !group.is_empty() {
                entry["group"] = group.into();
                entry["version"] = "v1".into();
            }
        }
        entry
    });
    [own].into_iter().chain(subresources).collect()
}

/// Changes with the version in which the kind is stored, which tells tools to migrate its objects.
fn storage_version_hash(state: &State, kind: Kind) -> String {
    let storage = state
        .catalog()
        .definition(kind)
        .and_then(|definition| definition.resource().storage());
    let version = storage.map_or(kind.version(), |version| &version.name);
    STANDARD.encode(&Sha256::digest(format!("{}/{version}/{}", kind.group(), kind.as_str()))[..8])
}

fn aggregated(state: &State, served: &[Served<'_>], discovery_version: &str) -> Value {
    let version = |served: &Served<'_>| match served.entries(state) {
        Some(entries) => {
            json!({"version": served.version, "resources": nested(served, &entries), "freshness": "Current"})
        }
        None => json!({"version": served.version, "freshness": "Stale"}),
    };
    let group = |group: &[Served<'_>]| {
        let versions: Value = group.iter().map(version).collect();
        json!({"metadata": {"name": group[0].group}, "versions": versions})
    };
    json!({
        "apiVersion": api_version("apidiscovery.k8s.io", discovery_version),
        "kind": "APIGroupDiscoveryList",
        "metadata": {},
        "items": groups(served).map(group).collect::<Value>(),
    })
}

/// Entries in the form of aggregated discovery, where a resource holds its subresources. Servers of metrics list
/// subresources without their resource, which then has no kind.
fn nested(served: &Served<'_>, entries: &[Value]) -> Vec<Value> {
    let mut resources = BTreeMap::new();
    for entry in entries {
        // One entry of the wrong type would make the whole document unreadable.
        let text = |field: &str| entry[field].as_str().filter(|text| !text.is_empty());
        let words = |field: &str| {
            entry[field]
                .as_array()
                .into_iter()
                .flatten()
                .filter(|word| word.is_string())
                .cloned()
                .collect::<Vec<_>>()
        };
        let Some(name) = text("name") else { continue };
        let (plural, subresource) = name.split_once('/').unwrap_or((name, ""));
        let kind = json!({
            "group": text("group").unwrap_or(served.group),
            "version": text("version").unwrap_or(served.version),
            "kind": text("kind").unwrap_or_default(),
        });
        let resource = resources.entry(plural).or_insert_with(|| {
            let scope = if entry["namespaced"] == true {
                "Namespaced"
            } else {
                "Cluster"
            };
            json!({"resource": plural, "responseKind": {}, "scope": scope, "verbs": [], "subresources": []})
        });
        if subresource.is_empty() {
            resource["responseKind"] = kind;
            resource["singularResource"] = text("singularName").unwrap_or_default().into();
            for field in ["verbs", "shortNames", "categories"] {
                if entry.get(field).is_some() {
                    resource[field] = words(field).into();
                }
            }
        } else if let Some(all) = resource["subresources"].as_array_mut() {
            all.push(json!({"subresource": subresource, "responseKind": kind, "verbs": words("verbs")}));
        }
    }
    resources.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_of_a_storage_version_is_that_of_kube_apiserver() {
        assert_eq!(storage_version_hash(&State::default(), Kind::Pod), "xPOwRZ+Yhw8=");
    }
}
