//! `skep bundle sbom`: a bundle's bill of materials, and those of its images.

use std::{fs, path::PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use serde_json::Value;
use skep_deploy_bundle::{Bundle, SBOM, Trust};
use skep_image_registry::Digest;

use crate::output;

#[derive(Args, Debug)]
pub(super) struct SbomArgs {
    /// The bundle's file
    bundle: PathBuf,
    /// Write it to this directory, with the SBOMs of the images that it refers to
    #[arg(long, value_name = "DIR")]
    extract: Option<PathBuf>,
}

pub(super) fn run(args: &SbomArgs) -> anyhow::Result<()> {
    let bundle = Bundle::open(&args.bundle, Trust::Anyone)?;
    ensure!(
        bundle.file_size(SBOM).is_some(),
        "the bundle is from a skep before 0.12, and has no SBOM: create it again"
    );
    let Some(directory) = &args.extract else {
        return output::write_data(&String::from_utf8(bundle.file(SBOM)?)?);
    };
    let extract = |name: &str| {
        let path = directory.join(name);
        let content = bundle.file(name)?;
        let written = fs::create_dir_all(path.with_file_name("")).and_then(|()| fs::write(&path, content));
        written.with_context(|| format!("cannot write {}", path.display()))?;
        output::write(&format!("{}\n", path.display()))
    };
    extract(SBOM)?;
    let document: Value = bundle.json(SBOM)?;
    let components = document["components"].as_array().into_iter().flatten();
    for reference in components
        .filter_map(|component| component["externalReferences"].as_array())
        .flatten()
    {
        // By its digest: the text of a bundle that nobody has vouched for must not choose a path.
        let digest = Digest::from_hex(reference["hashes"][0]["content"].as_str().unwrap_or_default())?;
        let name = format!("blobs/sha256/{}", digest.hex());
        match bundle.file_size(&name) {
            Some(_) => extract(&name)?,
            None => eprintln!("Warning: {name} is in the delta's base"),
        }
    }
    Ok(())
}
