//! The release of a skep program, read from a stamp in its file: a program for another architecture cannot be run.

use std::{fmt, fs, hint::black_box, path::Path};

use skep_image_registry::{Error, Result};

use crate::ToolFile;

const MARK: &str = "\0skep release ";

/// The mark, the version and the newest cluster format. Other releases look for this layout.
static STAMP: &str = concat!("\0skep release ", env!("CARGO_PKG_VERSION"), " format 23\0");
const STAMP_BYTES_MAX: usize = 128;

/// The version of a skep program, and the newest cluster format that it supports.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    pub(crate) version: String,
    pub(crate) format: u32,
}

impl Release {
    /// The release of these programs. Without any stamp, as in wrapper scripts, it is that of the running program.
    ///
    /// # Errors
    /// If a file is unreadable, or the programs are of different releases.
    pub fn of(programs: &[ToolFile]) -> Result<Self> {
        let mut first: Option<(&Path, Self)> = None;
        for ToolFile { path, .. } in programs {
            let Some(release) = Self::find(&fs::read(path).map_err(Error::disk(path))?) else {
                continue;
            };
            let (other, expected) = first.get_or_insert((path, release.clone()));
            if release != *expected {
                return Err(Error::Invalid(format!(
                    "--program: {} is {expected}, but {} is {release}; give programs of one release",
                    other.display(),
                    path.display()
                )));
            }
        }
        Ok(first.map_or_else(Self::own, |(_, release)| release))
    }

    /// The release of the running program.
    pub fn own() -> Self {
        // The optimizer must leave the stamp in the file.
        Self::find(black_box(STAMP).as_bytes()).expect("the stamp is well-formed")
    }

    fn find(program: &[u8]) -> Option<Self> {
        memchr::memmem::find_iter(program, MARK).find_map(|start| {
            let rest = &program[start + MARK.len()..];
            let end = rest.iter().take(STAMP_BYTES_MAX).position(|byte| *byte == 0)?;
            let (version, format) = str::from_utf8(&rest[..end]).ok()?.split_once(" format ")?;
            // The version becomes part of an image's tag.
            let is_plain = version
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
            let release = Self {
                version: version.to_owned(),
                format: format.parse().ok()?,
            };
            is_plain.then_some(release)
        })
    }
}

impl fmt::Display for Release {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "skep {} (format {})", self.version, self.format)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_program_is_stamped_with_its_version_and_the_newest_format() {
        let program = fs::read(std::env::current_exe().unwrap()).unwrap();
        let own = Release::own();
        assert_eq!(Release::find(&program).as_ref(), Some(&own));
        assert_eq!(
            (&*own.version, own.format),
            (env!("CARGO_PKG_VERSION"), skep_api::format::NEWEST)
        );
    }
}
