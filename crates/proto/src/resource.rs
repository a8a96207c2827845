//! Kinds as a server lists them.

use skep_api::{Kind, KindDescription};

use crate::ApiResource;

impl From<ApiResource> for Kind {
    fn from(resource: ApiResource) -> Self {
        Self::discovered(KindDescription {
            api_version: resource.api_version,
            kind: resource.kind,
            plural: resource.name,
            singular: resource.singular,
            short_names: resource.short_names,
            categories: resource.categories,
            namespaced: resource.namespaced,
            ..KindDescription::default()
        })
    }
}
