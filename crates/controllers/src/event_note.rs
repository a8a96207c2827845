//! [`EventNote`]: an event that a controller wants recorded.

use skep_api::{EventType, Kind, Object, ObjectMeta, ObjectReference, Resource};

/// An event to record about an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventNote {
    /// The object that the event is about.
    pub regarding: ObjectReference,
    /// Normal or Warning.
    pub r#type: EventType,
    /// Short machine-readable cause, in CamelCase.
    pub reason: String,
    /// The human-readable description.
    pub message: String,
    /// The reporting component, such as `scheduler`.
    pub component: String,
}

impl EventNote {
    /// An event of type Normal.
    pub fn normal<R: Resource>(
        object: &R,
        component: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Self::new(
            (R::KIND, object.meta()),
            EventType::Normal,
            component,
            reason,
            message.into(),
        )
    }

    /// An event about an object of any kind.
    pub fn about(object: &Object, r#type: EventType, component: &str, reason: &str, message: String) -> Self {
        Self::new((object.kind(), object.meta()), r#type, component, reason, message)
    }

    pub(crate) fn new(
        (kind, meta): (Kind, &ObjectMeta),
        r#type: EventType,
        component: &str,
        reason: &str,
        message: String,
    ) -> Self {
        Self {
            regarding: reference(kind, meta),
            r#type,
            reason: reason.to_owned(),
            message,
            component: component.to_owned(),
        }
    }

    /// An event of type Warning.
    pub fn warning<R: Resource>(
        object: &R,
        component: &str,
        reason: &str,
        message: impl Into<String>,
    ) -> Self {
        Self {
            r#type: EventType::Warning,
            ..Self::normal(object, component, reason, message)
        }
    }
}

pub(crate) fn reference(kind: Kind, meta: &ObjectMeta) -> ObjectReference {
    ObjectReference {
        api_version: kind.api_version().to_owned(),
        kind: kind.as_str().to_owned(),
        namespace: meta.namespace.clone(),
        name: meta.name.clone(),
        uid: meta.uid.clone(),
        ..ObjectReference::default()
    }
}
