//! Encrypted directories: no plaintext, no undetected changes, and key rotation.

use std::{
    fs::{self, OpenOptions},
    io::Write,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::{Arc, RwLock},
    time::Duration,
};

use base64::{Engine as _, engine::general_purpose::STANDARD};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use skep_api::Object;
use skep_pki::{SealError, Sealer};
use skep_state::Change;
use skep_store::{
    BackupConfig, Member, OpenError, Store, StoreConfig, Successor, Vault, VaultError, inspect,
    is_sealed_with, label_of, recover, restore,
};
use skep_sys::file::{Durability, rename};
use tempfile::TempDir;

use super::{accepted, directory, has, open, write};

/// None of its four-letter sequences occurs earlier, so compression leaves it unchanged.
const WORD: &str = "Kumquat-93:Xylophone";

/// Encrypts with one key and decrypts with several.
struct Ring(Vec<Sealer>);

impl Vault for Ring {
    fn label(&self) -> String {
        format!("key {}", self.0[0].key_id())
    }

    fn seal(&self, aad: &[u8], plain: &[u8]) -> Vec<u8> {
        self.0[0].seal(aad, plain)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError> {
        let opened = self.0.iter().map(|sealer| sealer.open(aad, sealed));
        let found = opened.reduce(|first, next| if first.is_ok() { first } else { next });
        found.unwrap().map_err(|error| match error {
            SealError::OtherKey(id) => VaultError::NoKey(format!("with key {id}, which is not at hand")),
            other => VaultError::Changed(other.to_string()),
        })
    }
}

/// A vault whose keys can be replaced.
struct Changing(RwLock<Arc<dyn Vault>>);

impl Changing {
    fn now(&self) -> Arc<dyn Vault> {
        self.0.read().unwrap().clone()
    }
}

impl Vault for Changing {
    fn label(&self) -> String {
        self.now().label()
    }

    fn seal(&self, aad: &[u8], plain: &[u8]) -> Vec<u8> {
        self.now().seal(aad, plain)
    }

