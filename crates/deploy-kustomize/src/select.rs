//! Matches resources against the selectors of patches and replacements.

use regex_lite::Regex;
use skep_api::{LabelSelector, labels};

use crate::{Step, fields::text, kustomization::Selector, resource::Resource};

/// A compiled [`Selector`].
pub(crate) struct Matcher {
    group: Regex,
    version: Regex,
    kind: Regex,
    name: Regex,
    namespace: Regex,
    labels: LabelSelector,
    annotations: LabelSelector,
}

impl Matcher {
    pub(crate) fn new(selector: &Selector) -> Step<Self> {
        let parse = |text: &str| labels::parse(text).map_err(|error| error.to_string());
        Ok(Self {
            group: anchored(&selector.group)?,
            version: anchored(&selector.version)?,
            kind: anchored(&selector.kind)?,
            name: anchored(&selector.name)?,
            namespace: anchored(&selector.namespace)?,
            labels: parse(&selector.label_selector)?,
            annotations: parse(&selector.annotation_selector)?,
        })
    }

    pub(crate) fn matches(&self, resource: &Resource) -> bool {
        let (group, version) = resource.group_version();
        let selects = |selector: &LabelSelector, field: &str| {
            let pairs = resource.document["metadata"][field]
                .as_object()
                .into_iter()
                .flatten();
            selector.matches(
                &pairs
                    .map(|(key, value)| (key.clone(), text(value).to_owned()))
                    .collect(),
            )
        };
        self.kind.is_match(resource.kind())
            && self.group.is_match(group)
            && self.version.is_match(version)
            && resource.keys().any(|(_, name)| self.name.is_match(name))
            && resource
                .keys()
                .any(|(namespace, _)| self.namespace.is_match(namespace))
            && selects(&self.labels, "labels")
            && selects(&self.annotations, "annotations")
    }
}

/// An expression that has to match a whole text; the empty one matches every text.
pub(crate) fn anchored(expression: &str) -> Step<Regex> {
    let whole = if expression.is_empty() { ".*" } else { expression };
    Regex::new(&format!("^(?:{whole})$"))
        .map_err(|error| format!("`{expression}` is not a regular expression: {error}"))
}
