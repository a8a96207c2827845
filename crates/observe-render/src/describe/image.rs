//! Entries of the image catalog.

use skep_api::Image;

use super::{labels, names, page::Page};

pub(super) fn image(page: &mut Page, Image { metadata, spec }: &Image) {
    names(page, metadata);
    labels(page, 0, metadata);
    page.field(0, "Reference", &spec.reference);
    page.field(0, "Digest", &spec.digest);
    page.list(0, "Manifests", &spec.manifests);
    page.field(0, "Size", format!("{} bytes", spec.size));
    page.field_if(0, "Origin", &spec.origin);
    page.field_if(0, "Pulled By", &spec.pulled_by);
    page.field(0, "Pinned", spec.pinned.to_string());
}
