//! Debian's `docker-registry`, and small runnable images that need no engine.

use std::{
    fs::{self, File},
    io::Write,
    net::IpAddr,
    path::Path,
    process::Command,
    time::Duration,
};

use serde_json::{Value, json};
use skep_image_registry::{
    Auth, CopyOptions, Credentials, Descriptor, Manifest, Plan, Platform, Progress, Reference, Remote, Sink,
    Store, digest_of, media_type,
};
use tempfile::TempDir;

use crate::{Background, eventually};

/// The user of [`Registry::start_private`].
pub const USER: &str = "reader";
/// The password of [`USER`].
pub const PASSWORD: &str = "test-password";
const PASSWORD_BCRYPT: &str = "$2b$04$wrGcIA9K42kz3/0kLVxMxeqJdJYglvWjw5/BO7HYCPyropxuNzB1S";

/// A registry on a free port; ends when dropped.
pub struct Registry {
    _process: Background,
    directory: TempDir,
    address: String,
}

impl Registry {
    /// On loopback, open to all.
    pub fn start() -> Self {
        Self::start_on([127, 0, 0, 1])
    }

    /// On another address of this network namespace.
    pub fn start_on(ip: impl Into<IpAddr>) -> Self {
        Self::spawn(ip.into(), json!({}))
    }

    /// On loopback, for [`USER`] only.
    pub fn start_private() -> Self {
        Self::spawn(
            [127, 0, 0, 1].into(),
            json!({"auth": {"htpasswd": {"realm": "test", "path": "users"}}}),
        )
    }

    /// A second registry for the same images, with TLS. `directory` has `tls.crt` and `tls.key`.
    #[must_use]
    pub fn with_tls(&self, ip: impl Into<IpAddr>, directory: &Path) -> Self {
        let tls = json!({"certificate": directory.join("tls.crt"), "key": directory.join("tls.key")});
        Self::spawn(
            ip.into(),
            json!({"http": {"tls": tls}, "storage": storage(&self.directory)}),
        )
    }

    /// `IP:PORT`.
    pub fn address(&self) -> &str {
        &self.address
    }

    /// Has a line for each request.
    pub fn log(&self) -> String {
        fs::read_to_string(self.directory.path().join("log")).expect("the registry's log")
    }

    /// Copies an image with its signatures to the same path and tag here; returns that name.
    pub async fn push(&self, store: &Store, image: &Reference) -> Reference {
        let name: Reference = image
            .to_string()
            .replacen(image.registry(), &self.address, 1)
            .parse()
            .expect("a valid name");
        let user = Credentials {
            username: USER.to_owned(),
            password: PASSWORD.to_owned(),
        };
        let options = CopyOptions {
            signatures: true,
            ..CopyOptions::default()
        };
        let plan = Plan::read(store, image, &options)
            .await
            .expect("the store has the image");
        let remote = Remote::new(Auth::Given(user)).insecure(true);
        plan.copy(store, &remote, &name, &Progress::default())
            .await
            .expect("the registry takes the image");
        name
    }

    fn spawn(ip: IpAddr, mut config: Value) -> Self {
        let directory = tempfile::tempdir().expect("a directory");
        config["version"] = json!("0.1");
        if config["storage"].is_null() {
            config["storage"] = storage(&directory);
        }
        config["http"]["addr"] = json!(format!("{ip}:0"));
        fs::write(directory.path().join("config.yaml"), format!("{config:#}")).expect("the configuration");
        fs::write(
            directory.path().join("users"),
            format!("{USER}:{PASSWORD_BCRYPT}\n"),
        )
        .expect("the users");
        let log = File::create(directory.path().join("log")).expect("a log");
        let process = Command::new("docker-registry")
            .args(["serve", "config.yaml"])
            .current_dir(&directory)
            .stdout(log.try_clone().expect("a descriptor"))
            .stderr(log)
            .spawn()
            .expect("docker-registry is installed: run ./dev test");
        let mut registry = Self {
            _process: Background(process),
            directory,
            address: String::new(),
        };
        registry.address = eventually("the registry listens", Duration::from_secs(60), || {
            Some(
                registry
                    .log()
                    .split_once("listening on ")?
                    .1
                    .split_once(['"', ','])?
                    .0
                    .to_owned(),
            )
        });
        registry
    }
}

