//! JSON of the large types. The functions of `serde_json` would compile their encoders and decoders again in each crate that
//! calls them.

use serde_json::Value;

use crate::{
    ApplicationSource, ApplicationSpec, Container, Object, ObjectMeta, PersistentVolumeStatus, Pod,
    PodStatus, PodTemplateSpec, Volume,
};

/// A buffer of this size holds the JSON of most objects without growing.
pub const USUAL_JSON_BYTES: usize = 4096;

/// `serde_json::from_value`, compiled once in this crate. Every [`Resource`](crate::Resource) has it.
pub trait FromValue: Sized {
    /// Decodes without schema check, defaults or validation.
    ///
    /// # Errors
    /// If a field does not fit.
    fn from_value(value: Value) -> serde_json::Result<Self>;
}

macro_rules! from_value {
    ($($type:ty),*) => {
        $(impl crate::FromValue for $type {
            #[inline(never)]
            fn from_value(value: Value) -> serde_json::Result<Self> {
                serde_json::from_value(value)
            }
        })*
    };
}

pub(crate) use from_value;

from_value!(
    ApplicationSource,
    ApplicationSpec,
    Container,
    ObjectMeta,
    PersistentVolumeStatus,
    PodStatus,
    PodTemplateSpec,
    Volume
);

macro_rules! to_json {
    ($($type:ty),*) => {
        $(impl $type {
            /// The compact JSON.
            #[inline(never)]
            pub fn to_json(&self) -> Vec<u8> {
                let mut json = Vec::with_capacity(USUAL_JSON_BYTES);
                serde_json::to_writer(&mut json, self).expect("objects hold nothing that JSON cannot hold");
                json
            }
        })*
    };
}

to_json!(Object, Pod, PodTemplateSpec);