    fn open(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>, VaultError> {
        self.now().open(aad, sealed)
    }
}

/// A vault with the keys of these numbers; the first one encrypts.
fn ring(keys: &[u8]) -> Arc<dyn Vault> {
    Arc::new(Ring(keys.iter().map(|key| Sealer::new(&[*key; 32])).collect()))
}

fn sealed(dir: &Path, keys: &[u8]) -> StoreConfig {
    StoreConfig::new(dir).vault(ring(keys))
}

fn secret(name: &str) -> Object {
    let document = serde_json::json!({
        "apiVersion": "v1", "kind": "Secret",
        "metadata": { "name": name, "namespace": "default", "uid": format!("uid-{name}") },
        "stringData": { "word": WORD },
    });
    serde_json::from_value(document).unwrap()
}

/// A directory with secrets in its log, snapshots and backups.
async fn used_directory(configure: impl Fn(StoreConfig) -> StoreConfig) -> TempDir {
    let dir = directory();
    let config = StoreConfig {
        backups: Some(BackupConfig {
            interval: Duration::from_millis(20),
            keep: 3,
        }),
        ..configure(StoreConfig::new(dir.path()))
    };
    let store = open(config).await;
    for name in ["a", "b", "c"] {
        accepted(&store, [Change::create(secret(name))]).await;
        store.snapshot().await.unwrap();
    }
    accepted(&store, [Change::create(secret("in-the-log"))]).await;
    write(&store, "m", 500).await.unwrap();
    let backups = dir.path().join("backups");
    let is_whole = |path: &PathBuf| path.extension().is_some_and(|extension| extension == "snapshot");
    while !files_in(&backups).iter().any(is_whole) {
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    store.shutdown().await;
    dir
}

fn files_in(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(files_in(&path));
        } else {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// The files that contain the secret word, in plaintext or base64.
fn telling(dir: &Path) -> Vec<PathBuf> {
    let coded = STANDARD.encode(WORD);
    let contains_word = |path: &PathBuf| {
        let bytes = fs::read(path).unwrap();
        let holds = |word: &[u8]| bytes.windows(word.len()).any(|window| window == word);
        holds(WORD.as_bytes()) || holds(coded.as_bytes())
    };
    files_in(dir).into_iter().filter(contains_word).collect()
}

async fn assert_complete(config: StoreConfig) {
    let store = Store::open(config).await.unwrap();
    let state = store.read().await.unwrap();
    assert!(has(&state, "m"));
    assert_eq!(state.count(skep_api::Kind::Secret), 4);
    store.shutdown().await;
}

async fn refusal(config: StoreConfig) -> OpenError {
    Store::open(config).await.expect_err("it was opened")
}

#[tokio::test]
async fn nothing_of_a_secret_can_be_read_in_the_directory() {
    let clear = used_directory(|config| config).await;
    for part in ["log", "snapshots", "backups"] {
        assert!(
            !telling(&clear.path().join(part)).is_empty(),
            "what is looked for is in the clear {part}"
        );
    }
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    assert_eq!(telling(dir.path()), Vec::<PathBuf>::new());
    assert!(files_in(dir.path()).len() >= 5);
    assert_complete(sealed(dir.path(), &[1])).await;
}

#[tokio::test]
async fn without_the_key_a_sealed_directory_is_not_opened() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    for config in [StoreConfig::new(dir.path()), sealed(dir.path(), &[2])] {
        let error = refusal(config).await;
        assert!(matches!(error, OpenError::Sealed { .. }), "{error}");
    }
    assert_complete(sealed(dir.path(), &[1])).await;
}

#[tokio::test]
async fn a_directory_in_the_clear_is_sealed_as_it_is_opened() {
    let dir = used_directory(|config| config).await;
    let before = files_in(dir.path()).len();
    assert_complete(sealed(dir.path(), &[1])).await;
    assert_eq!(telling(dir.path()), Vec::<PathBuf>::new());
    assert!(before > 0 && !dir.path().join("log.reseal").exists());
    assert!(matches!(
        refusal(StoreConfig::new(dir.path())).await,
        OpenError::Sealed { .. }
    ));
    assert_complete(sealed(dir.path(), &[1])).await;
}

#[tokio::test]
async fn a_changed_key_seals_everything_again() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    assert_complete(sealed(dir.path(), &[2, 1])).await;
    assert_complete(sealed(dir.path(), &[2])).await;
    for path in files_in(&dir.path().join("backups")) {
        inspect(&path, Some(ring(&[2]))).unwrap();
        let error = inspect(&path, Some(ring(&[1]))).unwrap_err();
        assert!(matches!(error, OpenError::Sealed { .. }), "{error}");
    }
    assert!(matches!(
        refusal(sealed(dir.path(), &[1])).await,
        OpenError::Sealed { .. }
    ));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_changes_while_the_store_runs() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let vault = Arc::new(Changing(RwLock::new(ring(&[1]))));
    let config = StoreConfig::new(dir.path()).vault(vault.clone());
    let store = open(config).await;
    let writer = tokio::spawn({
        let store = store.clone();
        async move {
            let mut count = 0;
            while store
                .state()
                .list::<skep_api::ConfigMap>(None)
                .all(|map| map.metadata.name != "end")
            {
                write(&store, &format!("w{count}"), 100).await.unwrap();
                count += 1;
            }
            count
        }
    });
    *vault.0.write().unwrap() = ring(&[2, 1]);
    store.reseal().await.unwrap();
    // Neither existing nor new data needs the old key.
    *vault.0.write().unwrap() = ring(&[2]);
    write(&store, "end", 100).await.unwrap();
    let count = writer.await.unwrap();
    store.reseal().await.unwrap();
    store.snapshot().await.unwrap();
    store.shutdown().await;
    for path in files_in(&dir.path().join("backups")) {
        inspect(&path, Some(ring(&[2]))).unwrap();
    }
    assert_complete(sealed(dir.path(), &[2])).await;
    let store = Store::open(sealed(dir.path(), &[2])).await.unwrap();
    let state = store.read().await.unwrap();
    assert!((0..count).all(|number| has(&state, &format!("w{number}"))));
    store.shutdown().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_key_changes_in_a_store_that_nobody_writes_to() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let vault = Arc::new(Changing(RwLock::new(ring(&[1]))));
    let store = open(StoreConfig::new(dir.path()).vault(vault.clone())).await;
    for key in 2..5 {
        *vault.0.write().unwrap() = ring(&[key, key - 1]);
        store.reseal().await.unwrap();
    }
    store.shutdown().await;
    assert_complete(sealed(dir.path(), &[4])).await;
}

#[tokio::test]
async fn a_change_of_keys_that_was_interrupted_is_finished() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let path = |name: &str| dir.path().join(name);
    // The new log was incomplete.
    fs::create_dir_all(path("log.reseal/new")).unwrap();
    fs::write(path("log.reseal/new/half"), "x").unwrap();
    assert_complete(sealed(dir.path(), &[1])).await;
    assert!(!path("log.reseal").exists());
    // The old log had been moved away, but the new one was not in place yet; with the current and the former directory names.
    for (key, new, old) in [(2, "log.reseal/new", "log.reseal/old"), (3, "log.new", "log.old")] {
        fs::create_dir_all(path(old)).unwrap();
        rename(path("log"), path(new), Durability::Cached).unwrap();
        assert_complete(sealed(dir.path(), &[key, key - 1])).await;
        assert!(!path(old).exists() && !path(new).exists());
        assert_complete(sealed(dir.path(), &[key])).await;
    }
}

#[tokio::test]
async fn a_copy_of_the_log_that_somebody_made_stays() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    for name in ["log.old", "log.new"] {
        fs::create_dir(dir.path().join(name)).unwrap();
        fs::write(dir.path().join(name).join("copy"), "x").unwrap();
    }
    assert_complete(sealed(dir.path(), &[2, 1])).await;
    for name in ["log.old/copy", "log.new/copy"] {
        assert!(dir.path().join(name).exists(), "{name}");
    }
}

