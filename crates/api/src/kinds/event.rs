//! Events: reports about an object.

use serde::{Deserialize, Serialize};

use crate::{MicroTime, ObjectMeta, Time, is_default, open_enum::open_enum};

/// Reports something that happened to an object; a repetition raises `count`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Event {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The object that the event is about.
    pub involved_object: ObjectReference,
    /// Short machine-readable cause, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The description of the event, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// The component that reported it.
    #[serde(skip_serializing_if = "is_default")]
    pub source: EventSource,
    /// Time of the first occurrence.
    #[serde(skip_serializing_if = "is_default")]
    pub first_timestamp: Option<Time>,
    /// Time of the last occurrence.
    #[serde(skip_serializing_if = "is_default")]
    pub last_timestamp: Option<Time>,
    /// Number of occurrences.
    #[serde(skip_serializing_if = "is_default")]
    pub count: i32,
    /// Normal or Warning.
    #[serde(rename = "type")]
    pub r#type: EventType,
    /// Time of the first occurrence, as clients of `events.k8s.io` write it.
    #[serde(skip_serializing_if = "is_default")]
    pub event_time: Option<MicroTime>,
    /// Repetitions, as clients of `events.k8s.io` count them.
    #[serde(skip_serializing_if = "is_default")]
    pub series: Option<EventSeries>,
    /// The action that the reporting controller took or failed to take.
    #[serde(skip_serializing_if = "is_default")]
    pub action: String,
    /// A second object that is involved.
    #[serde(skip_serializing_if = "is_default")]
    pub related: Option<Box<ObjectReference>>,
    /// Name of the reporting controller.
    #[serde(skip_serializing_if = "is_default")]
    pub reporting_component: String,
    /// Instance of the reporting controller, such as the name of its pod.
    #[serde(skip_serializing_if = "is_default")]
    pub reporting_instance: String,
}

/// Repetitions of an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EventSeries {
    /// Number of occurrences.
    pub count: i32,
    /// Time of the last occurrence.
    #[serde(skip_serializing_if = "is_default")]
    pub last_observed_time: Option<MicroTime>,
}

/// A reference to an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct ObjectReference {
    /// API version of the object.
    #[serde(skip_serializing_if = "is_default")]
    pub api_version: String,
    /// Kind of the object.
    #[serde(skip_serializing_if = "is_default")]
    pub kind: String,
    /// Namespace of the object; empty for cluster-scoped kinds.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// Name of the object.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// Uid of the object.
    #[serde(skip_serializing_if = "is_default")]
    pub uid: String,
    /// Revision of the object at that time.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_version: String,
    /// Part of the object, such as `spec.containers{web}`.
    #[serde(skip_serializing_if = "is_default")]
    pub field_path: String,
}

/// The component that reported an event.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EventSource {
    /// Name of the component, such as `scheduler`.
    #[serde(skip_serializing_if = "is_default")]
    pub component: String,
    /// The node it runs on.
    #[serde(skip_serializing_if = "is_default")]
    pub host: String,
}

open_enum! {
    /// Severity of an event.
    EventType {
        /// Ordinary operation.
        Normal = "Normal",
        /// Something is wrong or may go wrong.
        Warning = "Warning",
    }
}

impl Event {
    /// Time of the first occurrence, whichever API reported it.
    pub fn first_seen(&self) -> Option<Time> {
        let reported = self.first_timestamp.or(self.event_time.map(|time| time.0));
        reported.or(self.metadata.creation_timestamp)
    }

    /// Time of the last occurrence, whichever API reported it.
    pub fn last_seen(&self) -> Option<Time> {
        let repeated = self.series.as_ref().and_then(|series| series.last_observed_time);
        repeated
            .map(|time| time.0)
            .or(self.last_timestamp)
            .or(self.first_seen())
    }

    /// Number of occurrences, at least 1.
    pub fn occurrences(&self) -> i32 {
        self.series
            .as_ref()
            .map_or(self.count, |series| series.count)
            .max(1)
    }

    /// The component or controller that reported it.
    pub fn reporter(&self) -> &str {
        match self.source.component.as_str() {
            "" => &self.reporting_component,
            component => component,
        }
    }
}
