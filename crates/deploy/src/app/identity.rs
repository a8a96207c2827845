//! Decides which application a release belongs to. Pure.
//!
//! A wrong guess would prune another application's objects. So a release without a stated name continues an application only
//! if both have the same origin and share an object.

use anyhow::bail;
use serde_json::Value;
use skep_api::{Application, ApplicationRelease, ReleaseMethod, names, stack::object_name};

use super::{Content, project::StoredProject};
use crate::authority::RecordRef;

/// Leaves room for a number within the 63 characters of a name.
const STEM_CHARS_MAX: usize = 56;

/// Where a release comes from.
#[derive(Clone, Debug)]
pub struct Origin {
    /// The application that the user has named.
    pub app: Option<String>,
    /// The identifier that the releases of one application have in common.
    pub(crate) series: String,
    /// This release, for people.
    pub(crate) source: String,
    pub(crate) method: ReleaseMethod,
    /// The name of a new application.
    stem: String,
    /// The files of a stack, for the release to keep.
    pub(crate) project: Option<Box<StoredProject>>,
    /// The records that the objects or files of a stack were read from.
    pub(crate) records: Vec<RecordRef>,
}

/// The parts of a release that distinguish applications.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReleaseIdentity<'a> {
    /// Manifests without a namespace get that of the application.
    pub manifests: &'a [Value],
    /// As `NAMESPACE/NAME`.
    pub charts: &'a [String],
}

impl Origin {
    /// A bundle with this name and short id; `shop-1.4` and `shop-2` are of the same series.
    pub(crate) fn bundle(name: &str, id: &str) -> Self {
        let stem = without_version(name);
        Self {
            source: ApplicationRelease::bundle_source(name, id),
            ..Self::new(format!("bundle {stem}"), ReleaseMethod::Manifests, stem)
        }
    }

    /// Manifests from these arguments, of which the first is a path.
    pub fn manifests(arguments: &[String]) -> Self {
        let path = std::path::Path::new(arguments.first().map_or("", String::as_str));
        let stem = path.file_stem().unwrap_or_default().to_string_lossy();
        Self::new(
            format!("manifests {}", arguments.join(" ")),
            ReleaseMethod::Manifests,
            &stem,
        )
    }

    pub(crate) fn chart(release: &str) -> Self {
        Self::new(format!("chart {release}"), ReleaseMethod::Helm, release)
    }

    /// The Compose files of the stack with this name.
    pub fn stack(name: &str) -> Self {
        Self::new(format!("stack {name}"), ReleaseMethod::Stack, name)
    }

    /// A further release of an application.
    pub fn next_of(app: &Application, method: ReleaseMethod, source: String) -> Self {
        Self {
            app: Some(app.metadata.name.clone()),
            source,
            ..Self::new(app.spec.origin.clone(), method, "")
        }
    }

    /// The same, with the files that a stack is converted from.
    #[must_use]
    pub fn with_project(self, project: Option<StoredProject>) -> Self {
        Self {
            project: project.map(Box::new),
            ..self
        }
    }

    /// The same, for a stack that is made from this stored content.
    pub(crate) fn with_records_of(self, content: &Content) -> Self {
        Self {
            records: content.records.clone(),
            ..self
        }
    }

    fn new(series: String, method: ReleaseMethod, stem: &str) -> Self {
        let stem: String = object_name(stem).chars().take(STEM_CHARS_MAX).collect();
        Self {
            app: None,
            project: None,
            records: Vec::new(),
            source: series.clone(),
            series,
            method,
            stem: Some(stem.trim_end_matches('-'))
                .filter(|stem| !stem.is_empty())
                .unwrap_or("app")
                .to_owned(),
        }
    }

    /// The name of the release's application among those of its namespace: one of these, or a free one.
    pub(crate) fn choose(&self, apps: &[&Application], traits: ReleaseIdentity<'_>) -> String {
        if let Some(name) = &self.app {
            return name.clone();
        }
        let is_continued = |app: &&&Application| {
            app.spec.origin == self.series
                && (self.method != ReleaseMethod::Manifests || overlaps(app, traits))
        };
        if let Some(app) = apps.iter().find(is_continued) {
            return app.metadata.name.clone();
        }
        let numbered = (2..=apps.len() + 1).map(|number| format!("{}-{number}", self.stem));
        let mut names = [self.stem.clone()].into_iter().chain(numbered);
        names
            .find(|name| apps.iter().all(|app| app.metadata.name != *name))
            .expect("there are more names than applications")
    }
}

