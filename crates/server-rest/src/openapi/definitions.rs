//! The named schemas of a document. A type that Kubernetes has too gets Kubernetes' name, by which tools look it up.

use std::collections::HashMap;

use serde_json::{Map, Value, json};
use skep_api::{Kind, schema::json_schema};
use skep_state::State;

use super::{KIND, Version, custom, items, members, text};
use crate::{
    protobuf::table::{Field, Label, Message, Type},
    resource::{Resource, Source},
};

/// Such fields are listed, so that clients leave it to the server whether a value is harmless.
pub(super) const NOT_IMPLEMENTED: &str = "A field of Kubernetes that skep does not implement.";

pub(super) const MERGE_KEY: &str = "x-kubernetes-patch-merge-key";
pub(super) const STRATEGY: &str = "x-kubernetes-patch-strategy";
pub(super) const MAP_TYPE: &str = "x-kubernetes-map-type";
const LIST_TYPE: &str = "x-kubernetes-list-type";
const MAP_KEYS: &str = "x-kubernetes-list-map-keys";

/// The second key of a list of ports.
const PROTOCOL: &str = "protocol";

pub(super) struct Definitions {
    version: Version,
    schemas: Map<String, Value>,
    /// The Rust type behind each name; empty for a schema from the protobuf table.
    origins: HashMap<String, String>,
    /// The property `metadata` of every kind.
    metadata: Value,
}

/// References to the schemas of a resource.
pub(super) struct Schemas {
    pub(super) object: Value,
    pub(super) list: Value,
}

/// The same type in Kubernetes, if it has one.
type Counterpart = Option<&'static Message>;

impl Definitions {
    pub(super) fn new(version: Version) -> Self {
        let mut this = Self {
            version,
            schemas: Map::new(),
            origins: HashMap::new(),
            metadata: Value::Null,
        };
        let metadata = this.named_type(
            &json_schema(Kind::Namespace),
            "ObjectMeta",
            Some(Message::named("meta.v1.ObjectMeta")),
        );
        this.metadata = version.describe(metadata, "Standard object's metadata: name, labels and the like.");
        this
    }

    pub(super) fn into_value(self) -> Value {
        self.schemas.into()
    }

