//! Substitutes `${NAME}` in objects as Flux does.
//!
//! Flux substitutes in an object's YAML text. Here each string is taken alone, so a value cannot add or end a field.

mod expression;

use std::{collections::BTreeMap, mem};

use anyhow::{anyhow, bail};
use serde_json::Value;
use skep_api::yaml;

use self::expression::{Fault, expand};

/// With the value `disabled`, as a label or an annotation.
const OPT_OUT: &str = "kustomize.toolkit.fluxcd.io/substitute";

pub(crate) struct Variables<'a> {
    values: &'a BTreeMap<String, String>,
    keeps_unknown: bool,
}

impl<'a> Variables<'a> {
    pub(crate) fn new(values: &'a BTreeMap<String, String>, keeps_unknown: bool) -> Self {
        Self {
            values,
            keeps_unknown,
        }
    }

    pub(crate) fn substitute(&self, document: &mut Value) -> anyhow::Result<()> {
        if ["labels", "annotations"]
            .iter()
            .any(|field| document["metadata"][field][OPT_OUT] == "disabled")
        {
            return Ok(());
        }
        let Err((path, fault)) = self.visit(document) else {
            return Ok(());
        };
        let path = path.trim_start_matches('.');
        let escape =
            format!("write `$${{` for a literal `${{`, or annotate the object with `{OPT_OUT}: disabled`");
        match fault {
            Fault::Unset(name) => bail!(
                "{path}: the variable {name} is not set: add it to spec.source.substitute or an object of substituteFrom, {escape}"
            ),
            Fault::Malformed => bail!("{path}: a `${{` starts no valid expression: {escape}"),
            Fault::TooLarge => Err(anyhow!(
                "{path}: an expression is nested more than 16 deep, or gives more than 4 MiB"
            )),
        }
    }

    /// An error has the path of its field.
    fn visit(&self, value: &mut Value) -> Result<(), (String, Fault)> {
        let expanded = |text: &str| {
            expand(text, self.values, self.keeps_unknown).map_err(|fault| (String::new(), fault))
        };
        match value {
            Value::Object(fields) => {
                for (key, mut field) in mem::take(fields) {
                    self.visit(&mut field)
                        .map_err(|(path, fault)| (format!(".{key}{path}"), fault))?;
                    fields.insert(expanded(&key)?, field);
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.visit(item)
                        .map_err(|(path, fault)| (format!("[{index}]{path}"), fault))?;
                }
            }
            Value::String(text) if text.contains('$') => {
                let new = expanded(text)?;
                *value = if is_plain(text) && new != *text {
                    typed(new)
                } else {
                    new.into()
                };
            }
            _ => {}
        }
        Ok(())
    }
}

/// True if kustomize writes the text without quotes, whichever its file had.
fn is_plain(text: &str) -> bool {
    !text.starts_with(|c| " #,[]{}&*!|>'\"%@`".contains(c))
        && !text.ends_with([' ', ':'])
        && !text.contains(char::is_control)
        && !["- ", "? ", "---", "..."]
            .iter()
            .any(|start| text.starts_with(start))
        && ![": ", " #"].iter().any(|mark| text.contains(mark))
}

/// Reads a number, a boolean, a quoted text or a flow collection. A text that YAML would cut or refuse stays whole.
fn typed(text: String) -> Value {
    if !text.starts_with(['"', '\'', '[', '{']) && !is_plain(text.trim()) {
        return text.into();
    }
    let parsed = yaml::documents(&format!("value: {text}\n")).ok();
    let value = parsed.and_then(|mut documents| Some(documents.pop()?.get_mut("value")?.take()));
    value.unwrap_or_else(|| text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The file has the variables, and then each text with the result of Flux's package `envsubst` in its strict mode, on the text
    /// as `sigs.k8s.io/yaml` writes and reads it.
    #[test]
    fn expressions_give_the_values_that_flux_gives() {
        let mut lines = include_str!("recorded.jsonl").lines();
        let values = serde_json::from_str(lines.next().unwrap()).unwrap();
        for line in lines {
            let (mut value, expected): (Value, Value) = serde_json::from_str(line).unwrap();
            let result = Variables::new(&values, false).substitute(&mut value);
            assert_eq!(result.map_or("error".into(), |()| value), expected, "{line}");
        }
    }

    #[test]
    fn an_object_can_opt_out() {
        for field in ["labels", "annotations"] {
            let mut object =
                serde_json::json!({ "metadata": { field: { OPT_OUT: "disabled" } }, "script": "$$ ${1}" });
            Variables::new(&BTreeMap::new(), false)
                .substitute(&mut object)
                .unwrap();
            assert_eq!(object["script"], "$$ ${1}");
        }
    }
}
