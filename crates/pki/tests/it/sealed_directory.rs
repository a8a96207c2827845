//! Encrypted credentials of a machine.

#![expect(clippy::unwrap_used, reason = "a test fails by it")]

use std::{fs, path::PathBuf};

use skep_pki::{Ca, Credentials, KeyFile, Keys, SealError, SealedDirectory, key_of_csr};
use tempfile::TempDir;

use crate::common::{credentials, now, server};

/// A directory for credentials, beside the file with their encryption keys.
struct Disk(TempDir);

impl Disk {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn keys(&self) -> Keys {
        KeyFile::open(&self.0.path().join("seal.key"))
            .unwrap()
            .unlock(None)
            .unwrap()
    }

    fn path(&self) -> PathBuf {
        self.0.path().join("tls")
    }

    fn directory(&self) -> SealedDirectory {
        SealedDirectory::new(self.path(), self.keys().sealer())
    }

    /// True if any file contains a private key in plaintext.
    fn has_plaintext_key(&self) -> bool {
        let mut files = fs::read_dir(self.path()).unwrap();
        files.any(|file| {
            let bytes = fs::read(file.unwrap().path()).unwrap();
            bytes.windows(11).any(|window| window == b"PRIVATE KEY")
        })
    }
}

#[test]
fn a_key_that_lay_in_the_clear_is_sealed_and_opens_after_a_change_of_keys() {
    let disk = Disk::new();
    let ca = Ca::create(now());
    let saved = credentials(&ca, &server(2));
    saved.save(&disk.path()).unwrap();
    let same = |read: Option<Credentials>| assert_eq!(read.unwrap().certificate(), saved.certificate());
    same(disk.directory().load().unwrap());
    assert!(disk.has_plaintext_key());
    disk.directory().reseal().unwrap();
    assert!(!disk.has_plaintext_key());
    same(disk.directory().load().unwrap());

    let mut keys = disk.keys();
    keys.rotate().unwrap();
    disk.directory().reseal().unwrap();
    keys.forget_old().unwrap();
    same(disk.directory().load().unwrap());
}

#[test]
fn a_machine_reuses_its_join_key_until_that_cannot_be_opened() {
    let disk = Disk::new();
    let csr_key = |disk: &Disk| key_of_csr(&disk.directory().key_to_join().unwrap().csr()).unwrap();
    let first = csr_key(&disk);
    assert_eq!(csr_key(&disk), first);
    assert!(!disk.has_plaintext_key());
    let saved = credentials(&Ca::create(now()), &server(2));
    disk.directory().save(&saved).unwrap();
    assert_eq!(
        csr_key(&disk),
        key_of_csr(&saved.key().csr()).unwrap(),
        "it has joined, and has noted nothing else yet"
    );
    fs::remove_file(disk.0.path().join("seal.key")).unwrap();
    assert!(matches!(disk.directory().load(), Err(SealError::OtherKey(_))));
    assert_ne!(csr_key(&disk), key_of_csr(&saved.key().csr()).unwrap());
}
