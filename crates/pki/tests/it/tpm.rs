//! Sealed key files, with a remembered key in the place of a TPM.

use std::{fs, io::ErrorKind, path::Path};

use skep_pki::{
    Credentials, KeyFile, Keys, TrustError,
    tpm::{self, Credential, KeyFiles, MachineKey, Scope, Seal},
};

fn add_seal(directory: &Path, scope: Scope) -> (Seal, MachineKey) {
    let key = MachineKey::generate();
    key.remember();
    let credential = Credential {
        key_id: key.id(),
        pcrs: String::new(),
        encrypted: String::new(),
    };
    let seal = Seal::new(directory, scope);
    seal.save(&credential).expect("the directory is writable");
    (seal, key)
}

fn keys(path: &Path) -> Keys {
    fs::create_dir_all(path.with_file_name("")).expect("the directory is writable");
    let file = KeyFile::open(path).expect("the file is readable");
    file.unlock(Some("straw")).expect("the passphrase fits")
}

#[test]
fn keys_stay_the_same_at_each_step_of_sealing_and_undoing() {
    let home = tempfile::tempdir().unwrap();
    let names = [
        "server/seal.key",
        "server.left.2/seal.key",
        "agent/checkpoint.key",
    ];
    let ids = || names.map(|name| keys(&home.path().join(name)).sealer().key_id());
    let before = ids();
    let draft = home.path().join("token.new");
    fs::write(&draft, "secret").unwrap();
    let (seal, _) = add_seal(home.path(), Scope::Up);
    assert_eq!(ids(), before);
    let files = KeyFiles::of(&seal);
    files.seal_all().unwrap();
    assert_eq!((files.sealed().count(), files.plain().count()), (3, 0));
    assert!(!draft.exists());
    assert_eq!(ids(), before);
    files.unseal_all().unwrap();
    seal.remove().unwrap();
    assert_eq!(files.plain().count(), 3);
    assert_eq!(ids(), before);
}

#[test]
fn new_rotated_and_locked_keys_are_sealed() {
    let home = tempfile::tempdir().unwrap();
    let (seal, _) = add_seal(home.path(), Scope::Up);
    Credentials::key_to_join(&home.path().join("agent/identity")).unwrap();
    let path = home.path().join("server/seal.key");
    let mut rotated = keys(&path);
    rotated.rotate().unwrap();
    rotated.set_passphrase("straw").unwrap();
    rotated.forget_old().unwrap();
    assert!(KeyFile::open(&path).unwrap().is_locked());
    assert_eq!(keys(&path).old(), 0);
    assert_eq!(KeyFiles::of(&seal).sealed().count(), 2);
}

#[test]
fn a_key_that_cannot_be_unsealed_counts_as_neither_missing_nor_damaged() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("checkpoint.key");
    let foreign = b"\xffskep-tpm1 of another machine";
    fs::write(&path, foreign).unwrap();
    let error = KeyFile::open(&path).unwrap_err();
    assert!(matches!(error, TrustError::File { source, .. } if source.kind() == ErrorKind::Other));
    fs::write(Seal::new(home.path(), Scope::Agent).path(), "damaged").unwrap();
    assert_eq!(tpm::read(&path).unwrap_err().kind(), ErrorKind::Other);
    assert!(tpm::write(&path, b"new").is_err());
    assert_eq!(fs::read(&path).unwrap(), foreign);
}

#[test]
fn a_servers_seal_leaves_the_agent_below_it_alone() {
    let home = tempfile::tempdir().unwrap();
    let (seal, _) = add_seal(home.path(), Scope::Server);
    assert_eq!(Seal::of(&home.path().join("agent/checkpoint.key")), None);
    assert_eq!(
        KeyFiles::of(&Seal::new(home.path(), Scope::Up)).foreign_seal(),
        Some(seal)
    );
}

#[test]
fn only_the_right_recovery_key_fits_also_after_the_seal_is_lost() {
    let home = tempfile::tempdir().unwrap();
    let (seal, key) = add_seal(home.path(), Scope::Agent);
    tpm::write(&seal.token_file(), b"secret").unwrap();
    seal.remove().unwrap();
    let typed = key.recovery_key().to_uppercase().replace('-', " ");
    assert!(KeyFiles::of(&seal).belong_to(&typed.parse().unwrap()));
    assert!(!KeyFiles::of(&seal).belong_to(&MachineKey::generate()));
    assert!(typed[1..].parse::<MachineKey>().is_err());
    assert!(format!("{typed}0").parse::<MachineKey>().is_err());
}
