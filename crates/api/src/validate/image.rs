//! Entries of the image catalog.

use crate::{
    Image,
    errors::Errors,
    image::{Digest, Reference},
    path::Path,
};

const MANIFESTS_MAX: usize = 256;
const ORIGIN_BYTES_MAX: usize = 1024;

/// Checks an image, whose spec is found at `path`.
pub(crate) fn check(image: &Image, path: &Path<'_>, errors: &mut Errors) {
    let spec = &image.spec;
    if let Err(error) = spec.reference.parse::<Reference>() {
        errors.invalid(&path.field("reference"), error.to_string());
    }
    digest(&spec.digest, &path.field("digest"), errors);
    let list = path.field("manifests");
    let count = spec.manifests.len();
    if count > MANIFESTS_MAX {
        errors.invalid(&list, format!("has {count} digests, {MANIFESTS_MAX} are allowed"));
    }
    for (index, text) in spec.manifests.iter().enumerate().take(MANIFESTS_MAX) {
        digest(text, &list.index(index), errors);
    }
    if spec.size < 0 {
        errors.invalid(&path.field("size"), "must not be negative");
    }
    if spec.origin.len() > ORIGIN_BYTES_MAX || spec.origin.contains(char::is_control) {
        errors.invalid(
            &path.field("origin"),
            format!("must be one line of at most {ORIGIN_BYTES_MAX} bytes"),
        );
    }
}

fn digest(text: &str, path: &Path<'_>, errors: &mut Errors) {
    if let Err(error) = text.parse::<Digest>() {
        errors.invalid(path, error.to_string());
    }
}
