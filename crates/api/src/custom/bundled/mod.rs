//! Definitions of other projects that skep implements, served unless a CustomResourceDefinition of that name is installed. They are
//! no objects, so that a chart can create the original ones, and the objects of their kinds stay.
//!
//! Each file has the `kinds` of one `group`, with their schemas for `spec` and `status`; `shapes` only holds YAML anchors.

use std::sync::{Arc, LazyLock};

use serde::Deserialize;
use serde_json::{Value, json};

use super::{Definition, PackedSchema};
use crate::{
    CustomResourceColumnDefinition, CustomResourceDefinition, CustomResourceDefinitionNames,
    CustomResourceDefinitionSpec, CustomResourceDefinitionVersion, CustomResourceSubresources,
    CustomResourceValidation, ObjectMeta, ResourceScope, yaml,
};

/// The first format with the kinds of the Gateway API.
pub const GATEWAYS_SINCE: u32 = 10;

/// The first format with MetalLB's kinds.
pub const METALLB_SINCE: u32 = 11;

/// The first format with Multus' kind, whose servers and agents give pods second interfaces.
pub const MULTUS_SINCE: u32 = 22;

/// The first format with ClusterNetworkPolicies.
pub const CLUSTER_POLICIES_SINCE: u32 = 22;

/// The first format with the kinds of External Secrets Operator and Sealed Secrets.
const SECRET_OPERATORS_SINCE: u32 = 22;

/// A replica refuses objects of a kind that it lacks, so another kind needs another format.
const FILES: &[(u32, &str)] = &[
    (GATEWAYS_SINCE, include_str!("gateway.yaml")),
    (METALLB_SINCE, include_str!("metallb.yaml")),
    (MULTUS_SINCE, include_str!("multus.yaml")),
    (crate::csi::SINCE, include_str!("snapshots.yaml")),
    (SECRET_OPERATORS_SINCE, include_str!("external_secrets.yaml")),
    (SECRET_OPERATORS_SINCE, include_str!("password.yaml")),
    (SECRET_OPERATORS_SINCE, include_str!("sealed_secrets.yaml")),
    (
        CLUSTER_POLICIES_SINCE,
        include_str!("cluster_network_policy.yaml"),
    ),
];

static ALL: LazyLock<Vec<(u32, Vec<Definition>)>> =
    LazyLock::new(|| FILES.iter().map(|(since, text)| (*since, read(text))).collect());

/// The definitions that a format has.
pub(super) fn of_format(format: u32) -> impl Iterator<Item = &'static Definition> {
    let files = (format >= GATEWAYS_SINCE)
        .then(|| ALL.iter())
        .into_iter()
        .flatten();
    files
        .filter(move |(since, _)| *since <= format)
        .flat_map(|(_, definitions)| definitions)
}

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
        let open_api_v3_schema = PackedSchema::from(schema);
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

impl Definition {
    /// True if a bundled definition of this format serves the objects once this one is deleted.
    pub fn has_bundled_successor(&self, format: u32) -> bool {
        let name = &self.resource().metadata.name;
        of_format(format).any(|one| one.resource().metadata.name == *name && one.kind() == self.kind())
    }

    /// True if the definition is part of the program, and no object of the cluster.
    pub fn is_bundled(&self) -> bool {
        let mut bundled = of_format(crate::format::NEWEST);
        bundled.any(|one| Arc::ptr_eq(&one.resource, &self.resource))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::admit::{self, Validation};

    #[test]
    fn bundled_definitions_would_pass_admission() {
        assert_eq!(
            [9, 10, 11, 15].map(|format| of_format(format).count()),
            [0, 9, 11, 12]
        );
        for definition in of_format(crate::format::NEWEST) {
            let document = crate::Object::from(definition.resource().clone()).to_value();
            let decoded = admit::decode(document, Validation::Strict).map(|decoded| decoded.warnings);
            assert_eq!(decoded, Ok(Vec::new()), "{}", definition.kind());
        }
    }
}
