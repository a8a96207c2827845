//! CustomResourceDefinitions.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Kind, ObjectMeta, Time, WebhookClientConfig, custom::PackedSchema, is_default};

/// Adds a kind to the cluster. Its name is `PLURAL.GROUP`. Deleting it deletes all objects of the kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinition {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Names, scope and versions of the kind.
    pub spec: CustomResourceDefinitionSpec,
    /// Whether the kind is served. Set by the server.
    pub status: CustomResourceDefinitionStatus,
}

/// Names, scope and versions of a custom kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinitionSpec {
    /// The API group, a domain such as `example.com`.
    pub group: String,
    /// The names of the kind.
    pub names: CustomResourceDefinitionNames,
    /// Namespaced or Cluster.
    #[serde(skip_serializing_if = "is_default")]
    pub scope: Option<ResourceScope>,
    /// The versions; each shows the same objects.
    pub versions: Vec<CustomResourceDefinitionVersion>,
    /// How objects are converted between versions.
    pub conversion: CustomResourceConversion,
    /// Must be false: `x-kubernetes-preserve-unknown-fields` in the schema replaces it.
    #[serde(skip_serializing_if = "is_default")]
    pub preserve_unknown_fields: bool,
}

/// The names of a custom kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinitionNames {
    /// Lower-case plural, as in `skep get widgets`.
    pub plural: String,
    /// Lower-case singular; the kind in lower case by default.
    #[serde(skip_serializing_if = "is_default")]
    pub singular: String,
    /// Abbreviations for the command line.
    #[serde(skip_serializing_if = "is_default")]
    pub short_names: Vec<String>,
    /// The name in a document's `kind` field, such as `Widget`.
    pub kind: String,
    /// The kind of lists; the kind followed by `List` by default.
    #[serde(skip_serializing_if = "is_default")]
    pub list_kind: String,
    /// Groups of kinds that include this one, such as `all`.
    #[serde(skip_serializing_if = "is_default")]
    pub categories: Vec<String>,
}

/// Whether the objects of a custom kind belong to a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ResourceScope {
    /// Each object belongs to a namespace.
    #[default]
    Namespaced,
    /// Objects belong to the cluster as a whole.
    Cluster,
}

/// A version of a custom kind.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinitionVersion {
    /// Such as `v1` or `v2beta1`.
    pub name: String,
    /// True if clients may use this version.
    pub served: bool,
    /// True for exactly one version: its schema decides which fields are stored.
    pub storage: bool,
    /// True if writes in this version get a warning.
    #[serde(skip_serializing_if = "is_default")]
    pub deprecated: bool,
    /// Replaces the text of that warning.
    #[serde(skip_serializing_if = "is_default")]
    pub deprecation_warning: String,
    /// The fields of objects, with defaults and constraints.
    #[serde(skip_serializing_if = "is_default")]
    pub schema: CustomResourceValidation,
    /// Enables `status` and `scale`.
    #[serde(skip_serializing_if = "is_default")]
    pub subresources: Option<CustomResourceSubresources>,
    /// The columns of `skep get` after the name; the age by default.
    #[serde(skip_serializing_if = "is_default")]
    pub additional_printer_columns: Vec<CustomResourceColumnDefinition>,
    /// Fields that field selectors may name.
    #[serde(skip_serializing_if = "is_default")]
    pub selectable_fields: Vec<SelectableField>,
}

/// The schema of a version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceValidation {
    /// A structural OpenAPI v3 schema: every field has a type.
    #[serde(rename = "openAPIV3Schema", skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(with = "Value"))]
    pub open_api_v3_schema: PackedSchema,
}

/// The subresources of a version.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceSubresources {
    /// If set, the status is written apart from the other fields and leaves the generation alone.
    #[serde(skip_serializing_if = "is_default")]
    pub status: Option<CustomResourceSubresourceStatus>,
    /// If set, objects can be scaled.
    #[serde(skip_serializing_if = "is_default")]
    pub scale: Option<CustomResourceSubresourceScale>,
}

/// Enables the status subresource; written as `{}`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceSubresourceStatus {}

