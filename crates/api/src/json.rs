//! JSON of the large types. `serde_json::to_vec` would compile their encoders again in each crate that calls it.

use crate::{Object, Pod, PodTemplateSpec};

macro_rules! to_json {
    ($($type:ty),*) => {
        $(impl $type {
            /// The compact JSON.
            #[inline(never)]
            pub fn to_json(&self) -> Vec<u8> {
                serde_json::to_vec(self).expect("objects hold nothing that JSON cannot hold")
            }
        })*
    };
}

to_json!(Object, Pod, PodTemplateSpec);
