//! Where the traffic of Services goes: EndpointSlices and, for old clients, Endpoints.
//!
//! Services with a selector get both from their pods. For those without, the Endpoints that users write are mirrored as
//! EndpointSlices; slices of users are left alone.

mod arrange;
mod backends;
mod legacy;
mod mirror;
mod slices;
mod strays;

pub(crate) use arrange::{Group, Slices};
pub(crate) use backends::Backend;
pub(crate) use legacy::EndpointsController;
pub(crate) use mirror::MirrorController;
pub(crate) use slices::EndpointSliceController;
pub(crate) use strays::StraySliceController;