/// The fields that the scale subresource reads and writes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceSubresourceScale {
    /// The desired number, such as `.spec.replicas`.
    pub spec_replicas_path: String,
    /// The observed number, such as `.status.replicas`.
    pub status_replicas_path: String,
    /// The selector of the pods as a text, such as `.status.selector`.
    #[serde(skip_serializing_if = "is_default")]
    pub label_selector_path: String,
}

/// A column of `skep get`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceColumnDefinition {
    /// The heading.
    pub name: String,
    /// `string`, `integer`, `number`, `boolean`, or `date`, which is shown as an age.
    pub r#type: String,
    /// An OpenAPI format, for clients that read the definition.
    #[serde(skip_serializing_if = "is_default")]
    pub format: String,
    /// The description of the column.
    #[serde(skip_serializing_if = "is_default")]
    pub description: String,
    /// Columns above 0 are shown only with `-o wide`.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i32,
    /// The value, such as `.spec.size`.
    pub json_path: String,
}

/// A field that field selectors may name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SelectableField {
    /// A string, integer or boolean field, such as `.spec.color`.
    pub json_path: String,
}

/// How objects are converted between versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceConversion {
    /// The method of conversion.
    pub strategy: ConversionStrategy,
    /// The conversion webhook, where the strategy is Webhook.
    #[serde(skip_serializing_if = "is_default")]
    pub webhook: Option<WebhookConversion>,
}

/// A webhook that converts objects between versions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct WebhookConversion {
    /// Where the webhook is.
    #[serde(skip_serializing_if = "is_default")]
    pub client_config: Option<WebhookClientConfig>,
    /// The versions of ConversionReview that it reads, best first: `v1` or `v1beta1`.
    pub conversion_review_versions: Vec<String>,
}

/// The method of conversion between versions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ConversionStrategy {
    /// Only `apiVersion` changes.
    #[default]
    None,
    /// A webhook converts objects.
    Webhook,
}

/// Whether a custom kind is served.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinitionStatus {
    /// `NamesAccepted`, `Established`, during deletion `Terminating`, and those that clients have added.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<CustomResourceDefinitionCondition>,
    /// The names under which the kind is served.
    pub accepted_names: CustomResourceDefinitionNames,
    /// The storage version; with a conversion webhook also earlier ones, in which objects may still be stored.
    #[serde(skip_serializing_if = "is_default")]
    pub stored_versions: Vec<String>,
}

/// A condition of a definition. Clients may write any words.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CustomResourceDefinitionCondition {
    /// Type of the condition, such as `Established`.
    #[serde(rename = "type")]
    pub r#type: String,
    /// `True`, `False` or `Unknown`.
    pub status: String,
    /// When `status` last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_transition_time: Option<Time>,
    /// Short machine-readable cause, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The cause, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

impl CustomResourceDefinition {
    /// Keeps a deleted definition until its objects are gone.
    pub const CLEANUP_FINALIZER: &str = "customresourcecleanup.apiextensions.k8s.io";

    /// The built-in kind that this defines once more, such as cert-manager's Certificate. Such a definition has no effect.
    pub fn built_in(&self) -> Option<Kind> {
        let CustomResourceDefinitionSpec { group, names, .. } = &self.spec;
        Self::built_in_named(group, &names.kind, &names.plural)
    }

    /// As [`Self::built_in`], from the names in a document that need not be decoded.
    pub fn built_in_named(group: &str, kind: &str, plural: &str) -> Option<Kind> {
        Kind::from_name(kind).filter(|kind| kind.group() == group && kind.plural() == plural)
    }
}

impl CustomResourceDefinitionVersion {
    /// The OpenAPI v3 schema, as written, for reading and writing objects. It stays decoded from now on.
    pub fn schema(&self) -> &Value {
        self.schema.open_api_v3_schema.kept()
    }

    /// As [`Self::schema`], for work that visits kinds without objects too: the schema does not stay decoded.
    pub fn schema_once(&self) -> Cow<'_, Value> {
        self.schema.open_api_v3_schema.once()
    }

    /// True if the version has the status subresource.
    pub fn has_status(&self) -> bool {
        self.subresources.as_ref().is_some_and(|all| all.status.is_some())
    }

    /// The scale subresource, if the version has it.
    pub fn scale(&self) -> Option<&CustomResourceSubresourceScale> {
        self.subresources.as_ref()?.scale.as_ref()
    }
}
