//! The clients and servers of the package `skep.v1`, generated from `proto/`. Their messages are in `skep-proto`.

pub mod status;

#[expect(clippy::allow_attributes, clippy::too_many_lines, reason = "generated code")]
mod generated {
    tonic::include_proto!("skep.v1");
}

pub use generated::*;
