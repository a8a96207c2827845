//! [`Markers`]: how a field is merged. They stand on the field or its type, as `schemars(extend(…))` with Kubernetes' names:
//!
//! | extension | on | meaning |
//! |---|---|---|
//! | `"x-kubernetes-patch-merge-key" = "name"` | a list of mappings | [`ListMerge::ByKey`] |
//! | `"x-kubernetes-list-type" = "set"` | a list of strings | [`ListMerge::Set`] |
//! | `"x-kubernetes-patch-strategy" = "retainKeys"` | a union, or a list of unions | [`Markers::retains_keys`] |
//! | `"x-kubernetes-patch-strategy" = "replace"` | a mapping | [`Markers::is_replaced`] |
//! | `"x-kubernetes-map-type" = "atomic"` | a map, or a type | [`Markers::is_atomic`] |

use serde_json::Value;

/// The merge rules of a field or type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Markers {
    /// For a list.
    pub(crate) list: ListMerge,
    /// Setting another member of the union removes the old one.
    pub(crate) retains_keys: bool,
    /// A strategic merge patch or a client-side apply replaces the mapping as a whole.
    pub(crate) is_replaced: bool,
    /// Server-side apply replaces the mapping as a whole, and one manager owns it.
    pub(crate) is_atomic: bool,
}

/// Merge strategy of a list.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum ListMerge {
    /// The new list replaces the old one.
    #[default]
    Replace,
    /// Items are merged by the value of this key field.
    ByKey(&'static str),
    /// The list is a set of strings.
    Set,
}

impl Markers {
    /// Leaks the merge key: for the schemas of built-in kinds, which are compiled once.
    pub(super) fn of(schema: &Value) -> Self {
        let list = match schema["x-kubernetes-patch-merge-key"].as_str() {
            Some(key) => ListMerge::ByKey(key.to_owned().leak()),
            None if schema["x-kubernetes-list-type"] == "set" => ListMerge::Set,
            None => ListMerge::Replace,
        };
        Self {
            list,
            retains_keys: schema["x-kubernetes-patch-strategy"] == "retainKeys",
            is_replaced: schema["x-kubernetes-patch-strategy"] == "replace",
            is_atomic: schema["x-kubernetes-map-type"] == "atomic",
        }
    }
}
