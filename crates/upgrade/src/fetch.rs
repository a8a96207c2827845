//! Downloads this machine's program from the cluster's registry, unpacks it, and checks that it runs here.

use std::{
    fs::File,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
    time::Duration,
};

use flate2::read::MultiGzDecoder;
use futures::TryStreamExt;
use skep_image_registry::{Descriptor, Platform, Reference, Source, fetch_manifest};
use skep_sys::child::{self, Capture};
use tokio::{fs::OpenOptions, io::AsyncWriteExt, process::Command, task::spawn_blocking, time::Instant};

use skep_api::marks::ARCHITECTURE;

use crate::programs::{BYTES_MAX, Programs, digest};

/// Each report is a write to the cluster's log.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(30);

/// An upper estimate of how much a program grows when it is unpacked.
const UNPACKED_FACTOR: u64 = 5;

const VERSION_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, thiserror::Error)]
pub(crate) enum FetchError {
    /// Fatal; the other errors are worth a retry.
    #[error("{0}")]
    Unusable(String),
    #[error(transparent)]
    Registry(#[from] skep_image_registry::Error),
    #[error("cannot store the program: {0}")]
    Disk(#[from] io::Error),
}

/// Returns the program's digest. A download that was cut or cancelled is resumed.
pub(crate) async fn fetch(
    programs: &Programs,
    source: &dyn Source,
    image: &str,
    progress: &(dyn Fn(&str) + Sync),
) -> Result<String, FetchError> {
    let image: Reference = image
        .parse()
        .map_err(|error| FetchError::Unusable(format!("{image}: {error}")))?;
    let layer = own_layer(fetch_manifest(source, &image).await?.layers)?;
    let packed = programs.downloads()?.join(layer.digest.hex());
    download(source, &image, &layer, &packed, progress).await?;
    let program = unpack(programs.clone(), packed, layer.digest.hex()).await?;
    check_runs(&programs.stored(&program)).await?;
    Ok(program)
}

fn own_layer(layers: Vec<Descriptor>) -> Result<Descriptor, FetchError> {
    let architecture = Platform::host().architecture;
    let why = match layers
        .into_iter()
        .find(|layer| layer.annotations.get(ARCHITECTURE) == Some(&architecture))
    {
        Some(layer) if layer.size <= BYTES_MAX => return Ok(layer),
        Some(_) => "the new program is larger than 1 GiB".to_owned(),
        None => format!("the bundle has no program for {architecture}"),
    };
    Err(FetchError::Unusable(why))
}

async fn download(
    source: &dyn Source,
    image: &Reference,
    layer: &Descriptor,
    path: &Path,
    progress: &(dyn Fn(&str) + Sync),
) -> Result<(), FetchError> {
    let mut file = OpenOptions::new().create(true).append(true).open(path).await?;
    let mut bytes = file.metadata().await?.len();
    check_free_space(
        path,
        layer.size.saturating_sub(bytes) + UNPACKED_FACTOR * layer.size,
    )?;
    if bytes >= layer.size {
        return Ok(());
    }
    let mut content = source.blob(image, layer, bytes).await?;
    let mut reported = Instant::now();
    while bytes < layer.size {
        let cut = || skep_image_registry::Error::Unavailable("the download was cut".to_owned());
        let chunk = content.try_next().await?.ok_or_else(cut)?;
        file.write_all(&chunk).await?;
        file.flush().await?;
        bytes += chunk.len() as u64;
        if reported.elapsed() >= PROGRESS_INTERVAL {
            progress(&format!("{}%", bytes * 100 / layer.size));
            reported = Instant::now();
        }
    }
    Ok(())
}

/// The download must not fill the disk that the daemon writes to.
fn check_free_space(path: &Path, needed: u64) -> io::Result<()> {
    let disk = nix::sys::statvfs::statvfs(path)?;
    if disk.blocks_available().saturating_mul(disk.fragment_size()) >= needed {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "the data directory needs {} MiB of free space",
        needed.div_ceil(1 << 20)
    )))
}

async fn unpack(programs: Programs, packed: PathBuf, expected: String) -> Result<String, FetchError> {
    let unpacked = spawn_blocking(move || {
        if digest(&packed)? != expected {
            std::fs::remove_file(&packed)?;
            return Err(io::Error::other("the download does not match its digest"));
        }
        programs.add(MultiGzDecoder::new(File::open(&packed)?))
    });
    unpacked
        .await
        .map_err(io::Error::from)?
        .map_err(|error| match error.kind() {
            ErrorKind::InvalidData | ErrorKind::InvalidInput | ErrorKind::UnexpectedEof => {
                FetchError::Unusable(format!("the new program cannot be unpacked: {error}"))
            }
            _ => error.into(),
        })
}

