//! Definitions of other projects that skep implements, served unless a CustomResourceDefinition of that name is installed. They are
//! no objects, so that a chart can create the original ones, and the objects of their kinds stay.
//!
//! Each file has the `kinds` of one `group`, with their schemas for `spec` and `status`; `shapes` only holds YAML anchors.

use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use serde_json::{Value, json};

use super::Definition;
use crate::{
    CustomResourceColumnDefinition, CustomResourceDefinition, CustomResourceDefinitionNames,
    CustomResourceDefinitionSpec, CustomResourceDefinitionVersion, CustomResourceSubresources,
    CustomResourceValidation, ObjectMeta, ResourceScope, Shared, yaml,
};

/// The first format with bundled definitions. A replica refuses objects of a kind that it lacks, so another kind needs another format.
pub const BUNDLED_SINCE: u32 = 10;

const FILES: [&str; 2] = [include_str!("gateway.yaml"), include_str!("metallb.yaml")];

pub(super) static ALL: LazyLock<Vec<Definition>> =
    LazyLock::new(|| FILES.into_iter().flat_map(read).collect());

#[derive(Deserialize)]
struct File {
    group: String,
    categories: Vec<String>,
    kinds: Vec<Entry>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Entry {
    kind: String,
    plural: String,
    short_names: Vec<String>,
    scope: ResourceScope,
    /// The first is the storage version.
    versions: Vec<String>,
    description: String,
    columns: Vec<CustomResourceColumnDefinition>,
    optional_spec: bool,
    spec: Value,
    status: Value,
}

fn read(text: &str) -> Vec<Definition> {
    let document = yaml::documents(text).expect("a test reads the files").remove(0);
    let file: File = serde_json::from_value(document).expect("a test reads the files");
    let define =
        |entry: Entry| Definition::new(&Arc::new(entry.resource(&file.group, &file.categories).into()));
    file.kinds.into_iter().filter_map(define).collect()
}

impl Entry {
    fn resource(self, group: &str, categories: &[String]) -> CustomResourceDefinition {
        let has_status = !self.status.is_null();
        let mut schema = json!({ "type": "object", "description": self.description, "properties": {
            "apiVersion": { "type": "string" }, "kind": { "type": "string" }, "metadata": { "type": "object" }, "spec": self.spec,
        } });
        if !self.optional_spec {
            schema["required"] = json!(["spec"]);
        }
        if has_status {
            schema["properties"]["status"] = self.status;
        }
        let open_api_v3_schema = Shared::from(schema);
        let version = |(index, name)| CustomResourceDefinitionVersion {
            name,
            served: true,
            storage: index == 0,
            schema: CustomResourceValidation {
                open_api_v3_schema: open_api_v3_schema.clone(),
            },
            subresources: has_status.then(|| CustomResourceSubresources {
                status: Some(Default::default()),
                scale: None,
            }),
            additional_printer_columns: self.columns.clone(),
            ..CustomResourceDefinitionVersion::default()
        };
        CustomResourceDefinition {
            metadata: ObjectMeta {
                name: format!("{}.{group}", self.plural),
                ..ObjectMeta::default()
            },
            spec: CustomResourceDefinitionSpec {
                group: group.to_owned(),
                versions: self.versions.into_iter().enumerate().map(version).collect(),
                names: CustomResourceDefinitionNames {
                    plural: self.plural,
                    singular: self.kind.to_ascii_lowercase(),
                    short_names: self.short_names,
                    list_kind: format!("{}List", self.kind),
                    kind: self.kind,
                    categories: categories.to_vec(),
                },
                scope: Some(self.scope),
                ..CustomResourceDefinitionSpec::default()
            },
            ..CustomResourceDefinition::default()
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admit::{self, Validation};

    #[test]
    fn bundled_definitions_would_pass_admission() {
        assert!(!ALL.is_empty());
        for definition in &*ALL {
            let document = crate::Object::from(definition.resource().clone()).to_value();
            let decoded = admit::decode(document, Validation::Strict).map(|decoded| decoded.warnings);
            assert_eq!(decoded, Ok(Vec::new()), "{}", definition.kind());
        }
    }
}
