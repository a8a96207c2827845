//! [`Cluster`]: the applications that follow from a root, with their objects, as far as this repository has them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use skep_api::{
    ApplicationSource, FromValue as _, Object, Reason, SourceType, Unimplemented,
    admit::{self, Validation},
    custom::Catalog,
    format,
};
use skep_deploy_render::{NotFetched, Offline, Renderer, source_type};

use super::Rewritten;
use crate::{
    Notes, Repository,
    converter::{Converter, name_and_path},
    foreign::{Foreign, is_application},
    json::{self, text},
};

/// With a name prefix, an application that includes itself has no end.
const APPLICATIONS_MAX: usize = 5000;

#[derive(Default)]
pub(super) struct Cluster {
    applications: Vec<Value>,
    /// By the title of the application.
    objects: BTreeMap<String, anyhow::Result<Vec<Value>>>,
}

impl Cluster {
    /// Foreign objects count as the applications that they become.
    pub(super) async fn render(converter: &Converter<'_>, mut pending: Vec<Value>) -> Self {
        let mut cluster = Self::default();
        while let Some(application) = pending.pop() {
            let title = json::title(&application);
            if is_local(converter, &application) && !cluster.objects.contains_key(&title) {
                let rendered = if cluster.applications.len() < APPLICATIONS_MAX {
                    objects(converter.repository, &application).await
                } else {
                    Err(anyhow::anyhow!(
                        "the cluster has more than {APPLICATIONS_MAX} applications"
                    ))
                };
                for object in rendered.iter().flatten() {
                    let converted = converter.convert(
                        object,
                        &name_and_path(&application).1,
                        false,
                        &mut Notes::default(),
                    );
                    pending.extend(converted.into_iter().flatten().filter(is_application));
                }
                cluster.objects.insert(title, rendered);
            }
            cluster.applications.push(application);
        }
        cluster
    }

    pub(super) fn applications(&self) -> Vec<&Value> {
        self.applications.iter().collect()
    }

    /// The names and paths of the applications that the conversion leaves without objects.
    pub(super) fn emptied(&self, notes: &mut Notes) -> Vec<(String, String)> {
        let mut emptied = Vec::new();
        for application in &self.applications {
            let title = json::title(application);
            if let Some(Ok(objects)) = self.objects.get(&title)
                && !objects.is_empty()
                && objects
                    .iter()
                    .all(|object| Foreign::of(object).is_some_and(Foreign::is_dropped))
            {
                notes.add(&title, "left out, as none of its objects remains");
                emptied.push(name_and_path(application));
            }
        }
        emptied
    }

    pub(super) fn compare(&self, before: &Self, converter: &Converter<'_>, outcome: &mut Rewritten) {
        let converter = converter.with_rendered(before.objects.values().flatten().flatten());
        for application in &self.applications {
            let title = json::title(application);
            match (before.objects.get(&title), self.objects.get(&title)) {
                (Some(Ok(old)), Some(Ok(new))) => compare_objects(&converter, old, new, &mut outcome.errors),
                (_, Some(Err(error))) if error.is::<NotFetched>() => outcome.notes.add(
                    &title,
                    "not checked, as it has remote bases or charts: an Application among its objects may lack its account",
                ),
                (Some(Err(error)), _) => outcome.notes.add(&title, format!("not checked, as it could not be rendered before the conversion: {error:#}")),
                (_, Some(Err(error))) => outcome.errors.add(&title, format!("{error:#}")),
                (_, None) if application["spec"]["source"]["chart"].is_null() => {
                    outcome.notes.add(&title, "its files are in another repository, and are not converted");
                }
                _ => {}
            }
        }
        self.note_missing(&mut outcome.notes);
        self.note_unsupported(&mut outcome.notes);
    }

    fn note_unsupported(&self, notes: &mut Notes) {
        let mut catalog = Catalog::default();
        catalog.add_bundled(format::NEWEST);
        let objects = self.objects.values().flatten().flatten();
        for object in objects.filter(|object| !is_application(object)) {
            for note in unsupported(&catalog, object) {
                notes.add(&json::title(object), note);
            }
        }
    }

    /// The logins, keys and dependencies that the repository does not bring.
    fn note_missing(&self, notes: &mut Notes) {
        let objects = self.objects.values().flatten().flatten();
        let present = BTreeSet::from_iter(objects.chain(&self.applications).map(json::title));
        for application in &self.applications {
            let source = &application["spec"]["source"];
            let own = json::namespace(application);
            let secrets = [
                &source["secretName"],
                &source["chart"]["secretName"],
                &source["decryptionSecretName"],
            ];
            let secrets = secrets
                .into_iter()
                .filter_map(Value::as_str)
                .map(|name| format!("Secret {own}/{name}"));
            let dependencies = json::items(&source["dependsOn"]).iter().map(|other| {
                format!(
                    "Application {}/{}",
                    other["namespace"].as_str().unwrap_or(own),
                    text(&other["name"])
                )
            });
            for needed in secrets
                .chain(dependencies)
                .filter(|needed| !present.contains(needed))
            {
                notes.add(
                    &needed,
                    "needed, and not in the repository: create it, unless the cluster has it",
                );
            }
        }
    }
}

