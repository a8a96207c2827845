//! The kinds of objects, with their names, groups and abbreviations.

mod custom;
mod declare;
mod row;
mod rules;
pub(crate) mod stored;

use std::fmt;

use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

pub use self::custom::{CustomKind, Description};
pub(crate) use self::{
    declare::{kinds, typed},
    row::{Row, row},
    rules::{Rules, Selectable},
};
pub(crate) use crate::kinds::Kind;

impl Kind {
    /// The API group: empty for the core group.
    pub const fn group(self) -> &'static str {
        self.row().group
    }

    /// The version within the group, such as `v1`.
    pub const fn version(self) -> &'static str {
        self.row().version
    }

    /// `group/version`, or the version alone in the core group.
    pub const fn api_version(self) -> &'static str {
        self.row().api_version
    }

    /// Lower-case plural, as in `skep get pods`.
    pub const fn plural(self) -> &'static str {
        self.row().plural
    }

    /// Lower-case singular, as in `pod/web-0`.
    pub const fn singular(self) -> &'static str {
        self.row().singular
    }

    /// Abbreviations, as in `skep get po`.
    pub const fn short_names(self) -> &'static [&'static str] {
        self.row().short
    }

    /// Groups of kinds that include this one, such as `all`.
    pub const fn categories(self) -> &'static [&'static str] {
        self.row().categories
    }

    /// False for cluster-scoped kinds.
    pub const fn namespaced(self) -> bool {
        self.row().namespaced
    }

    /// `deployments.apps`, or the plural alone in the core group.
    pub fn qualified(self) -> String {
        match self.group() {
            "" => self.plural().to_owned(),
            group => format!("{}.{group}", self.plural()),
        }
    }

    /// True for a kind that a CustomResourceDefinition adds.
    pub const fn is_custom(self) -> bool {
        matches!(self, Self::Custom(_))
    }

    /// True for skep's kinds with names that other projects use too. Where such a project's definition is installed, a name without
    /// a group means its kind.
    pub const fn yields_name(self) -> bool {
        self.row().yields_name
    }

    /// True if a PUT has to state the `resourceVersion` that it replaces.
    pub const fn has_conditional_updates(self) -> bool {
        self.row().conditional_updates
    }

    /// The [format](crate::format) that introduced the kind.
    pub const fn since(self) -> u32 {
        self.row().since
    }

    /// The name that identifies the kind in requests. A custom kind needs its group: it may be called `Service` too.
    pub fn alias(self) -> String {
        match self {
            Self::Custom(_) => format!("{self}.{}", self.group()),
            _ => self.as_str().to_owned(),
        }
    }

    /// The built-in kind with this name in the `kind` field, whatever its version.
    pub fn from_name(kind: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|candidate| candidate.as_str() == kind)
    }

    /// Finds a built-in kind by any of its names, see [`Kind::is_called`].
    pub fn from_alias(alias: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.is_called(alias))
    }

    /// True if `alias` is the kind, plural, singular or a short name, in any case; `.group` or `.version.group` may follow.
    /// The core group is empty, as in `pods.` and `pods.v1.`.
    pub fn is_called(self, alias: &str) -> bool {
        let same = str::eq_ignore_ascii_case;
        let is_name = |name: &str| {
            let long = [self.plural(), self.singular(), self.as_str()];
            long.iter().chain(self.short_names()).any(|own| same(own, name))
        };
        let Some((name, rest)) = alias.split_once('.') else {
            return is_name(alias);
        };
        let is_group = |group: &str| same(group, self.group());
        let is_versioned = |(version, group)| same(version, self.version()) && is_group(group);
        is_name(name) && (is_group(rest) || rest.split_once('.').is_some_and(is_versioned))
    }
}

/// `Pod`, or `Widget.example.com` for a custom kind.
impl Serialize for Kind {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Custom(_) => serializer.serialize_str(&self.alias()),
            _ => serializer.serialize_str(self.as_str()),
        }
    }
}

impl<'de> Deserialize<'de> for Kind {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = String::deserialize(deserializer)?;
        let kind = match name.split_once('.') {
            Some((kind, group)) => Self::provisional(&format!("{group}/v1"), kind, true),
            None => Self::from_name(&name),
        };
        kind.ok_or_else(|| de::Error::custom(format!("unknown kind `{name}`")))
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}
