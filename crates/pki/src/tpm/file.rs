//! Reads, writes and converts key files.

use std::{
    fs::{self, File},
    io::{self, ErrorKind, Read},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, Mode, replace, sync_dir};
use zeroize::Zeroizing;

use super::{
    key::{MachineKey, known},
    seal::{REMEDY, Seal},
};

/// Begins a sealed file. It is not UTF-8, so that no reader of text takes the file for a token.
const MAGIC: &[u8] = b"\xffskep-tpm1";

/// The key files that a [`Seal`] covers. Their daemon has to be stopped during a conversion.
#[derive(Debug)]
pub struct KeyFiles {
    seal: Seal,
    /// Also those that do not exist.
    paths: Vec<PathBuf>,
}

/// The plain content of a key file.
///
/// # Errors
/// As [`fs::read`]; of the kind [`ErrorKind::Other`] if it cannot be unsealed.
pub fn read(path: &Path) -> io::Result<Vec<u8>> {
    let stored = fs::read(path)?;
    let Some(sealed) = stored.strip_prefix(MAGIC) else {
        return Ok(stored);
    };
    let no_seal = || {
        io::Error::other(format!(
            "it is sealed to a TPM, and needs its recovery key: pass --recovery-key-file to `skep snapshot`, or {REMEDY}"
        ))
    };
    let sealer = match known(|sealer| sealer.has_sealed(sealed)) {
        Some(sealer) => sealer,
        None => Seal::of(path).ok_or_else(no_seal)?.sealer()?,
    };
    sealer.open(MAGIC, sealed).map_err(|error| {
        io::Error::other(format!(
            "{error}: restore the file, or run `skep reset` and join again"
        ))
    })
}

/// As [`read()`], for text.
pub fn read_to_string(path: &Path) -> io::Result<String> {
    String::from_utf8(read(path)?).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Replaces a key file durably, with mode 0600; sealed if a [`Seal`] covers it.
pub fn write(path: &Path, plain: &[u8]) -> io::Result<()> {
    match Seal::of(path) {
        Some(seal) => store(
            path,
            &[MAGIC, seal.sealer()?.seal(MAGIC, plain).as_slice()].concat(),
        ),
        None => store(path, plain),
    }
}

/// Removes a file if it exists, and overwrites its content.
pub fn erase(path: &Path) -> io::Result<()> {
    if !path.try_exists()? {
        return Ok(());
    }
    overwrite_after(path, || {
        fs::remove_file(path)?;
        path.parent().map_or(Ok(()), sync_dir)
    })
}

impl KeyFiles {
    /// The files of a seal, which need not exist.
    pub fn of(seal: &Seal) -> Self {
        let entries = fs::read_dir(&seal.directory).into_iter().flatten().flatten();
        let stores = entries.map(|entry| format!("{}/seal.key", entry.file_name().display()));
        let mut names = seal.scope.files();
        names.extend(stores.filter(|name| seal.scope.covers(name)));
        names.sort();
        names.dedup();
        Self {
            seal: seal.clone(),
            paths: names.iter().map(|name| seal.directory.join(name)).collect(),
        }
    }

    /// The existing files that are not sealed.
    pub fn plain(&self) -> impl Iterator<Item = &PathBuf> {
        self.paths
            .iter()
            .filter(|path| path.exists() && ciphertext(path).is_none())
    }

    /// The sealed files.
    pub fn sealed(&self) -> impl Iterator<Item = &PathBuf> {
        self.paths.iter().filter(|path| ciphertext(path).is_some())
    }

    /// The seal of another daemon that covers some of the files.
    pub fn foreign_seal(&self) -> Option<Seal> {
        let mut seals = self.paths.iter().filter_map(|path| Seal::of(path));
        seals.find(|seal| *seal != self.seal)
    }

    /// True if this is the key of the seal or of a file; the seal may be lost.
    pub fn belong_to(&self, key: &MachineKey) -> bool {
        let mut sealed = self.paths.iter().filter_map(|path| ciphertext(path));
        sealed.any(|bytes| key.sealer().has_sealed(&bytes))
            || self
                .seal
                .load()
                .is_ok_and(|credential| credential.key_id == key.id())
    }

    /// Checks that every sealed file can be read.
    pub fn check(&self) -> io::Result<()> {
        for_each(self.sealed(), |path| read(path).map(Zeroizing::new).map(drop))
    }

    /// Seals the plain files, and erases drafts that a crash has left. The seal has to exist.
    pub fn seal_all(&self) -> io::Result<()> {
        for_each(self.paths.iter(), |path| erase(&path.with_added_extension("new")))?;
        for_each(self.plain(), |path| {
            if path.is_symlink() || path.metadata()?.nlink() > 1 {
                return Err(io::Error::other(
                    "it is a link, and the key would stay plain under its other name: keep the file only here",
                ));
            }
            overwrite_after(path, || write(path, &Zeroizing::new(read(path)?)))
        })
    }

    /// Makes the sealed files plain.
    pub fn unseal_all(&self) -> io::Result<()> {
        // An unreadable file may be a sealed one, so it has to fail the conversion.
        let existing = self.paths.iter().filter(|path| path.exists());
        for_each(existing, |path| store(path, &Zeroizing::new(read(path)?)))
    }
}

/// The error names the file.
fn for_each<'a>(
    mut paths: impl Iterator<Item = &'a PathBuf>,
    action: impl Fn(&Path) -> io::Result<()>,
) -> io::Result<()> {
    paths.try_for_each(|path| {
        action(path).map_err(|error| io::Error::other(format!("{}: {error}", path.display())))
    })
}

fn ciphertext(path: &Path) -> Option<Vec<u8>> {
    let stored = Zeroizing::new(fs::read(path).ok()?);
    stored.strip_prefix(MAGIC).map(<[u8]>::to_vec)
}

fn store(path: &Path, bytes: &[u8]) -> io::Result<()> {
    replace(path, bytes, Mode::PRIVATE, Durability::Synced)
}

/// Zeroes a file's blocks once `unlink` has durably taken its last name. Flash and copy-on-write file systems may keep copies.
fn overwrite_after(path: &Path, unlink: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let mut old = File::options().write(true).open(path)?;
    unlink()?;
    let metadata = old.metadata()?;
    if metadata.nlink() == 0 {
        io::copy(&mut io::repeat(0).take(metadata.len()), &mut old)?;
        old.sync_data()?;
    }
    Ok(())
}
