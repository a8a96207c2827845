//! [`View`]: converts between an object and the document that a client edits, which depends on version and subresource.

use serde_json::Value;
use skep_api::{
    FieldError, Kind, Object, Reason,
    admit::{self, Decoded, Validation},
    merge::{self, managed::ManagedFieldsEntry},
};
use skep_proto::request::{Subresource, Target};
use skep_state::State;

use super::{
    admission,
    carry_over::{self, carried_over},
    formerly_dropped, pod, resize, strategy,
};
use crate::{failure::Failure, scale};

/// The target of a request in one state.
pub(super) struct View<'a> {
    pub state: &'a State,
    pub target: &'a Target,
    /// `None` if the request creates the object.
    pub live: Option<&'a Object>,
    /// The [content](Self::content) of `live`.
    pub before: Option<Value>,
}

impl<'a> View<'a> {
    pub(super) fn new(state: &'a State, target: &'a Target, live: Option<&'a Object>) -> Self {
        let mut view = Self {
            state,
            target,
            live,
            before: None,
        };
        view.before = live.map(|live| view.content(live));
        view
    }

    /// True for a write of the status that also changes the object's metadata.
    pub(super) fn is_status_with_metadata(&self, new: &Object) -> bool {
        let differs = |live: &Object| strategy::differs_in_metadata(live.meta(), new.meta());
        self.is_status() && self.live.is_some_and(differs)
    }

