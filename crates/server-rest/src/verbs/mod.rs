//! The handlers of authorized requests.

mod converted;
mod delete;
mod input;
mod pod;
mod read;
mod undecodable;
mod watch;
mod write;

use http::StatusCode;
use serde_json::{Value, json};

pub(crate) use self::{
    delete::{delete, delete_collection, evict},
    pod::{bind, connect, log},
    read::{get, list, usage},
    watch::watch,
    write::{create, patch, review, update},
};
use crate::{Response, response};

/// The `Status` of a request that has no object to show.
fn success(code: StatusCode, details: &Value) -> Response {
    let mut status = json!({
        "apiVersion": "v1",
        "kind": "Status",
        "metadata": {},
        "status": "Success",
        "details": details,
    });
    if code != StatusCode::OK {
        status["code"] = code.as_u16().into();
    }
    response::status(code, status)
}
