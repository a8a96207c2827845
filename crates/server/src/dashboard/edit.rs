//! `POST /dashboard/api/edit`: converts and merges for the YAML editor. It touches no object: the page reads and writes through the API.
//!
//! Documents travel as text, since JavaScript would round large integers.

use std::sync::Arc;

use http::request::Parts;
use hyper::body::Incoming;
use serde::Deserialize;
use serde_json::Value;
use skep_access::Reach;
use skep_server_rest::ApiError;

use super::{body::read_json, draft};
use crate::{
    authorize::{Authorizer, caller},
    blocking::long,
};

const BODY_BYTES_MAX: usize = 6 << 20;

#[derive(Deserialize)]
struct Request {
    /// The object as it is now, in JSON.
    live: String,
    draft: Option<Draft>,
}

#[derive(Deserialize)]
struct Draft {
    /// The YAML that the user began with.
    base: String,
    text: String,
}

/// For users who may read some object: the editor also shows those that they cannot change.
pub(super) async fn answer(
    authorizer: &Arc<Authorizer>,
    request: &Parts,
    body: Incoming,
) -> Result<Value, ApiError> {
    let user = caller(&request.extensions).user;
    authorizer.require_reach(&user, Reach::Reads)?;
    let mut meter = authorizer.meter(&user, Reach::Reads);
    let Request { live, draft } = read_json(request, body, BODY_BYTES_MAX, Some(&mut meter)).await?;
    long(|| match draft {
        None => draft::begin(&live),
        Some(Draft { base, text }) => draft::finish(&live, &base, &text),
    })
}