/// Makes a directory read-only until dropped. Needs root.
struct ReadOnly(PathBuf);

impl ReadOnly {
    fn new(dir: PathBuf) -> Self {
        let none = None::<&str>;
        let bind = MsFlags::MS_BIND;
        mount(Some(&dir), &dir, none, bind, none).expect("a bind mount needs root");
        let read_only = bind | MsFlags::MS_REMOUNT | MsFlags::MS_RDONLY;
        mount(none, &dir, none, read_only, none).expect("it was just mounted");
        Self(dir)
    }
}

impl Drop for ReadOnly {
    fn drop(&mut self) {
        umount2(&self.0, MntFlags::MNT_DETACH).expect("it was mounted");
    }
}

#[tokio::test]
async fn an_earlier_key_is_needed_until_every_backup_is_sealed_again() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let needs_old_key = || !is_sealed_with(dir.path(), &ring(&[2]).label()).unwrap();
    let backups = ReadOnly::new(dir.path().join("backups"));
    assert_complete(sealed(dir.path(), &[2, 1])).await;
    assert!(needs_old_key(), "the backups are sealed with it");
    drop(backups);
    assert_complete(sealed(dir.path(), &[2, 1])).await;
    assert!(!needs_old_key());
    for path in files_in(&dir.path().join("backups")) {
        inspect(&path, Some(ring(&[2]))).unwrap();
    }
}

#[tokio::test]
async fn a_torn_end_of_a_sealed_log_is_cut_off_and_damage_is_named() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let log = files_in(&dir.path().join("log"));
    let path = log
        .iter()
        .rfind(|path| path.extension().is_some_and(|ext| ext == "wal"))
        .unwrap();
    let whole = fs::read(path).unwrap();
    let mut file = OpenOptions::new().append(true).open(path).unwrap();
    file.write_all(&[0, 0, 0, 1]).unwrap();
    file.write_all(&whole[..20]).unwrap();
    assert_complete(sealed(dir.path(), &[1])).await;

    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let log = files_in(&dir.path().join("log"));
    let path = log
        .iter()
        .rfind(|path| path.extension().is_some_and(|ext| ext == "wal"))
        .unwrap();
    let whole = fs::read(path).unwrap();
    for part in 1..12 {
        let at = whole.len() * part / 12;
        let file = OpenOptions::new().write(true).open(path).unwrap();
        file.write_all_at(&[whole[at] ^ 0x55], at as u64).unwrap();
        let error = refusal(sealed(dir.path(), &[1])).await;
        assert!(
            matches!(error, OpenError::Log { .. }),
            "byte {at} of {}: {error}",
            whole.len()
        );
        file.write_all_at(&[whole[at]], at as u64).unwrap();
    }
    assert_complete(sealed(dir.path(), &[1])).await;
}

#[tokio::test]
async fn what_is_not_sealed_does_not_pass_for_what_is() {
    let clear = used_directory(|config| config).await;
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    let name = |dir: &TempDir| files_in(&dir.path().join("snapshots")).pop().unwrap();
    fs::copy(name(&clear), name(&dir)).unwrap();
    let error = refusal(sealed(dir.path(), &[1])).await;
    assert!(error.to_string().contains("it is not sealed"), "{error}");
}

#[tokio::test]
async fn a_sealed_directory_is_recovered_and_its_backup_is_restored_with_another_key() {
    let dir = used_directory(|config| config.vault(ring(&[1]))).await;
    assert!(recover(&StoreConfig::new(dir.path())).is_err());
    recover(&sealed(dir.path(), &[1])).unwrap();
    assert_complete(sealed(dir.path(), &[1])).await;
    assert_eq!(telling(dir.path()), Vec::<PathBuf>::new());

    let backup = files_in(&dir.path().join("backups")).pop().unwrap();
    assert_eq!(label_of(&backup).unwrap(), Some(ring(&[1]).label()));
    let new = directory();
    let member = Member::new(5, "", "");
    let config = sealed(new.path(), &[7]).member(member);
    assert!(matches!(
        restore(&backup, None, &config, Successor::SameCluster),
        Err(OpenError::Sealed { .. })
    ));
    restore(&backup, Some(ring(&[1])), &config, Successor::SameCluster).unwrap();
    assert_eq!(telling(new.path()), Vec::<PathBuf>::new());
    let store = Store::open(config).await.unwrap();
    assert!(store.state().count(skep_api::Kind::Secret) > 0);
    store.shutdown().await;
}
