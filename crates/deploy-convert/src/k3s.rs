//! The HelmChart and HelmChartConfig of k3s.

use anyhow::Context as _;
use serde_json::{Value, json};
use skep_deploy_render::values::{merge, parse};

use crate::{
    converter::Converter,
    draft::{Draft, name_rest},
    json::{self, items, text},
};

impl Converter<'_> {
    /// Later values win: the chart's, the config's, `set`.
    pub(crate) fn helm_chart(&self, mut draft: Draft<'_>) -> anyhow::Result<Value> {
        let repository = draft.take_text("repo");
        let chart = draft.take_text("chart");
        draft.set_chart(&repository, &chart)?;
        draft.take("createNamespace");
        let mut values = Value::Null;
        let mut secrets = take_values(&mut draft.spec, &mut values)?;
        let namespace = json::namespace(draft.object);
        let config = self.find("HelmChartConfig", &draft.name, namespace, draft.file);
        let is_beside =
            |config: &&Value| namespace.is_empty() || ["", namespace].contains(&json::namespace(config));
        if let Some(config) = config.filter(is_beside) {
            let mut spec = config["spec"].clone();
            secrets.extend(take_values(&mut spec, &mut values).context("its HelmChartConfig")?);
            name_rest(draft.notes, &json::title(config), "spec", &spec);
        }
        for (key, value) in draft.take("set").as_object().into_iter().flatten() {
            let is_string =
                value.is_string() && !["true", "false", "null"].contains(&&*text(value).to_lowercase());
            json::assign(&mut values, key, &json::scalar(value), is_string).context("spec.set")?;
        }
        if !secrets.is_empty() {
            draft.set("helm.valuesFrom", secrets);
            draft.note("spec.valuesSecrets now lose against the values in the object: remove from there what they set");
        }
        if !values.is_null() {
            draft.set("helm.values", values);
        }
        Ok(draft.finish())
    }
}

/// Returns the entries for `valuesFrom`.
fn take_values(spec: &mut Value, values: &mut Value) -> anyhow::Result<Vec<Value>> {
    let [content, object, secrets] =
        ["valuesContent", "values", "valuesSecrets"].map(|field| json::take(spec, field).unwrap_or_default());
    if !content.is_null() {
        merge(values, parse("spec.valuesContent", text(&content))?);
    }
    if !object.is_null() {
        merge(values, object);
    }
    let entries = items(&secrets).iter().flat_map(|secret| {
        let keys = items(&secret["keys"]).iter();
        keys.map(move |key| json!({ "kind": "Secret", "name": secret["name"], "valuesKey": key }))
    });
    Ok(entries.collect())
}
