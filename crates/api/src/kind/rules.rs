//! [`Rules`]: the defaults, validation and selectable fields of a kind with a Rust type.

use std::borrow::Cow;

use crate::{Resource, errors::Errors, path::Path};

/// A path for field selectors, and the object's value there.
pub(crate) type Selectable<T> = (&'static str, fn(&T) -> Cow<'_, str>);

/// Implemented once for each kind, in `crate::rules`. Metadata is handled for all kinds alike.
pub(crate) trait Rules: Resource {
    /// The fields for field selectors, besides name and namespace.
    const SELECTABLE: &'static [Selectable<Self>] = &[];

    /// Fills in the defaults that depend on other fields; idempotent. Constant defaults are declared at the fields.
    fn apply_defaults(&mut self, _warnings: &mut Vec<String>) {}

    /// Checks an object that has its defaults; `root` is the empty path.
    fn validate(&self, root: &Path<'_>, errors: &mut Errors);

    /// Checks that the object may replace `old`.
    fn validate_update(&self, _old: &Self, _root: &Path<'_>, _errors: &mut Errors) {}
}