    /// The version of documents, without the group: the client's for a custom kind, otherwise the kind's own.
    pub(super) fn version(&self) -> &'a str {
        let stated = self
            .target
            .api_version
            .split_once('/')
            .filter(|_| self.target.kind.is_custom());
        stated.map_or(self.target.kind.version(), |(_, version)| version)
    }

    pub(super) fn subresource(&self) -> &'static str {
        self.target.subresource.map_or("", Subresource::as_str)
    }

    pub(super) fn is_status(&self) -> bool {
        matches!(
            self.target.subresource,
            Some(Subresource::Status | Subresource::Approval)
        )
    }

    pub(super) fn is_scale(&self) -> bool {
        self.target.subresource == Some(Subresource::Scale)
    }

    /// The OpenAPI schema of a custom kind.
    pub(super) fn schema(&self) -> Option<&'a Value> {
        Some(
            self.state
                .catalog()
                .definition(self.target.kind)?
                .version(self.version())?
                .schema(),
        )
    }

    pub(super) fn managers(&self) -> Vec<ManagedFieldsEntry> {
        self.live
            .map_or_default(|live| live.meta().managed_fields.clone())
    }

    /// The whole document, whatever the subresource.
    pub(super) fn document(&self, object: &Object) -> Value {
        self.state.catalog().document(object, self.version())
    }

    /// The whole document without `managedFields`, which would be half of it.
    pub(super) fn content(&self, object: &Object) -> Value {
        if object.meta().managed_fields.is_empty() {
            return self.document(object);
        }
        let mut content = object.clone();
        content.meta_mut().managed_fields = Vec::new();
        self.document(&content)
    }

    /// The document that clients and webhooks edit. Their JSON patches rely on the empty fields that Kubernetes sends.
    pub(super) fn encode(&self, object: &Object) -> Result<Value, Failure> {
        if self.is_scale() {
            scale::scale_of(self.state, object)
        } else if object.kind().is_custom() {
            Ok(self.document(object))
        } else {
            Ok(skep_server_rest::document(object))
        }
    }

    pub(super) fn encode_live(&self) -> Result<Value, Failure> {
        self.live.map_or(Ok(Value::Null), |live| self.encode(live))
    }

    /// The inverse of [`Self::encode`]: what the client may not write here is taken from the live object.
    pub(super) fn decode(&self, mut document: Value, validation: Validation) -> Result<Decoded, Failure> {
        skep_server_rest::remove_additions(self.live, &mut document);
        let (Some(live), Some(before)) = (self.live, &self.before) else {
            let mut decoded = self.admit(self.without_status(document), validation)?;
            if let Object::Node(node) = &mut decoded.object {
                // The blocks of an exported node may be another node's by now.
                node.spec.additional_pod_cidrs.clear();
            }
            return Ok(decoded);
        };
        if self.is_scale() {
            return super::scale::scaled(self.state, live, &document);
        }
        if self.is_status() {
            return self.decode_status(live, before, &document, validation);
        }
        merge::drop_remains(live.kind(), before, &mut document);
        let Decoded {
            mut object,
            mut warnings,
        } = self.admit(self.without_status(document), validation)?;
        warnings.extend(formerly_dropped::drop_again(live, &mut object));
        warnings.extend(carry_over::keep_claim(self.state, live, &mut object));
        let object = match (self.target.subresource, live, object) {
            (Some(Subresource::Finalize), Object::Namespace(live), Object::Namespace(new)) => {
                warnings.extend(carry_over::why_held(self.state, live, &new.spec.finalizers));
                let mut namespace = live.clone();
                namespace.spec.finalizers = carry_over::finalizers(live, new.spec.finalizers);
                namespace.into()
            }
            (subresource, _, new) => match (subresource, live, carried_over(live, new)) {
                (Some(Subresource::EphemeralContainers), Object::Pod(live), Object::Pod(new)) => {
                    pod::with_ephemeral_containers(self.state, live, &new)?.into()
                }
                (Some(Subresource::Resize), Object::Pod(live), Object::Pod(new)) => {
                    resize::resized(self.state, live, &new)?.into()
                }
                (_, _, new) => new,
            },
        };
        Ok(Decoded { object, warnings })
    }

    /// A definition may have gained defaults since the object was stored. To write them back is no new generation.
    pub(super) fn keep_stored_fields(&self, live: &Object, new: &mut Object) {
        let (Object::Custom(live), Object::Custom(new), Some(Value::Object(shown))) =
            (live, new, &self.before)
        else {
            return;
        };
        if !self.is_status()
            && live.fields.get("spec") != new.fields.get("spec")
            && shown.get("spec") == new.fields.get("spec")
        {
            match live.fields.get("spec") {
                Some(stored) => new.fields.insert("spec".to_owned(), stored.clone()),
                None => new.fields.remove("spec"),
            };
        }
    }

    /// A policy's result with its defaults. It may be invalid, as a later mutation may complete it, but has to fit the schema.
    pub(super) fn defaulted(&self, document: Value) -> Result<Value, String> {
        match self.decode(document.clone(), Validation::Strict) {
            Ok(decoded) => Ok(self.encode(&decoded.object).unwrap_or(document)),
            Err(Failure::Invalid { causes, .. }) => causes
                .iter()
                .find(|cause| matches!(cause.reason, Reason::Unknown | Reason::WrongType))
                .map_or(Ok(document), |cause| Err(cause.to_string())),
            Err(_) => Ok(document),
        }
    }

    fn decode_status(
        &self,
        live: &Object,
        before: &Value,
        written: &Value,
        validation: Validation,
    ) -> Result<Decoded, Failure> {
        let mut document = before.clone();
        document["status"] = written["status"].clone();
        let decoded = if live.kind().is_custom() {
            self.admit(document, validation)?
        } else {
            admit::decode_status(live.kind(), document, validation)
                .map_err(|causes| admission::invalid(Some(live.kind()), live.key(), causes))?
        };
        let mut object = live.clone();
        object.take_status(decoded.object);
        carry_over::own_status(live, &mut object);
        let mut object: Object = match (live, object) {
            (Object::Pod(live), Object::Pod(new)) => pod::with_status(live, *new)?.into(),
            (_, Object::Node(mut node)) if node.status.allocatable.is_empty() => {
                node.status.allocatable = node.status.capacity.clone();
                node.into()
            }
            (_, object) => object,
        };
        let mut annotated = before.clone();
        let mut warnings = decoded.warnings;
        if strategy::copy_metadata_of_status(live.kind(), written, &mut annotated) {
            let admitted = self.admit(self.without_status(annotated), validation)?;
            *object.meta_mut() = carried_over(live, admitted.object).meta().clone();
            warnings.extend(admitted.warnings);
        }
        Ok(Decoded { object, warnings })
    }

    /// The result is sure to be the object that was authorized, whatever patches and webhooks have done.
    fn admit(&self, document: Value, validation: Validation) -> Result<Decoded, Failure> {
        let decoded = admission::admit(self.state, document, self.live, validation)?;
        let meta = decoded.object.meta();
        let key = &self.target.key;
        let field = if decoded.object.kind() != self.target.kind {
            "kind"
        } else if meta.namespace != key.namespace {
            "metadata.namespace"
        } else if meta.name != key.name && !key.name.is_empty() {
            "metadata.name"
        } else {
            return Ok(decoded);
        };
        Err(self.immutable(field))
    }

    /// A custom kind without the status subresource has `status` as a field like any other.
    pub(super) fn without_status(&self, mut document: Value) -> Value {
        let kind = self.target.kind;
        if let Some(fields) = document
            .as_object_mut()
            .filter(|_| kind.has_status() || !kind.is_custom())
        {
            fields.remove("status");
        }
        document
    }

    /// A client's document in the view's version, with the target's identity filled in.
    ///
    /// # Errors
    /// If it names another object.
    pub(super) fn addressed(&self, mut document: Value) -> Result<Value, Failure> {
        let Target {
            kind,
            key,
            conversion,
            ..
        } = self.target;
        let is_mapping = |value: &Value| value.is_object() || value.is_null();
        if !document.is_object() || !is_mapping(&document["metadata"]) {
            return Err(Failure::BadRequest(
                "the object and its metadata must be mappings".to_owned(),
            ));
        }
        let (api_version, kind_name) = match kind.group() {
            _ if self.is_scale() => (scale::API_VERSION.to_owned(), scale::KIND),
            "" => (self.version().to_owned(), kind.as_str()),
            group => (format!("{group}/{}", self.version()), kind.as_str()),
        };
        if let Some(conversion) = conversion {
            (conversion.from_client)(&mut document);
        }
        if document["apiVersion"] == self.target.api_version {
            document["apiVersion"] = Value::Null;
        }
        let identity = [
            ("apiVersion", api_version.as_str()),
            ("kind", kind_name),
            ("metadata.name", &key.name),
            ("metadata.namespace", &key.namespace),
        ];
        for (field, own) in identity.into_iter().filter(|(_, own)| !own.is_empty()) {
            let stated = field
                .split('.')
                .fold(&mut document, |value, name| &mut value[name]);
            if !stated.is_null() && *stated != "" && *stated != own {
                return Err(self.immutable(field));
            }
            *stated = own.into();
        }
        if let Some(metadata) = document["metadata"]
            .as_object_mut()
            .filter(|_| !kind.namespaced())
        {
            metadata.remove("namespace");
        }
        Ok(document)
    }

    /// A document with a uid or revision applies only to that version of the object.
    pub(super) fn check_preconditions(&self, document: &Value) -> Result<(), Failure> {
        let Some(live) = self.live else { return Ok(()) };
        let meta = live.meta();
        for (field, what, stored) in [
            ("uid", "uid", &meta.uid),
            ("resourceVersion", "revision", &meta.resource_version),
        ] {
            let stated = document["metadata"][field].as_str().unwrap_or_default();
            if !matches!(stated, "" | "0") && stated != stored {
                return Err(Failure::Conflict(
                    live.kind(),
                    live.key(),
                    format!("its {what} is {stored}, not {stated}"),
                ));
            }
        }
        Ok(())
    }

    pub(super) fn invalid(&self, cause: FieldError) -> Failure {
        admission::invalid(Some(self.target.kind), self.target.key.clone(), vec![cause])
    }

    fn immutable(&self, field: &str) -> Failure {
        self.invalid(FieldError::new(field, Reason::Immutable, "may not be changed"))
    }
}

/// Refuses a subresource that the kind does not have.
pub(super) fn check_subresource(state: &State, kind: Kind, subresource: Subresource) -> Result<(), Failure> {
    let exists = match subresource {
        Subresource::Scale => scale::paths(state, kind).is_ok(),
        Subresource::Status => kind.has_status(),
        Subresource::EphemeralContainers | Subresource::Resize => kind == Kind::Pod,
        Subresource::Finalize => kind == Kind::Namespace,
        Subresource::Approval => kind == Kind::CertificateSigningRequest,
    };
    let missing = || Failure::BadRequest(format!("{} have no {}", kind.plural(), subresource.as_str()));
    exists.then_some(()).ok_or_else(missing)
}
