//! Expands an ApplicationSet once, if it has only lists and directories of this repository.

use anyhow::{Context as _, bail, ensure};
use glob::{MatchOptions, Pattern};
use serde_json::{Value, json};

use crate::{
    Notes,
    converter::Converter,
    draft::name_rest,
    json::{self, items, text},
};

const ADVICE: &str =
    "convert the Applications that Argo CD has generated: `kubectl get applications.argoproj.io -A -o yaml`";

impl Converter<'_> {
    pub(crate) fn application_set(
        &self,
        set: &Value,
        file: &str,
        notes: &mut Notes,
    ) -> anyhow::Result<Vec<Value>> {
        let mut spec = set["spec"].clone();
        let [generators, template, _, _] = ["generators", "template", "goTemplate", "goTemplateOptions"]
            .map(|field| json::take(&mut spec, field).unwrap_or_default());
        ensure!(
            template.is_object() && spec["templatePatch"].is_null(),
            "its template is patched: {ADVICE}"
        );
        let mut applications = Vec::new();
        for generator in items(&generators) {
            for parameters in self.parameters(generator)? {
                let mut application = fill(&template, &parameters)?;
                application["apiVersion"] = set["apiVersion"].clone();
                application["kind"] = "Application".into();
                if let Some(namespace) = set["metadata"].get("namespace") {
                    *json::slot(&mut application, "metadata.namespace") = namespace.clone();
                }
                applications.extend(self.argo_application(&application, file, false, notes)?);
            }
        }
        notes.add(
            &json::title(set),
            "expanded once: a new directory or element needs an Application of its own",
        );
        name_rest(notes, &json::title(set), "spec", &spec);
        Ok(applications)
    }

    fn parameters(&self, generator: &Value) -> anyhow::Result<Vec<Value>> {
        let git = &generator["git"];
        let is_plain = [
            &generator["selector"],
            &git["template"],
            &generator["list"]["template"],
        ]
        .into_iter()
        .all(Value::is_null);
        if let Some(elements) = generator["list"]["elements"].as_array().filter(|_| is_plain) {
            return Ok(elements.clone());
        }
        ensure!(
            is_plain
                && git["directories"].is_array()
                && self.is_own(text(&git["repoURL"]))
                && !self.repository.directories.is_empty(),
            "only lists and the directories of this repository are expanded: {ADVICE}"
        );
        let options = MatchOptions {
            require_literal_separator: true,
            require_literal_leading_dot: true,
            ..MatchOptions::new()
        };
        let mut rules = Vec::new();
        for rule in items(&git["directories"]) {
            let pattern =
                Pattern::new(&text(&rule["path"]).replace("**", "*")).context("directories.path")?;
            rules.push((pattern, rule["exclude"] == true));
        }
        let fits = |path: &str, excludes: bool| {
            rules
                .iter()
                .any(|rule| rule.1 == excludes && rule.0.matches_with(path, options))
        };
        let directories = self
            .repository
            .directories
            .iter()
            .filter(|path| fits(path, false) && !fits(path, true));
        Ok(directories.map(|path| of_directory(path)).collect())
    }
}

/// In the spellings of both template languages.
fn of_directory(path: &str) -> Value {
    let base_name = json::split(path).1;
    let mut parameters = json!({
        "path": path,
        "path.path": path,
        "path.basename": base_name,
        "path.basenameNormalized": base_name.to_lowercase().replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-"),
    });
    for (index, segment) in path.split('/').enumerate() {
        parameters[format!("path[{index}]")] = segment.into();
        parameters[format!("index .path.segments {index}")] = segment.into();
    }
    parameters
}

fn fill(template: &Value, parameters: &Value) -> anyhow::Result<Value> {
    match template {
        Value::Object(fields) => fields
            .iter()
            .map(|(key, field)| Ok((fill_text(key, parameters)?, fill(field, parameters)?)))
            .collect(),
        Value::Array(items) => items.iter().map(|item| fill(item, parameters)).collect(),
        Value::String(text) => Ok(fill_text(text, parameters)?.into()),
        other => Ok(other.clone()),
    }
}

fn fill_text(mut rest: &str, parameters: &Value) -> anyhow::Result<String> {
    let mut filled = String::new();
    while let Some((before, after)) = rest.split_once("{{") {
        let (expression, after) = after.split_once("}}").unwrap_or((after, ""));
        let name = expression.trim().trim_start_matches('.');
        let nested = || name.split('.').try_fold(parameters, |value, key| value.get(key));
        match parameters.get(name).or_else(nested) {
            Some(value) => filled += &format!("{before}{}", json::scalar(value)),
            None => bail!("`{expression}` in its template is no plain parameter: {ADVICE}"),
        }
        rest = after;
    }
    Ok(filled + rest)
}
