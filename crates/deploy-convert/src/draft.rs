//! [`Draft`]: an Application in the making, and the fields that it has not taken yet.

use anyhow::ensure;
use serde_json::{Value, json};

use crate::{
    Notes, accounts,
    foreign::{API_VERSION, FORMER_KIND, Foreign},
    json::{self, text},
};

/// The advice for a field that does not carry over, by the start of its path.
const INSTEAD: [(&str, &str); 8] = [
    (
        "spec.healthCheck",
        "dependsOn waits for the health of the whole application",
    ),
    (
        "spec.retryInterval",
        "a failed pull is tried again after 5 s, doubling up to the interval",
    ),
    (
        "spec.ignoreDifferences",
        "leave those fields out of the manifests",
    ),
    (
        "spec.project",
        "the rights of the ServiceAccount are the only restriction",
    ),
    (
        "spec.source.plugin",
        "the path is read as a chart, a kustomization or manifests",
    ),
    (
        "spec.verify",
        "no signature is checked until spec.source.keys has the public keys",
    ),
    ("spec.ignore", "write the patterns into a .sourceignore"),
    (
        "spec.certSecretRef",
        "put `ca.crt` into the Secret with the login",
    ),
];

pub(crate) struct Draft<'a> {
    pub object: &'a Value,
    /// The path of the object's manifest.
    pub file: &'a str,
    /// A patch states only some fields, and gets no defaults.
    pub is_patch: bool,
    pub name: String,
    /// The rest of the object's `spec`.
    pub spec: Value,
    /// Becomes `spec.source`.
    pub source: Value,
    pub notes: &'a mut Notes,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(object: &'a Value, file: &'a str, is_patch: bool, notes: &'a mut Notes) -> Self {
        let mut draft = Self {
            object,
            file,
            is_patch,
            name: json::name(object).to_owned(),
            spec: object["spec"].clone(),
            source: json!({}),
            notes,
        };
        for (from, to) in Foreign::of(object).map_or_default(Foreign::moves) {
            draft.carry(from, to);
        }
        draft
    }

    /// In a patch, `null` and empty texts mean something.
    pub(crate) fn carry(&mut self, from: &str, to: &str) {
        let value = json::take(&mut self.spec, from);
        if let Some(value) = value.filter(|value| self.is_patch || !(value.is_null() || value == "")) {
            self.set(to, value);
        }
    }

    pub(crate) fn take(&mut self, path: &str) -> Value {
        json::take(&mut self.spec, path).unwrap_or_default()
    }

    pub(crate) fn take_text(&mut self, path: &str) -> String {
        json::scalar(&self.take(path))
    }

    pub(crate) fn set(&mut self, path: &str, value: impl Into<Value>) {
        *json::slot(&mut self.source, path) = value.into();
    }

    /// Unless it is empty.
    pub(crate) fn set_text(&mut self, path: &str, text: &str) {
        if !text.is_empty() {
            self.set(path, text);
        }
    }

    /// Only a patch needs to state `false`.
    pub(crate) fn set_flag(&mut self, path: &str, is_set: bool) {
        if is_set || self.is_patch {
            self.set(path, is_set);
        }
    }

    pub(crate) fn set_default(&mut self, path: &str, value: impl Into<Value>) {
        if !self.is_patch && json::slot(&mut self.source, path).is_null() {
            self.set(path, value);
        }
    }

    pub(crate) fn push(&mut self, path: &str, item: impl Into<Value>) {
        json::list(json::slot(&mut self.source, path)).push(item.into());
    }

    /// `chart` is a name in the repository, or else the URL of the chart in a registry or of its package.
    pub(crate) fn set_chart(&mut self, repository: &str, chart: &str) -> anyhow::Result<()> {
        let (parent, last) = json::split(chart);
        let (repository, name) = match last.strip_suffix(".tgz") {
            _ if chart.starts_with("oci://") => (parent, last),
            Some(stem) if chart.starts_with("http") => {
                let mut dashes = stem.match_indices('-').map(|(at, _)| at);
                let is_version = |rest: &str| {
                    rest.split('.')
                        .next()
                        .is_some_and(|major| major.parse::<u32>().is_ok())
                };
                let end = dashes.find(|at| is_version(stem[at + 1..].trim_start_matches('v')));
                (chart, &stem[..end.unwrap_or(stem.len())])
            }
            _ => (repository, chart),
        };
        ensure!(
            self.is_patch || (repository.contains("://") && !repository.contains("%{")),
            "the chart `{chart}` is in no repository that skep can reach: state its repository and name"
        );
        self.set_text("chart.repository", repository.trim_end_matches('/'));
        self.set_text("chart.name", name);
        Ok(())
    }

    pub(crate) fn note(&mut self, message: impl Into<String>) {
        self.notes.add(&self.subject(), message);
    }

    /// The name in a patch is often a placeholder.
    fn subject(&self) -> String {
        if self.is_patch {
            format!("a patch in {}", self.file)
        } else {
            json::title(self.object)
        }
    }

    /// For an object that would otherwise be installed in the wrong cluster.
    pub(crate) fn suspend_for_other_cluster(&mut self, field: &str) {
        self.set("suspend", true);
        self.note(format!(
            "{field} names another cluster, so the Application is suspended: move it there"
        ));
    }

    pub(crate) fn finish(mut self) -> Value {
        self.set_default("serviceAccountName", accounts::NAME);
        if ["argo-cd", "flux2", "flux-instance", "flux-operator"]
            .contains(&text(&self.source["chart"]["name"]))
        {
            self.note("this chart installs the program that skep replaces: remove it before the handover");
        }
        let exempt = [
            &self.spec["ignoreDifferences"],
            &self.spec["driftDetection"]["ignore"],
        ];
        if exempt.iter().any(|rules| !json::items(rules).is_empty())
            && (self.is_patch || self.source["mendDrift"] == true)
        {
            self.set("mendDrift", false);
            self.note("mendDrift is off, as it would reset the fields whose drift was ignored");
        }
        if self.source["helm"]["values"]
            .to_string()
            .replace("$$", "")
            .contains("${")
        {
            self.note("the role `view` sees the variables in helm.values: move passwords to helm.valuesFrom");
        }
        let subject = self.subject();
        name_rest(self.notes, &subject, "spec", &self.spec);
        let mut application =
            json!({ "apiVersion": API_VERSION, "kind": "Application", "metadata": self.metadata() });
        match self.object.get("$patch") {
            Some(directive) => application["$patch"] = directive.clone(),
            None => application["spec"] = json!({ "source": self.source }),
        }
        application
    }

    /// Without finalizers, and without the fields that a cluster has written.
    fn metadata(&self) -> Value {
        let mut metadata = json!({ "name": self.name });
        for field in ["namespace", "labels", "annotations"] {
            if let Some(value) = self.object["metadata"].get(field) {
                metadata[field] = value.clone();
            }
        }
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.remove("kubectl.kubernetes.io/last-applied-configuration");
            // Argo CD would prune the Application.
            annotations.remove("argocd.argoproj.io/tracking-id");
        }
        if let Some(kind) = Foreign::of(self.object)
            .and_then(Foreign::label)
            .filter(|_| !self.is_patch)
        {
            *json::field(&mut metadata["labels"], FORMER_KIND) = kind.into();
        }
        metadata
    }
}

/// Names each field that is set, three levels deep.
pub(crate) fn name_rest(notes: &mut Notes, subject: &str, path: &str, rest: &Value) {
    match rest {
        Value::Object(fields) if path.matches('.').count() < 3 || fields.is_empty() => {
            for (key, field) in fields {
                name_rest(
                    notes,
                    subject,
                    format!("{path}.{key}").trim_start_matches('.'),
                    field,
                );
            }
        }
        _ if [Value::Null, json!(false), json!(0), json!(""), json!([])].contains(rest) => {}
        _ => match INSTEAD.iter().find(|(start, _)| path.starts_with(start)) {
            Some((_, instead)) => notes.add(subject, format!("{path} does not carry over: {instead}")),
            None => notes.add(subject, format!("{path} does not carry over")),
        },
    }
}
