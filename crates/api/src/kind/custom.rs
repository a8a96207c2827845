//! Custom kinds. Their names are interned for the life of the process, so that [`Kind`] stays `Copy`.
//!
//! Servers intern only names from the log and from admitted definitions, never the names that a request asks for.
//! Admission refuses new names once the table is full.

use std::{
    cmp::Ordering,
    collections::BTreeMap,
    fmt,
    hash::{Hash, Hasher},
    sync::{Mutex, MutexGuard, PoisonError},
};

use super::{Kind, Row, row};

/// The number of interned descriptions at which admission refuses new ones. A usual one takes less than 1 KiB.
const INTERNED_MAX: usize = 16_384;

/// A kind that a CustomResourceDefinition adds. Group and kind are its identity; the other names and the version may change.
#[derive(Clone, Copy)]
pub struct CustomKind(&'static Interned);

/// The names and properties of a [`CustomKind`].
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Description {
    /// `group/version`.
    pub api_version: String,
    /// The name in a document's `kind` field.
    pub kind: String,
    /// Lower case, as in URLs.
    pub plural: String,
    /// Lower case.
    pub singular: String,
    /// Abbreviations.
    pub short_names: Vec<String>,
    /// Groups of kinds that include this one.
    pub categories: Vec<String>,
    /// Paths for field selectors, such as `spec.color`.
    pub selectable_fields: Vec<String>,
    /// False for a cluster-scoped kind.
    pub namespaced: bool,
    /// True if the kind has the subresource `status`.
    pub has_status: bool,
}

struct Interned {
    row: Row,
    kind: &'static str,
    selectable_fields: &'static [&'static str],
    has_status: bool,
}

#[derive(Default)]
struct Interner(BTreeMap<&'static Description, CustomKind>);

impl Kind {
    /// A custom kind of which only a document is known. It equals the defined kind, but its plural is a guess;
    /// [`Catalog::definition`](crate::custom::Catalog::definition) has the real names. `None` if no definition can have
    /// this group and kind. Interns the names: not for a server's requests.
    pub fn provisional(api_version: &str, kind: &str, namespaced: bool) -> Option<Self> {
        let (group, _) = api_version.split_once('/')?;
        let is_built_in = Self::from_name(kind).is_some_and(|known| known.group() == group);
        let singular = kind.to_ascii_lowercase();
        let description = Description {
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            plural: format!("{singular}s"),
            singular,
            namespaced,
            ..Description::default()
        };
        (group.contains('.') && !is_built_in).then(|| description.intern())
    }

    /// The kind that a server lists among its resources.
    pub fn discovered(description: Description) -> Self {
        let known = Self::from_name(&description.kind);
        let known = known.filter(|kind| kind.api_version() == description.api_version);
        known.unwrap_or_else(|| description.intern())
    }
}

impl CustomKind {
    /// True if both have the same names and version, not only the same identity.
    pub(crate) fn is_identical(self, other: Self) -> bool {
        std::ptr::eq(self.0, other.0)
    }

    pub(crate) const fn has_status(self) -> bool {
        self.0.has_status
    }

    pub(crate) const fn row(self) -> &'static Row {
        &self.0.row
    }

    pub(crate) const fn name(self) -> &'static str {
        self.0.kind
    }

    pub(crate) const fn selectable_fields(self) -> &'static [&'static str] {
        self.0.selectable_fields
    }

    fn identity(self) -> (&'static str, &'static str) {
        (self.0.row.group, self.0.kind)
    }
}

impl Description {
    /// Never fails: a replica has to apply every entry of the log.
    pub(crate) fn intern(self) -> Kind {
        Kind::Custom(Interner::global().intern(self))
    }

    /// False if the description is new and the table is full.
    pub(crate) fn can_intern(&self) -> bool {
        Interner::global().can_intern(self)
    }
}

impl Interner {
    fn global() -> MutexGuard<'static, Self> {
        static GLOBAL: Mutex<Interner> = Mutex::new(Interner(BTreeMap::new()));
        GLOBAL.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn can_intern(&self, description: &Description) -> bool {
        self.0.len() < INTERNED_MAX || self.0.contains_key(description)
    }

    fn intern(&mut self, description: Description) -> CustomKind {
        if let Some(kind) = self.0.get(&description) {
            return *kind;
        }
        let description: &'static Description = Box::leak(Box::new(description));
        let kind = CustomKind(Box::leak(Box::new(Interned::of(description))));
        self.0.insert(description, kind);
        kind
    }
}

impl Interned {
    fn of(description: &'static Description) -> Self {
        let words = |words: &'static [String]| &*Vec::leak(words.iter().map(String::as_str).collect());
        Self {
            row: Row {
                short: words(&description.short_names),
                categories: words(&description.categories),
                namespaced: description.namespaced,
                conditional_updates: true,
                since: Kind::CustomResourceDefinition.since(),
                ..row(&description.plural, &description.singular).api(&description.api_version)
            },
            kind: &description.kind,
            selectable_fields: words(&description.selectable_fields),
            has_status: description.has_status,
        }
    }
}

impl PartialEq for CustomKind {
    fn eq(&self, other: &Self) -> bool {
        self.is_identical(*other) || self.identity() == other.identity()
    }
}

impl Eq for CustomKind {}

impl Ord for CustomKind {
    fn cmp(&self, other: &Self) -> Ordering {
        self.identity().cmp(&other.identity())
    }
}

impl PartialOrd for CustomKind {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for CustomKind {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

impl fmt::Debug for CustomKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.0.kind, self.0.row.group)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_accepts_only_the_names_in_it() {
        let numbered = |number: usize| Description {
            kind: format!("Kind{number}"),
            ..Description::default()
        };
        let mut interner = Interner::default();
        let first = interner.intern(numbered(0));
        for number in 0..INTERNED_MAX {
            assert!(interner.can_intern(&numbered(number)));
            interner.intern(numbered(number));
        }
        assert!(interner.can_intern(&numbered(0)) && !interner.can_intern(&numbered(INTERNED_MAX)));
        assert!(interner.intern(numbered(0)).is_identical(first));
    }
}
