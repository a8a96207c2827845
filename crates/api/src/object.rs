//! [`Object`], any API object, and [`Resource`], the trait that all kinds implement.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{self, DeserializeOwned, MapAccess, Visitor, value::MapAccessDeserializer},
};
use serde_json::{Map, Value};

use crate::{
    AddressPool, AlertPolicy, Certificate, CertificateSigningRequest, ClusterIssuer, ClusterRole,
    ClusterRoleBinding, ConfigMap, ControllerRevision, CronJob, CustomResourceDefinition, DaemonSet,
    Deployment, EgressPolicy, EndpointSlice, Endpoints, Event, ExternalSecret, HorizontalPodAutoscaler,
    Image, ImagePolicy, Ingress, IngressClass, Issuer, Job, Kind, Lease, LimitRange,
    MutatingWebhookConfiguration, Namespace, NetworkPolicy, Node, NodePool, ObjectKey, ObjectMeta,
    PersistentVolume, PersistentVolumeClaim, Pod, PodDisruptionBudget, PodSecurityConfiguration,
    PriorityClass, ReplicaSet, ResourceQuota, Role, RoleBinding, ScanReport, SealedSecret, Secret,
    SecretSource, Service, ServiceAccount, StatefulSet, StorageClass, Upgrade,
    ValidatingWebhookConfiguration, VolumeSnapshot, VolumeSnapshotClass, WorkloadTier, custom::CustomObject,
};

/// Implemented by every kind.
pub trait Resource:
    Clone + std::fmt::Debug + Default + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// The kind.
    const KIND: Kind;

    /// Its metadata.
    fn meta(&self) -> &ObjectMeta;

    /// Its metadata, mutable.
    fn meta_mut(&mut self) -> &mut ObjectMeta;

    /// Wraps the value in an [`Object`].
    fn into_object(self) -> Object;

    /// The value inside an [`Object`], if it is of this kind.
    fn from_object(object: &Object) -> Option<&Self>;

    /// Namespace and name.
    fn key(&self) -> ObjectKey {
        self.meta().key()
    }
}

/// Why a document cannot be decoded as an object.
#[derive(Debug, thiserror::Error)]
pub enum DecodeError {
    /// The document is not a mapping.
    #[error("a document must be a mapping with the fields apiVersion, kind and metadata")]
    NotAMapping,
    /// `kind` or `apiVersion` is missing.
    #[error("{0}: is missing; write for example `apiVersion: apps/v1` and `kind: Deployment`")]
    Missing(&'static str),
    /// The cluster has no such kind.
    #[error(
        "kind: `{kind}` in `{api_version}` is not a kind of this cluster; `skep api-resources` lists them"
    )]
    UnknownKind {
        /// As written.
        api_version: String,
        /// As written.
        kind: String,
    },
    /// A field has the wrong type or value.
    #[error("{kind}: {source}")]
    Field {
        /// The document's kind.
        kind: Kind,
        /// The decoder's error.
        source: serde_json::Error,
    },
}

