//! [`Row`]: the names and properties of a kind.

/// A row of the table of kinds.
pub(crate) struct Row {
    pub(super) group: &'static str,
    pub(super) version: &'static str,
    pub(super) api_version: &'static str,
    pub(super) plural: &'static str,
    pub(super) singular: &'static str,
    pub(super) short: &'static [&'static str],
    pub(super) categories: &'static [&'static str],
    pub(super) namespaced: bool,
    pub(super) yields_name: bool,
    pub(super) conditional_updates: bool,
    /// For a kind that is only stored.
    pub(crate) has_status: bool,
    pub(super) since: u32,
}

/// A namespaced kind of the core group that every format has; the methods below change that.
pub(crate) const fn row(plural: &'static str, singular: &'static str) -> Row {
    Row {
        group: "",
        version: "v1",
        api_version: "v1",
        plural,
        singular,
        short: &[],
        categories: &[],
        namespaced: true,
        yields_name: false,
        conditional_updates: false,
        has_status: false,
        since: crate::format::OLDEST,
    }
}

impl Row {
    /// Sets the `apiVersion`: `group/version`, or the version alone in the core group.
    pub(crate) const fn api(self, api_version: &'static str) -> Self {
        let mut end = api_version.len();
        while end > 0 && api_version.as_bytes()[end - 1] != b'/' {
            end -= 1;
        }
        Self {
            group: api_version.split_at(end.saturating_sub(1)).0,
            version: api_version.split_at(end).1,
            api_version,
            ..self
        }
    }

    pub(crate) const fn short(self, short: &'static [&'static str]) -> Self {
        Self { short, ..self }
    }

    pub(crate) const fn cluster_scoped(self) -> Self {
        Self {
            namespaced: false,
            ..self
        }
    }

    /// Includes the kind in `skep get all`.
    pub(crate) const fn in_all(self) -> Self {
        Self {
            categories: &["all"],
            ..self
        }
    }

    /// Includes the kind in the category `api-extensions`.
    pub(crate) const fn extends_api(self) -> Self {
        Self {
            categories: &["api-extensions"],
            ..self
        }
    }

    /// Gives a kind that is only stored the subresource `status`.
    pub(crate) const fn with_status(self) -> Self {
        Self {
            has_status: true,
            ..self
        }
    }

    /// See [`Kind::yields_name`](crate::Kind::yields_name).
    pub(crate) const fn yields_name(self) -> Self {
        Self {
            yields_name: true,
            ..self
        }
    }

    /// See [`Kind::has_conditional_updates`](crate::Kind::has_conditional_updates).
    pub(crate) const fn conditional_updates(self) -> Self {
        Self {
            conditional_updates: true,
            ..self
        }
    }

    /// The [format](crate::format) that introduced the kind, with all its fields.
    pub(crate) const fn since(self, since: u32) -> Self {
        Self { since, ..self }
    }
}
