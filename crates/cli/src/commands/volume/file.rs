//! The file of a backup: a tar archive compressed with gzip, which `tar xzf` reads. An empty gzip member comes first, whose comment
//! holds the claim's request as JSON. Archives without it can be restored as well.

use std::{
    fs::File,
    io::{self, BufReader, Read},
    path::Path,
};

use anyhow::Context as _;
use flate2::{Compression, GzBuilder, bufread::MultiGzDecoder};
use skep_api::PersistentVolumeClaimSpec;

use crate::output;

/// Summary of a verified backup.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Content {
    /// Size, class and access modes of the claim that it was taken from.
    pub(super) request: Option<PersistentVolumeClaimSpec>,
    pub(super) files: u64,
    pub(super) bytes: u64,
}

/// The bytes before the archive.
pub(super) fn header(spec: &PersistentVolumeClaimSpec) -> io::Result<Vec<u8>> {
    let request = PersistentVolumeClaimSpec {
        access_modes: spec.access_modes.clone(),
        resources: spec.resources.clone(),
        storage_class_name: spec.storage_class_name.clone(),
        ..PersistentVolumeClaimSpec::default()
    };
    GzBuilder::new()
        .comment(serde_json::to_vec(&request)?)
        .write(Vec::new(), Compression::none())
        .finish()
}

/// Reads the whole file, and checks the checksums of gzip and tar.
pub(super) async fn verify(path: &Path) -> anyhow::Result<Content> {
    let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
    let file = output::progress(file.metadata()?.len()).wrap_read(file);
    let content = tokio::task::spawn_blocking(move || read(file)).await?;
    content.with_context(|| {
        format!(
            "{} is damaged, or no tar archive compressed with gzip",
            path.display()
        )
    })
}

fn read(file: impl Read) -> io::Result<Content> {
    let unpacked = MultiGzDecoder::new(BufReader::new(file));
    let request = unpacked
        .header()
        .and_then(|header| serde_json::from_slice(header.comment()?).ok());
    let mut content = Content {
        request,
        ..Content::default()
    };
    let mut archive = tar::Archive::new(unpacked);
    for entry in archive.entries()? {
        let entry = entry?;
        content.files += u64::from(!entry.header().entry_type().is_dir());
        content.bytes = content.bytes.saturating_add(entry.size());
    }
    // The second block of the end marker is still to come, and then the checksum.
    match io::copy(&mut archive.into_inner(), &mut io::sink())? {
        0 => Err(io::Error::other("it ends early")),
        _ => Ok(content),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive() -> Vec<u8> {
        let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(Vec::new(), Compression::none()));
        let mut entry = tar::Header::new_gnu();
        entry.set_size(4);
        archive.append_data(&mut entry, "table", &b"rows"[..]).unwrap();
        archive.into_inner().unwrap().finish().unwrap()
    }

    #[test]
    fn a_backup_remembers_its_request_and_a_plain_archive_has_none() {
        let spec = PersistentVolumeClaimSpec {
            storage_class_name: Some("fast".to_owned()),
            ..PersistentVolumeClaimSpec::default()
        };
        let backup = [header(&spec).unwrap(), archive()].concat();
        assert_eq!(
            read(&backup[..]).unwrap(),
            Content {
                request: Some(spec),
                files: 1,
                bytes: 4
            }
        );
        assert_eq!(read(&archive()[..]).unwrap().request, None);
    }

    #[test]
    fn every_truncation_and_a_flipped_bit_are_noticed() {
        let mut backup = [header(&PersistentVolumeClaimSpec::default()).unwrap(), archive()].concat();
        for length in 0..backup.len() {
            assert!(read(&backup[..length]).is_err(), "{length} bytes");
        }
        let at = backup.windows(4).position(|word| word == b"rows").unwrap();
        backup[at] ^= 1;
        assert!(read(&backup[..]).is_err());
    }
}
