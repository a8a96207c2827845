//! A registry with the tools of a release pipeline: it pushes, signs and scans.

use std::{fs, path::PathBuf, process::Command};

use serde_json::{Value, json};
use skep_image_registry::{Auth, Digest, Reference, Remote, Sink as _, Store, fetch_manifest};
use skep_tests::{
    registry::{self, Registry},
    seconds_since_1970, words,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;

const COSIGN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/cosign/bin/cosign");

const NOTATION: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/notation/bin/notation");

/// Keeps cosign from the public Sigstore services.
pub(crate) const OFFLINE: &str = "--yes --use-signing-config=false --tlog-upload=false";

pub(crate) struct Publisher {
    /// `None` once it is switched off.
    pub registry: Option<Registry>,
    pub runtime: Runtime,
    directory: TempDir,
}

pub(crate) struct Image {
    /// With a tag.
    pub name: String,
    pub digest: Digest,
}

/// How cosign stores a signature.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Form {
    Tag,
    Bundle,
}

impl Publisher {
    pub(crate) fn new(registry: Registry) -> Self {
        skep_pki::install_crypto();
        Self {
            registry: Some(registry),
            runtime: Runtime::new().unwrap(),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    pub(crate) fn address(&self) -> &str {
        self.registry.as_ref().unwrap().address()
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Pushes `shop/web:TAG` for two platforms. It prints `text`, and is unlike the images of other tests.
    pub(crate) fn push(&self, tag: &str, text: &str) -> Image {
        let store = Store::new(self.path("store"));
        let name = format!("{}/shop/web:{tag}", self.address());
        self.runtime.block_on(async {
            let index =
                registry::multi_platform_image(&store, &name, format!("{text} {name}\n").as_bytes()).await;
            self.registry
                .as_ref()
                .unwrap()
                .push(&store, &name.parse().unwrap())
                .await;
            Image {
                name: name.clone(),
                digest: index.digest,
            }
        })
    }

    /// Points a name to the manifest of another.
    pub(crate) fn retag(&self, from: &Reference, to: &Reference) {
        let remote = Remote::new(Auth::Anonymous);
        let manifest = self.runtime.block_on(fetch_manifest(&remote, from)).unwrap();
        self.runtime.block_on(remote.put_name(to, &manifest)).unwrap();
    }

    /// The public half of a key pair, which is generated at its first use.
    pub(crate) fn key(&self, name: &str) -> String {
        let path = self.path(&format!("{name}.pub"));
        if !path.exists() {
            self.cosign(&format!("generate-key-pair --output-key-prefix {name}"));
        }
        fs::read_to_string(path).unwrap()
    }

    /// The spec of a policy that requires a signature by this key.
    pub(crate) fn signed_by(&self, key: &str) -> Value {
        json!({"signatures": {"publicKeys": [self.key(key)]}})
    }

    pub(crate) fn sign(&self, image: &Image, key: &str, form: Form) {
        self.key(key);
        let login = format!(
            "--registry-username {} --registry-password {}",
            registry::USER,
            registry::PASSWORD
        );
        self.cosign(&format!(
            "sign {OFFLINE} {login} --key {key}.key --new-bundle-format={} {}",
            form == Form::Bundle,
            image.pinned()
        ));
    }

    /// Signs with a new certificate, and returns the spec of a policy that requires it.
    pub(crate) fn sign_with_notation(&self, image: &Image, expiry: &str) -> Value {
        self.run(NOTATION, "cert generate-test --default release");
        let name = image.reference().at(image.digest);
        self.run(
            NOTATION,
            &format!("sign --insecure-registry --expiry {expiry} {name}"),
        );
        let ca = fs::read_to_string(self.path("notation/localkeys/release.crt")).unwrap();
        json!({"signatures": {"notation": {"caBundle": ca, "trustedIdentities": ["*"]}}})
    }

    pub(crate) fn cosign(&self, line: &str) {
        self.run(COSIGN, line);
    }

    pub(crate) fn run(&self, program: &str, line: &str) {
        let output = Command::new(program)
            .args(words(line))
            .current_dir(&self.directory)
            .env("HOME", self.directory.path())
            .env("XDG_CONFIG_HOME", self.directory.path())
            .env("COSIGN_PASSWORD", "")
            .output()
            .expect("`./dev test` installs the program");
        assert!(output.status.success(), "{line}: {output:?}");
    }
}

impl Image {
    pub(crate) fn pinned(&self) -> String {
        format!("{}@{}", self.name, self.digest)
    }

    pub(crate) fn reference(&self) -> Reference {
        self.name.parse().unwrap()
    }

    /// A report in Trivy's format with one finding.
    pub(crate) fn scan(&self, severity: &str, days_ago: i64) -> Value {
        let now = seconds_since_1970();
        json!({
            "SchemaVersion": 2, "CreatedAt": skep_api::Time::from_secs(now - days_ago * 86_400),
            "ArtifactName": self.name, "ArtifactType": "container_image",
            "Metadata": {"RepoDigests": [self.reference().at(self.digest)]},
            "Results": [{"Vulnerabilities": [{"VulnerabilityID": "TEST-1", "PkgName": "busybox", "Severity": severity}]}],
        })
    }
}
