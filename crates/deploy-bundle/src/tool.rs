//! The programs and packages that a bundle carries for each architecture.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use skep_image_registry::{Error, Platform, Result};

pub(crate) const ARCHITECTURES: [&str; 2] = ["amd64", "arm64"];

/// The purpose of a [`ToolFile`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tool {
    /// For `install.sh` and `skep upgrade`.
    Skep,
    /// Installs the charts.
    Helm,
    /// For `install.sh`, and then for the pulls of servers.
    Kustomize,
    /// As [`Self::Kustomize`].
    Sops,
    /// The OCI runtime, for `install.sh`.
    Crun,
    /// A package or static archive of Docker, for `install.sh`.
    Engine,
}

/// A file to put into a bundle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ToolFile {
    /// `amd64` or `arm64`.
    pub architecture: String,
    /// On this machine.
    pub path: PathBuf,
    /// In the bundle.
    pub(crate) name: String,
    pub(crate) tool: Tool,
}

impl Tool {
    /// The name of a program in a bundle, or the directory of the engine's packages.
    pub fn file_name(self, architecture: &str) -> String {
        match self {
            Self::Skep => format!("bin/skep-{architecture}.gz"),
            Self::Helm => format!("bin/helm-{architecture}.gz"),
            Self::Kustomize => format!("bin/kustomize-{architecture}.gz"),
            Self::Sops => format!("bin/sops-{architecture}.gz"),
            Self::Crun => format!("bin/crun-{architecture}.gz"),
            Self::Engine => format!("engine/{architecture}/"),
        }
    }

    /// Reads `[ARCHITECTURE=]FILE`. By default the architecture is that of a program's ELF header, or that in a package's
    /// name, or else this machine's.
    pub fn parse(self, argument: &str) -> Result<ToolFile> {
        let stated = argument
            .split_once('=')
            .map(|(prefix, path)| (Platform::linux(prefix).architecture, path));
        let stated = stated.filter(|(architecture, _)| ARCHITECTURES.contains(&architecture.as_str()));
        let path = Path::new(stated.as_ref().map_or(argument, |(_, path)| path));
        if !path.metadata().map_err(Error::disk(path))?.is_file() {
            return Err(Error::Invalid(format!("{} is not a file", path.display())));
        }
        let package = if self == Self::Engine {
            package_name(path)?
        } else {
            ""
        };
        let architecture = match stated {
            Some((architecture, _)) => architecture,
            None if self == Self::Engine => architecture_in(package),
            None => elf_architecture(path)?.to_owned(),
        };
        Ok(ToolFile {
            name: self.file_name(&architecture) + package,
            architecture,
            path: path.to_owned(),
            tool: self,
        })
    }
}

/// The name becomes a line of `SHA256SUMS`, which a shell script reads.
fn package_name(path: &Path) -> Result<&str> {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    let is_plain = name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "._+~%:-".contains(c));
    if is_plain
        && [".deb", ".rpm", ".tgz", ".tar.gz"]
            .iter()
            .any(|end| name.ends_with(end))
    {
        return Ok(name);
    }
    Err(Error::Invalid(format!(
        "{name:?} must be a .deb, .rpm or .tgz file, named with letters, digits and ._+~%:-"
    )))
}

fn architecture_in(package: &str) -> String {
    let named = ["amd64", "x86_64", "arm64", "aarch64"]
        .into_iter()
        .find(|word| package.contains(word));
    named.map_or_else(Platform::host, Platform::linux).architecture
}

fn elf_architecture(path: &Path) -> Result<&'static str> {
    let mut header = Vec::new();
    File::open(path)
        .and_then(|file| file.take(20).read_to_end(&mut header))
        .map_err(Error::disk(path))?;
    // The field `e_machine` is at offset 18.
    match (header.starts_with(b"\x7fELF"), header.get(18..)) {
        (true, Some([62, 0])) => Ok("amd64"),
        (true, Some([183, 0])) => Ok("arm64"),
        _ => Err(Error::Invalid(format!(
            "{} is not a Linux program for amd64 or arm64",
            path.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name(tool: Tool, prefix: &str, file: &str, content: &[u8]) -> Result<String> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(file);
        std::fs::write(&path, content).unwrap();
        Ok(tool.parse(&format!("{prefix}{}", path.display()))?.name)
    }

    #[test]
    fn architecture_is_stated_or_detected() {
        let elf = [&b"\x7fELF"[..], &[0; 14], &[183, 0]].concat();
        assert_eq!(name(Tool::Skep, "", "a=b", &elf).unwrap(), "bin/skep-arm64.gz");
        assert_eq!(name(Tool::Crun, "", "crun", &elf).unwrap(), "bin/crun-arm64.gz");
        assert_eq!(
            name(Tool::Helm, "x86_64=", "helm", b"#!").unwrap(),
            "bin/helm-amd64.gz"
        );
        assert_eq!(
            name(Tool::Engine, "", "moby.aarch64.rpm", b"").unwrap(),
            "engine/arm64/moby.aarch64.rpm"
        );
    }

    #[test]
    fn other_files_are_refused() {
        assert!(name(Tool::Skep, "", "skep", b"#!").is_err());
        for file in ["docker.zip", "a\nb.deb", "-r.deb"] {
            assert!(name(Tool::Engine, "", file, b"").is_err(), "{file}");
        }
    }
}