/// Finds a missing library or a `noexec` mount before any daemon restarts.
async fn check_runs(program: &Path) -> Result<(), FetchError> {
    let options = child::Options {
        timeout: Some(VERSION_TIMEOUT),
        stderr: Capture::Inherit,
        ..child::Options::default()
    };
    let why = match child::run(Command::new(program).arg("--version"), options).await {
        Ok(output) if output.status.success() => return Ok(()),
        // A concurrent fork has briefly inherited the descriptor that the file was written with.
        Err(child::Error::Io(error)) if error.kind() == ErrorKind::ExecutableFileBusy => {
            return Err(error.into());
        }
        Err(child::Error::Io(error)) if error.kind() == ErrorKind::PermissionDenied => {
            format!("{error}; is the data directory mounted noexec?")
        }
        Ok(output) => format!("`skep --version` ended with {}", output.status),
        Err(child::Error::TimedOut) => "`skep --version` does not end".to_owned(),
        Err(error) => error.to_string(),
    };
    Err(FetchError::Unusable(format!(
        "the new program does not run here: {why}"
    )))
}

#[cfg(test)]
mod tests {
    use std::{io::Read, sync::Mutex};

    use flate2::{Compression, read::GzEncoder};
    use skep_image_registry::{ByteStream, Manifest, Result, bytes_stream};

    use super::*;

    const PROGRAM: &[u8] = b"#!/bin/sh\n";

    /// Cuts every transfer after ten bytes.
    struct ThinLink {
        packed: Vec<u8>,
        manifest: Manifest,
        offsets: Mutex<Vec<u64>>,
    }

    #[async_trait::async_trait]
    impl Source for ThinLink {
        async fn manifest(&self, _: &Reference) -> Result<Manifest> {
            Ok(self.manifest.clone())
        }

        async fn blob(&self, _: &Reference, _: &Descriptor, offset: u64) -> Result<ByteStream> {
            self.offsets.lock().unwrap().push(offset);
            Ok(bytes_stream(
                self.packed[offset as usize..]
                    .iter()
                    .copied()
                    .take(10)
                    .collect::<Vec<_>>(),
            ))
        }
    }

    impl ThinLink {
        fn new(architecture: &str) -> Self {
            let mut packed = Vec::new();
            GzEncoder::new(PROGRAM, Compression::none())
                .read_to_end(&mut packed)
                .unwrap();
            let mut layer = Descriptor::of("application/gzip", &packed);
            layer
                .annotations
                .insert(ARCHITECTURE.to_owned(), architecture.to_owned());
            let manifest = Manifest::image(&Descriptor::of("application/json", b"{}"), &[layer]).unwrap();
            Self {
                packed,
                manifest,
                offsets: Mutex::default(),
            }
        }

        /// Retries after cuts, and returns the program's content.
        async fn fetch(&self, directory: &Path) -> Result<Vec<u8>, String> {
            let programs = Programs {
                directory: directory.to_owned(),
                installed: PathBuf::new(),
            };
            loop {
                match fetch(
                    &programs,
                    self,
                    &format!("skep@{}", self.manifest.digest),
                    &|_| {},
                )
                .await
                {
                    Ok(program) => return Ok(std::fs::read(programs.stored(&program)).unwrap()),
                    Err(FetchError::Registry(skep_image_registry::Error::Unavailable(_))) => {}
                    Err(error) => return Err(error.to_string()),
                }
            }
        }
    }

    #[tokio::test]
    async fn cut_downloads_resume_and_damaged_ones_start_over() {
        let directory = tempfile::tempdir().unwrap();
        let mut link = ThinLink::new(&Platform::host().architecture);
        link.packed[20] ^= 1;
        assert!(
            link.fetch(directory.path())
                .await
                .unwrap_err()
                .ends_with("does not match its digest")
        );
        link.packed[20] ^= 1;
        assert_eq!(link.fetch(directory.path()).await.unwrap(), PROGRAM);
        assert_eq!(*link.offsets.lock().unwrap(), [0, 10, 20, 30, 0, 10, 20, 30]);
    }

    #[test]
    fn missing_space_is_named() {
        let error = check_free_space(Path::new("/"), 1 << 60).unwrap_err();
        assert_eq!(
            error.to_string(),
            "the data directory needs 1099511627776 MiB of free space"
        );
    }

    #[tokio::test]
    async fn a_program_for_another_architecture_is_not_downloaded() {
        let directory = tempfile::tempdir().unwrap();
        let link = ThinLink::new("s390x");
        assert!(
            link.fetch(directory.path())
                .await
                .unwrap_err()
                .starts_with("the bundle has no program for")
        );
        assert!(link.offsets.lock().unwrap().is_empty());
    }
}