macro_rules! objects {
    ($($kind:ident $({ $status:ident })?),* $(,)?) => {
        /// Any API object. Variants are boxed, so moving an `Object` is cheap.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Object {
            $(#[doc = concat!("A `", stringify!($kind), "`.")] $kind(Box<$kind>),)*
            /// An object of a kind that a CustomResourceDefinition adds.
            Custom(Box<CustomObject>),
        }

        impl Kind {
            /// True if objects of the kind have a status that is written apart from their other fields.
            pub const fn has_status(self) -> bool {
                match self {
                    $($(Self::$kind => !stringify!($status).is_empty(),)?)*
                    Self::Custom(custom) => custom.has_status(),
                    _ => false,
                }
            }
        }

        impl Object {
            /// Its kind.
            pub fn kind(&self) -> Kind {
                match self {
                    $(Self::$kind(_) => Kind::$kind,)*
                    Self::Custom(object) => object.kind,
                }
            }

            /// Its metadata.
            pub fn meta(&self) -> &ObjectMeta {
                match self {
                    $(Self::$kind(object) => &object.metadata,)*
                    Self::Custom(object) => &object.metadata,
                }
            }

            /// Its metadata, mutable.
            pub fn meta_mut(&mut self) -> &mut ObjectMeta {
                match self {
                    $(Self::$kind(object) => &mut object.metadata,)*
                    Self::Custom(object) => &mut object.metadata,
                }
            }

            /// Copies the status of another object of the same kind; false if the kind has no status or the kinds differ.
            pub fn copy_status(&mut self, from: &Self) -> bool {
                match (self, from) {
                    $($((Self::$kind(to), Self::$kind(from)) => {
                        to.$status.clone_from(&from.$status);
                        true
                    })?)*
                    (Self::Custom(to), Self::Custom(from)) => to.copy_status(from),
                    _ => false,
                }
            }

            /// As [`Object::copy_status`], moving the status instead.
            pub fn take_status(&mut self, from: Self) -> bool {
                match (self, from) {
                    $($((Self::$kind(to), Self::$kind(from)) => {
                        to.$status = from.$status;
                        true
                    })?)*
                    (Self::Custom(to), Self::Custom(from)) => to.copy_status(&from),
                    _ => false,
                }
            }

            /// Identity and status only: the payload of a status update. Kinds without a status stay unchanged.
            #[must_use]
            pub fn only_status(self) -> Self {
                match self {
                    $($(Self::$kind(object) => Self::from($kind {
                        metadata: object.metadata.identity(),
                        $status: object.$status,
                        ..$kind::default()
                    }),)?)*
                    Self::Custom(object) => object.only_status().into(),
                    other => other,
                }
            }

            fn body_from_value(kind: Kind, value: Value) -> Result<Self, serde_json::Error> {
                Ok(match kind {
                    $(Kind::$kind => Self::$kind(serde_json::from_value(value)?),)*
                    Kind::Custom(_) => CustomObject::from_body(kind, value)?.into(),
                })
            }

            // rustc lets other crates reuse an instance of a generic function only if it is never inlined, and each instance of
            // this one holds the decoders of all kinds.
            #[inline(never)]
            fn body_from_map<'de, A: MapAccess<'de>>(kind: Kind, rest: A) -> Result<Self, A::Error> {
                let rest = MapAccessDeserializer::new(rest);
                Ok(match kind {
                    $(Kind::$kind => Self::$kind(Deserialize::deserialize(rest)?),)*
                    Kind::Custom(_) => CustomObject::from_body(kind, rest)?.into(),
                })
            }

            fn body_to_value(&self) -> Result<Value, serde_json::Error> {
                match self {
                    $(Self::$kind(object) => serde_json::to_value(object),)*
                    Self::Custom(object) => serde_json::to_value(object),
                }
            }
        }

        /// The JSON schema of a kind's documents, without `apiVersion` and `kind`.
        pub(crate) fn json_schema(kind: Kind) -> schemars::Schema {
            match kind {
                $(Kind::$kind => schemars::schema_for!($kind),)*
                Kind::Custom(_) => CustomObject::json_schema(),
            }
        }

        impl Serialize for Object {
            // As for `body_from_map`.
            #[inline(never)]
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                let (api_version, kind) = (self.kind().api_version(), self.kind().as_str());
                match self {
                    $(Self::$kind(body) => Document { api_version, kind, body }.serialize(serializer),)*
                    Self::Custom(body) => Document { api_version, kind, body }.serialize(serializer),
                }
            }
        }

        $(impl Resource for $kind {
            const KIND: Kind = Kind::$kind;

            fn meta(&self) -> &ObjectMeta {
                &self.metadata
            }

            fn meta_mut(&mut self) -> &mut ObjectMeta {
                &mut self.metadata
            }

            fn into_object(self) -> Object {
                Object::$kind(Box::new(self))
            }

            fn from_object(object: &Object) -> Option<&Self> {
                match object {
                    Object::$kind(inner) => Some(inner),
                    _ => None,
                }
            }
        }

        impl From<Box<$kind>> for Object {
            fn from(object: Box<$kind>) -> Self {
                Self::$kind(object)
            }
        }

        impl From<$kind> for Object {
            fn from(object: $kind) -> Self {
                Self::$kind(Box::new(object))
            }
        })*
    };
}

// Kinds with a status name its field.
objects!(
    Namespace { status },
    PriorityClass,
    NodePool { status },
    WorkloadTier,
    Node { status },
    AddressPool { status },
    IngressClass,
    NetworkPolicy,
    EgressPolicy,
    ResourceQuota { status },
    LimitRange,
    PodDisruptionBudget { status },
    ConfigMap,
    Secret,
    StorageClass,
    PersistentVolume { status },
    PersistentVolumeClaim { status },
    VolumeSnapshotClass,
    VolumeSnapshot { status },
    Service { status },
    Endpoints,
    EndpointSlice,
    Pod { status },
    ReplicaSet { status },
    Deployment { status },
    ControllerRevision,
    StatefulSet { status },
    DaemonSet { status },
    Job { status },
    CronJob { status },
    ClusterIssuer { status },
    Issuer { status },
    Certificate { status },
    CertificateSigningRequest { status },
    Ingress { status },
    HorizontalPodAutoscaler { status },
    CustomResourceDefinition { status },
    ClusterRole,
    ClusterRoleBinding,
    Lease,
    MutatingWebhookConfiguration,
    Role,
    RoleBinding,
    ServiceAccount,
    ValidatingWebhookConfiguration,
    SecretSource,
    ExternalSecret { status },
    SealedSecret { status },
    Image,
    ScanReport,
    ImagePolicy,
    AlertPolicy,
    PodSecurityConfiguration,
    Upgrade { status },
    Event,
);

#[derive(Serialize)]
struct Document<'a, T> {
    #[serde(rename = "apiVersion")]
    api_version: &'static str,
    kind: &'static str,
    #[serde(flatten)]
    body: &'a T,
}

