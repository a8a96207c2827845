//! Generates the clients and servers; their messages are those of `skep-proto`.

use std::error::Error;

#[path = "../proto/definitions.rs"]
mod definitions;

fn main() -> Result<(), Box<dyn Error>> {
    tonic_prost_build::configure()
        .extern_path(".google.protobuf.Struct", "::skep_api::Struct")
        .extern_path(".skep.v1", "::skep_proto")
        .compile_fds(definitions::compile()?)?;
    Ok(())
}
