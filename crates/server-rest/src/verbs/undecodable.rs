//! Kubernetes' codes and words for a document that does not fit the types of its kind. The words follow skep's own.

use crate::{
    ApiError,
    error::{UNKNOWN_FIELD, WRONG_TYPE},
};

/// A document with unknown fields is a bad request rather than an invalid object. So is one with a value of the wrong type,
/// unless its kind is a custom one.
pub(super) fn document(error: ApiError, is_custom: bool) -> ApiError {
    let mut reasons = error.details.causes.iter().map(|cause| &cause.reason);
    if !reasons.any(|reason| reason == UNKNOWN_FIELD || (reason == WRONG_TYPE && !is_custom)) {
        return error;
    }
    let error = patch(error, false);
    ApiError {
        details: error.details,
        ..ApiError::bad_request(error.message)
    }
}

/// Names the unknown fields of a patch's result.
pub(super) fn patch(mut error: ApiError, is_apply: bool) -> ApiError {
    let (intro, words): (_, Vec<_>) = if is_apply {
        let undeclared = |field| format!(".{field}: field not declared in schema");
        ("", unknown(&error).map(undeclared).collect())
    } else {
        ("strict decoding error: ", unknown_fields(&error).collect())
    };
    if !words.is_empty() {
        error.message += &format!("\n({intro}{})", words.join(", "));
    }
    error
}

/// Kubernetes' words for each: `unknown field "PATH"`.
pub(super) fn unknown_fields(error: &ApiError) -> impl Iterator<Item = String> {
    unknown(error).map(|field| format!("unknown field {field:?}"))
}

fn unknown(error: &ApiError) -> impl Iterator<Item = &str> {
    let causes = error.details.causes.iter();
    causes
        .filter(|cause| cause.reason == UNKNOWN_FIELD)
        .map(|cause| cause.field.as_str())
}
