//! The interface behind the variable `authorizer`.

/// A question to the authorizer. Empty fields are not stated.
#[derive(Clone, Debug, Default)]
pub struct Access {
    /// Namespace and name of the service account that would ask, instead of the request's author.
    pub account: Option<(String, String)>,
    /// Such as `get`.
    pub verb: String,
    /// For a request that names no resource.
    pub path: String,
    /// The API group.
    pub group: String,
    /// The plural.
    pub resource: String,
    /// Such as `status`.
    pub subresource: String,
    /// The object's namespace.
    pub namespace: String,
    /// The object's name.
    pub name: String,
}

/// Answers `authorizer`: whether the request would be allowed, and why.
pub type Authorizer<'a> = dyn Fn(&Access) -> (bool, String) + 'a;
