//! The headers that a snippet sets.

use http::HeaderName;
use skep_net_gateway::nginx::{HeaderDirective, HeaderEffect};

use super::{AnnotationError, Template, values};

/// A change of one header.
#[derive(Debug)]
pub(crate) struct HeaderRule {
    pub(crate) effect: HeaderEffect,
    pub(crate) name: HeaderName,
    pub(crate) value: Template,
}

impl HeaderRule {
    pub(super) fn read_all(snippet: &str) -> Result<Vec<Self>, AnnotationError> {
        let directives = HeaderDirective::parse_all(snippet).map_err(AnnotationError::Value)?;
        let rule = |directive: HeaderDirective| {
            Ok(Self {
                effect: directive.effect,
                name: values::header_name(&directive.name)?,
                // A long policy is often written on several lines.
                value: values::template(&directive.value.replace(['\r', '\n'], " "))?,
            })
        };
        directives.into_iter().map(rule).collect()
    }
}