/// For the flag `--app`.
///
/// # Errors
/// If no application can have this name.
pub fn check_name(name: &str) -> anyhow::Result<String> {
    match names::dns_label(name) {
        Some(problem) => bail!("{problem}"),
        None => Ok(name.to_owned()),
    }
}

/// Applications for two namespaces often share a ClusterRole or a definition: these count only if there is nothing else.
fn overlaps(app: &Application, traits: ReleaseIdentity<'_>) -> bool {
    let spec = &app.spec;
    let objects = &app.spec.objects;
    let is_cluster_wide = spec.charts.is_empty() && objects.iter().all(|object| object.namespace.is_empty());
    let is_listed = |manifest: &Value| {
        let text = |pointer| manifest.pointer(pointer).and_then(Value::as_str);
        let namespace = if is_cluster_wide {
            ""
        } else {
            text("/metadata/namespace").unwrap_or(&app.metadata.namespace)
        };
        let group = text("/apiVersion")
            .and_then(|version| version.split_once('/'))
            .map_or("", |(group, _)| group);
        let identity = (
            namespace,
            text("/kind").unwrap_or_default(),
            text("/metadata/name").unwrap_or_default(),
            group,
        );
        spec.position(identity).is_ok()
    };
    is_cluster_wide && objects.is_empty()
        || traits.charts.iter().any(|chart| spec.charts.contains(chart))
        || traits.manifests.iter().any(is_listed)
}

/// Up to the first word that is a version or a date; else without trailing digits.
fn without_version(name: &str) -> &str {
    let is_separator = |c: char| !c.is_alphanumeric();
    let is_version = |rest: &str| {
        let word = rest.split(is_separator).next().unwrap_or_default();
        let digits = word.strip_prefix(['v', 'V']).unwrap_or(word);
        !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
    };
    let starts = name
        .match_indices(is_separator)
        .map(|(at, separator)| at + separator.len());
    match [0].into_iter().chain(starts).find(|at| is_version(&name[*at..])) {
        Some(at) => name[..at].trim_end_matches(is_separator),
        None => name.trim_end_matches(|c: char| c.is_ascii_digit()),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::{ApplicationObject, Kind};

    use super::*;

    #[test]
    fn versions_and_dates_are_no_part_of_a_name() {
        let names = [
            "shop",
            "shop-2",
            "shop_v1.4.0-rc1",
            "shop2",
            "shop 2026-03-01",
            "k8s-2fa-3",
            "1.0.0",
            "läden·7",
        ];
        assert_eq!(
            names.map(without_version),
            ["shop", "shop", "shop", "shop", "shop", "k8s-2fa", "", "läden"]
        );
    }

    #[test]
    fn a_release_continues_only_an_application_of_its_origin_with_which_it_shares_an_object() {
        let mut app = Application::default();
        (app.metadata.name, app.metadata.namespace, app.spec.origin) =
            ("shop".into(), "default".into(), "bundle shop".into());
        app.spec.objects = vec![
            ApplicationObject::new(Kind::ClusterRole, "", "web"),
            ApplicationObject::new(Kind::Deployment, "default", "web"),
        ];
        let chosen = |bundle: &str, kind: Kind| {
            let manifests = [
                json!({"apiVersion": kind.api_version(), "kind": kind.as_str(), "metadata": {"name": "web"}}),
            ];
            Origin::bundle(bundle, "").choose(
                &[&app],
                ReleaseIdentity {
                    manifests: &manifests,
                    charts: &[],
                },
            )
        };
        assert_eq!(chosen("shop-9", Kind::Deployment), "shop");
        assert_eq!(chosen("shop-9", Kind::ClusterRole), "shop-2");
        assert_eq!(chosen("Shop Hotfix", Kind::Deployment), "shop-hotfix");
        assert_eq!(chosen("1.0", Kind::Deployment), "app");
    }
}
