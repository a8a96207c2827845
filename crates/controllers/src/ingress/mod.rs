//! Ingresses: their addresses, and the default IngressClass.

mod class;
mod status;

pub(crate) use class::IngressClassController;
pub(crate) use status::IngressController;
