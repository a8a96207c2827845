//! Defaults of CustomResourceDefinitions, and warnings of the parts that skep does not enforce.

use std::collections::BTreeSet;

use crate::{
    CustomResourceDefinition,
    custom::{self, Schema},
};

pub(crate) fn definition(resource: &mut CustomResourceDefinition, warnings: &mut Vec<String>) {
    let names = &mut resource.spec.names;
    if names.singular.is_empty() {
        names.singular = names.kind.to_ascii_lowercase();
    }
    if names.list_kind.is_empty() {
        names.list_kind = format!("{}List", names.kind);
    }
    let name = &resource.metadata.name;
    warnings.extend(
        without_effect(resource)
            .iter()
            .map(|warning| format!("{name}: {warning}")),
    );
}

fn without_effect(resource: &CustomResourceDefinition) -> Vec<String> {
    if let Some(kind) = resource.built_in() {
        return vec![format!(
            "skep has {kind} built in: it keeps its own schema, and its objects outlive the definition"
        )];
    }
    let mut warnings = Vec::new();
    let schemas = Vec::from_iter(resource.served().map(|version| version.schema_once()));
    let mut found = Constraints::default();
    schemas
        .iter()
        .for_each(|schema| found.collect(Schema::root(schema)));
    let mut unusable = found
        .patterns
        .into_iter()
        .filter_map(|text| Some((text, custom::pattern(text).err()?)));
    if let Some((text, error)) = unusable.next() {
        warnings.push(format!(
            "skep does not check patterns that it cannot compile ({} here), such as `{text}`: {error}",
            1 + unusable.count()
        ));
    }
    warnings
}

/// The distinct patterns in schemas.
#[derive(Default)]
struct Constraints<'a> {
    patterns: BTreeSet<&'a str>,
}

impl<'a> Constraints<'a> {
    fn collect(&mut self, schema: Schema<'a>) {
        self.patterns.insert(schema.text("pattern"));
        let single = ["items", "additionalProperties", "not"]
            .into_iter()
            .filter_map(|word| schema.child(word));
        let several = ["allOf", "anyOf", "oneOf"]
            .into_iter()
            .flat_map(|word| schema.children(word));
        for inner in schema
            .properties()
            .map(|(_, inner)| inner)
            .chain(single)
            .chain(several)
        {
            self.collect(inner);
        }
    }
}
