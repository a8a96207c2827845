//! Reads the protocol definitions, for the build scripts of `proto` and `grpc`.

use std::{error::Error, fs};

use protox::prost_reflect::prost_types::FileDescriptorSet;

const ROOT: &str = "../../proto";

/// Compiles every file of the package `skep.v1`.
pub(crate) fn compile() -> Result<FileDescriptorSet, Box<dyn Error>> {
    println!("cargo:rerun-if-changed={ROOT}");
    let mut files = Vec::new();
    for directory in ["skep/v1", "skep/v1/internal"] {
        for entry in fs::read_dir(format!("{ROOT}/{directory}"))? {
            files.push(entry?.path());
        }
    }
    files.retain(|file| file.extension().is_some_and(|extension| extension == "proto"));
    files.sort();
    Ok(protox::compile(files, [ROOT])?)
}