impl Converter<'_> {
    /// Prefers the sources among these objects, which have their namespaces and patches.
    pub(super) fn with_rendered<'a>(&self, objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut converter = self.clone();
        let sources = objects
            .into_iter()
            .filter(|object| Foreign::of(object) == Some(Foreign::Source));
        converter
            .known
            .extend(sources.map(|source| (String::new(), source.clone())));
        converter
    }
}

/// True for an application with a path in this repository.
pub(super) fn is_local(converter: &Converter<'_>, application: &Value) -> bool {
    let source = &application["spec"]["source"];
    is_application(application) && source["chart"].is_null() && converter.is_own(text(&source["git"]["url"]))
}

/// None for a chart or a Compose project.
pub(super) async fn objects(repository: &Repository, application: &Value) -> anyhow::Result<Vec<Value>> {
    let mut source = ApplicationSource::from_value(application["spec"]["source"].clone())?;
    let kind = source_type(&repository.root, &source, None)?;
    if matches!(kind, SourceType::Helm | SourceType::Compose) {
        return Ok(Vec::new());
    }
    let namespace = json::namespace(application);
    source.target_namespace = source.namespace_or(namespace).to_owned();
    Renderer::preview(&repository.root, &source, namespace, &Offline)
        .manifests(kind)
        .await
}

/// The version or the fields that skep lacks, if it has the kind. Values are not judged, as they may be variables or encrypted.
fn unsupported(catalog: &Catalog, object: &Value) -> Vec<String> {
    let (group, _) = text(&object["apiVersion"]).split_once('/').unwrap_or_default();
    let Some(kind) = catalog
        .kinds()
        .find(|kind| kind.group() == group && object["kind"] == kind.as_str())
    else {
        return Vec::new();
    };
    let mut judged = object.clone();
    json::take(&mut judged, "sops");
    skep_api::autoscaler_v1::upgrade(&mut judged);
    let stored = Object::from_document(kind, judged.clone());
    let for_cert_manager = stored
        .iter()
        .flat_map(Unimplemented::of)
        .map(|field| field.to_string());
    admit::decode_in(catalog, judged, None, Validation::Strict)
        .err()
        .into_iter()
        .flatten()
        .filter(|error| {
            error.field == "apiVersion" || matches!(error.reason, Reason::NotImplemented | Reason::Unknown)
        })
        .map(|error| format!("skep refuses this object, and with it its application: {error}"))
        .chain(for_cert_manager)
        .collect()
}

fn compare_objects(converter: &Converter<'_>, old: &[Value], new: &[Value], errors: &mut Notes) {
    let identity = |object: &Value| (json::title(object), object["apiVersion"].to_string());
    let named = |object: &&Value| !json::name(object).is_empty();
    let mut actual = BTreeMap::from_iter(new.iter().filter(named).map(|object| (identity(object), object)));
    for object in old.iter().filter(named) {
        let converted = converter.convert(object, "", false, &mut Notes::default());
        for expected in converted.unwrap_or_else(|_| vec![object.clone()]) {
            let title = json::title(&expected);
            let Some(found) = actual.remove(&identity(&expected)) else {
                errors.add(&title, "the rewritten files no longer give this object: add it");
                continue;
            };
            if !is_application(&expected) {
                if let Some((path, _)) = difference(&expected, found) {
                    errors.add(
                        &title,
                        format!("{} has changed: correct the patch that sets it", &path[1..]),
                    );
                }
            } else if let Some((path, value)) = difference(&expected["spec"], &found["spec"]) {
                errors.add(
                    &title,
                    format!("spec{path} should be {value}: set it, or patch it in the overlay"),
                );
            }
        }
    }
    for (title, _) in actual.keys() {
        errors.add(
            title,
            "the rewritten files should not give this object: remove it",
        );
    }
}

/// The path and the expected value of the first field that differs. Outside of values, `false` is the same as no field.
fn difference<'a>(expected: &'a Value, actual: &Value) -> Option<(String, &'a Value)> {
    let is_unset = |value: &Value| value.is_null() || value == false || value == "";
    let is_mapping = |value: &Value| value.is_object() || value.is_null();
    if expected == actual || (is_unset(expected) && is_unset(actual)) {
        return None;
    }
    if !is_mapping(expected) || !is_mapping(actual) {
        return Some((String::new(), expected));
    }
    let mut keys = [expected, actual]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(serde_json::Map::keys);
    keys.find_map(|key| {
        let as_whole =
            || (key == "values" && expected[key] != actual[key]).then(|| (String::new(), &expected[key]));
        let (path, value) = difference(&expected[key], &actual[key]).or_else(as_whole)?;
        Some((format!(".{key}{path}"), value))
    })
}
