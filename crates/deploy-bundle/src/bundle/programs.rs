//! The programs in a bundle: skep as an OCI artifact for upgrades, and any of them as a file.

use std::{
    io::{self, Write},
    path::Path,
};

use flate2::read::GzDecoder;
use serde_json::json;
use skep_image_registry::{Descriptor, Error, Manifest, Platform, Reference, Result, media_type};

pub use skep_api::marks::ARCHITECTURE as ARCHITECTURE_ANNOTATION;

use super::Bundle;
use crate::{
    Tool,
    hashing::{Hashing, hash_file},
    tool::ARCHITECTURES,
};

pub(super) const EMPTY_CONFIG: &[u8] = b"{}";

impl Bundle {
    /// The architectures for which the bundle has skep. A delta has none if the programs are those of its base.
    pub fn architectures(&self) -> Vec<String> {
        let present = ARCHITECTURES
            .into_iter()
            .filter(|architecture| self.program(architecture).is_some());
        present.map(str::to_owned).collect()
    }

    /// The name of a delta's base, if the delta leaves skep out because that has the same programs.
    pub fn base_with_programs(&self) -> Option<&str> {
        let is_listed = |architecture| {
            self.contents
                .tools
                .contains_key(&Tool::Skep.file_name(architecture))
        };
        let is_left_out = ARCHITECTURES.into_iter().any(is_listed) && self.architectures().is_empty();
        Some(&self.contents.since.as_ref().filter(|_| is_left_out)?.name)
    }

    /// The blob with skep for an architecture, in gzip.
    pub fn program(&self, architecture: &str) -> Option<Descriptor> {
        let name = Tool::Skep.file_name(architecture);
        Some(Descriptor {
            annotations: [(ARCHITECTURE_ANNOTATION.to_owned(), architecture.to_owned())].into(),
            ..Descriptor::new("application/gzip", *self.sums.get(&name)?, self.file_size(&name)?)
        })
    }

    /// The name of a manifest in this source that has each [`Bundle::program`] as a layer.
    pub fn program_artifact(&self) -> Option<Reference> {
        Some(self.program_manifest()?.0)
    }

    /// True if the file is this bundle's program for this machine, even if a delta has left the program out.
    pub fn is_unpacked(&self, tool: Tool, path: &Path) -> bool {
        let digest = self.contents.tools.get(&native(tool));
        digest.is_some() && hash_file(path).ok().as_ref() == digest
    }

    /// True if the bundle has the program for this machine.
    pub fn can_unpack(&self, tool: Tool) -> bool {
        self.members.contains_key(&native(tool))
    }

    /// Writes the program for this machine. After an error, the output must not be used.
    pub fn unpack(&self, tool: Tool, output: impl Write) -> Result<()> {
        let name = native(tool);
        let mut output = Hashing::new(output);
        io::copy(&mut GzDecoder::new(self.member(&name)?), &mut output).map_err(|error| {
            Error::Disk(format!(
                "cannot unpack {name} from {}: {error}",
                self.path.display()
            ))
        })?;
        if self.contents.tools.get(&name) != Some(&output.digest()) {
            return Err(self.mismatch(&name));
        }
        Ok(())
    }

    pub(super) fn program_manifest(&self) -> Option<(Reference, Manifest)> {
        let layers: Vec<_> = ARCHITECTURES
            .into_iter()
            .filter_map(|architecture| self.program(architecture))
            .collect();
        if layers.is_empty() {
            return None;
        }
        let document = json!({
            "schemaVersion": 2,
            "mediaType": media_type::MANIFEST,
            "artifactType": "application/vnd.skep.program.v1",
            "config": Descriptor::of(media_type::EMPTY, EMPTY_CONFIG),
            "layers": layers,
        });
        let manifest = Manifest::from_json(&document).ok()?;
        let name = format!(
            "skep.io/programs/skep:{}-{}",
            self.contents.skep_version,
            manifest.digest.short()
        );
        Some((name.parse().ok()?, manifest))
    }
}

fn native(tool: Tool) -> String {
    tool.file_name(&Platform::host().architecture)
}