fn storage(directory: &TempDir) -> Value {
    json!({"filesystem": {"rootdirectory": directory.path().join("data")}})
}

/// Stores an image of two gzipped layers: busybox, and the file `/payload`. It prints the payload's start and waits.
pub async fn small_image(store: &Store, name: impl ToString, payload: &[u8]) -> Manifest {
    let manifest = image_for(store, &Platform::host(), payload).await;
    put(store, &name.to_string(), manifest).await
}

/// Stores an index of a [`small_image`], listed after one for another architecture.
pub async fn multi_platform_image(store: &Store, name: &str, payload: &[u8]) -> Manifest {
    let mut entries = Vec::new();
    for (platform, payload) in [
        (Platform::linux("s390x"), &b"wrong platform\n"[..]),
        (Platform::host(), payload),
    ] {
        let image = image_for(store, &platform, payload).await;
        let stored = store
            .put_bytes(image.media_type, image.bytes)
            .await
            .expect("a stored manifest");
        entries.push(Descriptor {
            platform: Some(platform),
            ..stored
        });
    }
    put(store, name, Manifest::index(&entries).expect("an index")).await
}

async fn put(store: &Store, name: &str, manifest: Manifest) -> Manifest {
    let name = name.parse().expect("a valid name");
    store
        .put_manifest(&name, &manifest)
        .await
        .expect("a stored manifest");
    store.put_name(&name, &manifest).await.expect("a stored name");
    manifest
}

async fn image_for(store: &Store, platform: &Platform, payload: &[u8]) -> Manifest {
    let busybox = fs::read("/bin/busybox").expect("busybox-static is installed: run ./dev setup");
    let mut diff_ids = Vec::new();
    let mut layers = Vec::new();
    for tar in [
        tar_of("bin/busybox", &busybox, &["sh", "cat", "head", "sleep", "true"]),
        tar_of("payload", payload, &[]),
    ] {
        let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
        let packed = gzip
            .write_all(&tar)
            .and_then(|()| gzip.finish())
            .expect("gzip in memory");
        diff_ids.push(digest_of(&tar));
        layers.push(
            store
                .put_bytes(media_type::LAYER_GZIP, packed)
                .await
                .expect("a stored layer"),
        );
    }
    let config = json!({
        "architecture": platform.architecture,
        "os": platform.os,
        "config": {"Env": ["PATH=/bin"], "Cmd": ["sh", "-c", "trap 'exit 0' TERM; head -c 100 /payload; sleep 86400 & wait"]},
        "rootfs": {"type": "layers", "diff_ids": diff_ids},
    });
    let config = store
        .put_bytes(media_type::CONFIG, config.to_string())
        .await
        .expect("a stored config");
    Manifest::image(&config, &layers).expect("a manifest")
}

/// One file, and links to it in `/bin`.
fn tar_of(path: &str, content: &[u8], links: &[&str]) -> Vec<u8> {
    let mut tar = tar::Builder::new(Vec::new());
    let mut header = tar::Header::new_gnu();
    header.set_mode(0o755);
    header.set_size(content.len() as u64);
    tar.append_data(&mut header.clone(), path, content)
        .expect("tar in memory");
    header.set_size(0);
    header.set_entry_type(tar::EntryType::Symlink);
    for link in links {
        tar.append_link(&mut header.clone(), format!("bin/{link}"), format!("/{path}"))
            .expect("tar in memory");
    }
    tar.into_inner().expect("tar in memory")
}