impl Object {
    /// Namespace and name.
    pub fn key(&self) -> ObjectKey {
        self.meta().key()
    }

    /// Decodes a document of a built-in kind; `null` means that the field is not set, as in Kubernetes.
    ///
    /// # Errors
    /// Names the first field that does not fit. Use the schema check to get all of them.
    pub fn from_value(value: Value) -> Result<Self, DecodeError> {
        Self::from_document(Self::kind_of(&value)?, value)
    }

    /// Decodes a document of a known kind, built-in or custom. Untyped content keeps `null`: the data of a revision, and
    /// custom objects outside their metadata.
    ///
    /// # Errors
    /// Names the first field that does not fit.
    pub fn from_document(kind: Kind, mut value: Value) -> Result<Self, DecodeError> {
        if let Some(fields) = value.as_object_mut() {
            fields.remove("apiVersion");
            fields.remove("kind");
        }
        if !kind.is_custom() {
            let untyped = value.get_mut("data").filter(|_| kind == Kind::ControllerRevision);
            let untyped = untyped.map(Value::take).filter(|data| !data.is_null());
            drop_nulls(&mut value);
            if let Some(data) = untyped {
                value["data"] = data;
            }
        } else if let Some(metadata) = value.get_mut("metadata") {
            drop_nulls(metadata);
        }
        Self::body_from_value(kind, value).map_err(|source| DecodeError::Field { kind, source })
    }

    /// Decodes a document without `apiVersion`, `kind` and `null` values.
    pub(crate) fn from_body(kind: Kind, body: Value) -> Result<Self, serde_json::Error> {
        Self::body_from_value(kind, body)
    }

    /// The built-in kind that a document names.
    ///
    /// # Errors
    /// If `apiVersion` or `kind` is missing or unknown.
    pub fn kind_of(value: &Value) -> Result<Kind, DecodeError> {
        let fields = value.as_object().ok_or(DecodeError::NotAMapping)?;
        let text = |name: &'static str| {
            fields
                .get(name)
                .and_then(Value::as_str)
                .filter(|text| !text.is_empty())
                .ok_or(DecodeError::Missing(name))
        };
        let (api_version, name) = (text("apiVersion")?, text("kind")?);
        Kind::from_name(name)
            .filter(|kind| kind.api_version() == api_version)
            .ok_or_else(|| DecodeError::UnknownKind {
                api_version: api_version.to_owned(),
                kind: name.to_owned(),
            })
    }

    /// Converts the object to its document, `apiVersion` and `kind` first.
    pub fn to_value(&self) -> Value {
        let mut fields = Map::new();
        fields.insert("apiVersion".to_owned(), self.kind().api_version().into());
        fields.insert("kind".to_owned(), self.kind().as_str().into());
        let body = self
            .body_to_value()
            .expect("objects hold nothing that JSON cannot hold");
        if let Value::Object(body) = body {
            fields.extend(body);
        }
        Value::Object(fields)
    }
}

impl Object {
    /// Decodes a stored object.
    ///
    /// # Errors
    /// If the text is not the JSON of an object.
    #[inline(never)]
    pub fn from_json(json: &[u8]) -> serde_json::Result<Self> {
        serde_json::from_slice(json)
    }
}

/// For stored objects. A custom object gets a [provisional](Kind::provisional) kind, which the state replaces.
impl<'de> Deserialize<'de> for Object {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

/// Decodes documents in one pass if `apiVersion` and `kind` come first, as in those that skep writes; others by way of a
/// JSON value.
struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping with the fields apiVersion, kind and metadata")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object, A::Error> {
        let mut head = Map::new();
        for expected in ["apiVersion", "kind"] {
            let Some(name) = map.next_key::<String>()? else {
                break;
            };
            let in_order = name == expected;
            head.insert(name, map.next_value()?);
            if !in_order {
                break;
            }
        }
        let head = Value::Object(head);
        if let Ok(kind) = Object::kind_of(&head) {
            return Object::body_from_map(kind, map);
        }
        let Value::Object(mut fields) = head else {
            unreachable!("it was made of fields")
        };
        while let Some((name, value)) = map.next_entry()? {
            fields.insert(name, value);
        }
        from_stored(Value::Object(fields)).map_err(de::Error::custom)
    }
}

fn from_stored(document: Value) -> Result<Object, DecodeError> {
    let kind = match Object::kind_of(&document) {
        Err(DecodeError::UnknownKind { api_version, kind }) => {
            let namespaced = document["metadata"]["namespace"].is_string();
            Kind::provisional(&api_version, &kind, namespaced)
                .ok_or(DecodeError::UnknownKind { api_version, kind })?
        }
        known => known?,
    };
    Object::from_document(kind, document)
}

/// Removes every field that is `null`, at any depth.
pub(crate) fn drop_nulls(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            fields.retain(|_, field| !field.is_null());
            fields.values_mut().for_each(drop_nulls);
        }
        Value::Array(items) => items.iter_mut().for_each(drop_nulls),
        _ => {}
    }
}
