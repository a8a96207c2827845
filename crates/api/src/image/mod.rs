//! Names of container images: `host:port/path:tag@digest`, by the grammar of the OCI distribution specification.

mod digest;
mod reference;

pub use digest::{Digest, ParseDigestError};
pub use reference::{DEFAULT_REGISTRY, ParseReferenceError, Reference};

/// Implements serde through `Display` and `FromStr`.
macro_rules! as_string {
    ($type:ident) => {
        impl std::fmt::Debug for $type {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                std::fmt::Display::fmt(self, f)
            }
        }

        impl serde::Serialize for $type {
            fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.collect_str(self)
            }
        }

        impl<'de> serde::Deserialize<'de> for $type {
            fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = <String as serde::Deserialize>::deserialize(deserializer)?;
                text.parse().map_err(serde::de::Error::custom)
            }
        }
    };
}

as_string!(Digest);
as_string!(Reference);
