//! Values that a scenario writes as text: object references and durations.

use std::time::Duration;

use serde::{Deserialize, Deserializer, de};
use serde_json::Value;
use skep_api::duration;

/// Names an object as `KIND/NAME` or `KIND/NAMESPACE/NAME`, such as `deployment/web`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Named {
    /// Its kind.
    pub kind: skep_api::Kind,
    /// Its namespace and name.
    pub key: skep_api::ObjectKey,
}

/// A duration, such as `90s` or `1h30m`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Span(pub Duration);

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        let text = match &value {
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        duration::parse(&text).map(Self).map_err(de::Error::custom)
    }
}

impl<'de> Deserialize<'de> for Named {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        let parts: Vec<&str> = text.split('/').collect();
        let (kind, namespace, name) = match parts.as_slice() {
            [kind, name] => (*kind, "default", *name),
            [kind, namespace, name] => (*kind, *namespace, *name),
            _ => {
                let why = format!("`{text}` is no object: write for example `deployment/web`");
                return Err(de::Error::custom(why));
            }
        };
        let kind = skep_api::Kind::from_alias(kind)
            .ok_or_else(|| de::Error::custom(format!("`{kind}` is not a kind of this cluster")))?;
        let namespace = if kind.namespaced() { namespace } else { "" };
        Ok(Self {
            kind,
            key: skep_api::ObjectKey::new(namespace, name),
        })
    }
}