    pub(super) fn add_resource(&mut self, state: &State, resource: &Resource) -> Schemas {
        let message = Message::of_kind(&resource.api_version(), resource.kind);
        let name = message.map_or_else(|| resource_name(resource), message_name);
        let mut schema = self.resource(state, resource, message);
        if let Some(properties) = schema.get_mut("properties") {
            properties["metadata"] = self.metadata.clone();
        }
        let object = self.add_kind(&name, schema, resource, resource.kind);
        let list = json!({ "type": "object", "properties": {
            "metadata": self.table_type(Message::named("meta.v1.ListMeta").r#type),
            "items": { "type": "array", "items": object },
        } });
        let list_kind = resource.list_kind(state);
        let list_name = format!("{}{list_kind}", name.trim_end_matches(resource.kind));
        Schemas {
            object,
            list: self.add_kind(&list_name, list, resource, &list_kind),
        }
    }

    fn add_kind(&mut self, name: &str, mut schema: Value, resource: &Resource, kind: &str) -> Value {
        if let Some(properties) = schema.get_mut("properties") {
            let version = format!(
                "APIVersion defines the group and version: `{}`.",
                resource.api_version()
            );
            properties["apiVersion"] = json!({ "type": "string", "description": version });
            properties["kind"] = json!({ "type": "string", "description": format!("`{kind}`.") });
        }
        schema[KIND] = json!([{ "group": resource.group, "version": resource.version, "kind": kind }]);
        // A kind that is also embedded in others, such as a claim, takes over that schema.
        self.origins.insert(name.to_owned(), kind.to_owned());
        self.schemas.insert(name.to_owned(), schema);
        self.version.reference(name)
    }

    fn resource(&mut self, state: &State, resource: &Resource, message: Counterpart) -> Value {
        let definition = resource
            .stored_kind()
            .and_then(|kind| state.catalog().definition(kind));
        if let Some(version) = definition.and_then(|definition| definition.version(&resource.version)) {
            return custom::publish(&version.schema_once(), self.version, &self.metadata);
        }
        match (resource.source, message) {
            (Source::Stored(kind), _) if resource.conversion().is_none() => {
                let root = json_schema(kind);
                self.rust_struct(&root, &root, Message::of_kind(kind.api_version(), kind.as_str()))
            }
            (_, Some(message)) => self.table_struct(message),
            (Source::Components, None) => open("The health of a part of the control plane."),
            _ => open("Recent usage of CPU and memory."),
        }
    }

    /// Converts a part of the JSON schema `root`, which is derived from Rust types.
    fn rust_type(&mut self, root: &Value, schema: &Value, message: Counterpart) -> Value {
        if let Some(name) = text(&schema["$ref"]).strip_prefix("#/$defs/") {
            return self.named_type(root, name, message);
        }
        if let Some(optional) = items(&schema["anyOf"]).find(|option| option["type"] != "null") {
            return self.rust_type(root, optional, message);
        }
        let constants = items(&schema["oneOf"])
            .flat_map(|option| option.get("const").into_iter().chain(items(&option["enum"])));
        let choices: Vec<&Value> = constants
            .chain(items(&schema["enum"]))
            .filter(|word| word.is_string())
            .collect();
        let values = &schema["additionalProperties"];
        match text(items(&schema["type"]).next().unwrap_or(&schema["type"])) {
            _ if !choices.is_empty() => json!({ "type": "string", "enum": choices }),
            _ if schema["format"] == "quantity" => self.table_type(Type::Quantity),
            _ if schema["format"] == "date-time" => self.table_type(Type::Time),
            "array" => json!({ "type": "array", "items": self.rust_type(root, &schema["items"], message) }),
            "object" if values.is_object() => {
                json!({ "type": "object", "additionalProperties": self.rust_type(root, values, message) })
            }
            "object" | "" => self.table_type(Type::Json),
            "integer" => self.table_type(if schema["format"] == "int64" {
                Type::Int64
            } else {
                Type::Int32
            }),
            scalar => json!({ "type": scalar }),
        }
    }

    fn named_type(&mut self, root: &Value, rust_name: &str, message: Counterpart) -> Value {
        let schema = &root["$defs"][rust_name];
        if rust_name == "IntOrString" {
            return self.table_type(Type::IntOrString);
        }
        if schema.get("properties").is_none() {
            return self.rust_type(root, schema, message);
        }
        let message =
            message.or_else(|| (rust_name == "ObjectMeta").then(|| Message::named("meta.v1.ObjectMeta")));
        let name = message
            .map(message_name)
            .filter(|name| self.origins.get(name).is_none_or(|origin| origin == rust_name));
        let name = name.unwrap_or_else(|| format!("io.skep.v1.{rust_name}"));
        self.define(&name, rust_name, |this| this.rust_struct(root, schema, message))
    }

    fn rust_struct(&mut self, root: &Value, schema: &Value, message: Counterpart) -> Value {
        let foreign = message.into_iter().flat_map(Message::json_fields);
        let mut properties: Map<_, _> = foreign
            .map(|field| (field.name.to_owned(), open(NOT_IMPLEMENTED)))
            .collect();
        if message.is_some_and(|message| message.name == "core.v1.PersistentVolumeClaim") {
            // Kubernetes sends them in the claim templates of a stateful set, too.
            properties
                .extend(["apiVersion", "kind"].map(|name| (name.to_owned(), json!({ "type": "string" }))));
        }
        for (name, property) in members(&schema["properties"]) {
            let inner = message.and_then(|message| message.field(name)?.r#type.message());
            let converted = self.rust_type(root, property, inner);
            let mut converted = self.version.describe(converted, text(&property["description"]));
            add_markers(&mut converted, property);
            if name == PROTOCOL && message.is_some() && self.version == Version::V3 {
                // Clients that merge by the keys of a port need the default of one that is left out.
                converted["default"] = "TCP".into();
            }
            properties.insert(name.clone(), converted);
        }
        let mut converted = json!({ "type": "object", "description": text(&schema["description"]), "properties": properties });
        add_markers(&mut converted, schema);
        converted
    }

    /// For kinds without a Rust type: reviews, and versions that are converted.
    fn table_struct(&mut self, message: &'static Message) -> Value {
        let properties: Value = message
            .json_fields()
            .map(|field| (field.name, self.table_field(field)))
            .collect();
        json!({ "type": "object", "properties": properties })
    }

    fn table_field(&mut self, field: &Field) -> Value {
        let schema = self.table_type(field.r#type);
        match field.label {
            Label::List => json!({ "type": "array", "items": schema }),
            Label::Map => json!({ "type": "object", "additionalProperties": schema }),
            Label::Plain | Label::Pointer => schema,
        }
    }

    fn table_type(&mut self, r#type: Type) -> Value {
        if let Some(message) = r#type.message().filter(|message| !message.is_union()) {
            return self.define(&message_name(message), "", |this| this.table_struct(message));
        }
        match r#type {
            Type::String => json!({ "type": "string" }),
            Type::Bytes => json!({ "type": "string", "format": "byte" }),
            Type::Bool => json!({ "type": "boolean" }),
            Type::Int32 => json!({ "type": "integer", "format": "int32" }),
            Type::Int64 => json!({ "type": "integer", "format": "int64" }),
            Type::Double => json!({ "type": "number", "format": "double" }),
            Type::Time | Type::MicroTime => json!({ "type": "string", "format": "date-time" }),
            Type::Quantity => self.string_or(
                "api.resource.Quantity",
                "number",
                json!({ "description": "An amount, such as `500m` or `1Gi`." }),
            ),
            Type::IntOrString => self.string_or(
                "util.intstr.IntOrString",
                "integer",
                json!({ "format": "int-or-string" }),
            ),
            Type::Json | Type::Message(_) => open("Any JSON."),
        }
    }

    /// Version 2 has no alternatives; its clients take any scalar for a string.
    fn string_or(&mut self, name: &str, other: &str, mut schema: Value) -> Value {
        match self.version {
            Version::V2 => schema["type"] = "string".into(),
            Version::V3 => schema["oneOf"] = json!([{ "type": "string" }, { "type": other }]),
        }
        self.define(&format!("io.k8s.apimachinery.pkg.{name}"), "", |_| schema)
    }

    /// A reference to the schema of this name, which is built once.
    fn define(&mut self, name: &str, origin: &str, build: impl FnOnce(&mut Self) -> Value) -> Value {
        if !self.origins.contains_key(name) {
            self.origins.insert(name.to_owned(), origin.to_owned());
            let schema = build(self);
            self.schemas.insert(name.to_owned(), schema);
        }
        self.version.reference(name)
    }
}

/// `kubectl apply` computes its patches from these extensions, so they state the rules of [`skep_api::merge`].
fn add_markers(converted: &mut Value, declared: &Value) {
    let mut strategies = Vec::new();
    if let Some(key) = declared.get(MERGE_KEY) {
        converted[MERGE_KEY] = key.clone();
        converted[LIST_TYPE] = "map".into();
        converted[MAP_KEYS] = match text(key) {
            "containerPort" | "port" => json!([key, PROTOCOL]),
            "topologyKey" => json!([key, "whenUnsatisfiable"]),
            _ => json!([key]),
        };
        strategies.push("merge");
    } else if declared[LIST_TYPE] == "set" {
        converted[LIST_TYPE] = "set".into();
        strategies.push("merge");
    } else if converted["type"] == "array" {
        converted[LIST_TYPE] = "atomic".into();
    }
    strategies.extend(declared[STRATEGY].as_str());
    if !strategies.is_empty() {
        converted[STRATEGY] = strategies.join(",").into();
    }
    if let Some(map_type) = declared.get(MAP_TYPE) {
        converted[MAP_TYPE] = map_type.clone();
    }
}

/// A schema that every value fits.
fn open(description: &str) -> Value {
    json!({ "description": description, "x-kubernetes-preserve-unknown-fields": true })
}

fn message_name(message: &Message) -> String {
    let module = match message.name.split('.').next() {
        Some("meta") => "apimachinery.pkg.apis",
        Some("apiextensions") => "apiextensions-apiserver.pkg.apis",
        Some("apiregistration") => "kube-aggregator.pkg.apis",
        _ => "api",
    };
    format!("io.k8s.{module}.{}", message.name)
}

/// Such as `io.cert-manager.v1.Issuer`.
fn resource_name(resource: &Resource) -> String {
    let group = match resource.group {
        "" => "io.k8s.api.core".to_owned(),
        group if !group.contains('.') => format!("io.k8s.api.{group}"),
        group => group.rsplit('.').collect::<Vec<_>>().join("."),
    };
    format!("{group}.{}.{}", resource.version, resource.kind)
}
