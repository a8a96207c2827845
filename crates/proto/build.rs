//! Generates the messages and the descriptors, without `protoc`.

use std::{env, error::Error, fs, path::PathBuf};

use prost::Message;

mod definitions;

fn main() -> Result<(), Box<dyn Error>> {
    let descriptors = definitions::compile()?;
    let out = PathBuf::from(env::var("OUT_DIR")?).join("skep.v1.bin");
    fs::write(out, descriptors.encode_to_vec())?;
    prost_build::Config::new()
        .extern_path(".google.protobuf.Struct", "::skep_api::Struct")
        .compile_fds(descriptors)?;
    Ok(())
}
