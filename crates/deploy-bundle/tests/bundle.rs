//! Bundles are written, read back, damaged and patched.
#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use std::{fs, io::Read, path::PathBuf, process::Command, sync::Arc};

use async_trait::async_trait;
use flate2::{Compression, read::GzEncoder};
use futures::{StreamExt, TryStreamExt, stream};
use rand::{Rng, SeedableRng, rngs::SmallRng};
use skep_deploy_bundle::{Builder, Bundle, Layers, Overlay, Release, SigningKey, Tool, Trust};
use skep_image_registry::{
    ByteStream, CopyOptions, Descriptor, Error, Manifest, Plan, Platform, Progress, Reference, Result, Sink,
    Source, Store, attachment, copy, media_type,
};
use tempfile::TempDir;

const ALL: CopyOptions = CopyOptions {
    platforms: Vec::new(),
    signatures: true,
};
const PROGRAM: &str = "#!/bin/sh\necho skep 9\n";

struct Fixture {
    directory: TempDir,
    key: SigningKey,
    origin: Store,
    /// One for all installations: a failed one leaves writes running, which only its own store's locks wait for.
    cluster: Store,
}

impl Fixture {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let workshop = Self {
            origin: Store::new(directory.path().join("origin")),
            cluster: Store::new(directory.path().join("cluster")),
            directory,
            key: SigningKey::generate().unwrap(),
        };
        fs::write(workshop.path("skep"), PROGRAM).unwrap();
        workshop
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// Returns the name with the digest.
    async fn image(&self, name: &str, contents: &[&[u8]]) -> Reference {
        let store = &self.origin;
        let name = name.parse().unwrap();
        let mut layers = Vec::new();
        for content in contents {
            let kind = if content.starts_with(&[0x1f, 0x8b]) {
                media_type::LAYER_GZIP
            } else {
                media_type::LAYER
            };
            layers.push(store.put_bytes(kind, content.to_vec()).await.unwrap());
        }
        let config = store
            .put_bytes(media_type::CONFIG, r#"{"os":"linux","architecture":"arm64"}"#)
            .await;
        let manifest = Manifest::image(&config.unwrap(), &layers).unwrap();
        store.put_manifest(&name, &manifest).await.unwrap();
        store.put_name(&name, &manifest).await.unwrap();
        name.with_digest(manifest.digest)
    }

    async fn bundle(&self, file: &str, images: &[&str], base: Option<&Bundle>) -> Bundle {
        let mut builder = Builder::new(&self.path(file), String::new(), Release::own(), base.cloned())
            .await
            .unwrap();
        for image in images {
            let plan = Plan::read(&self.origin, &image.parse().unwrap(), &ALL)
                .await
                .unwrap();
            builder
                .add_image(&self.origin, plan, "test", Layers::Compress, &Progress::default())
                .await
                .unwrap();
        }
        let program = format!(
            "{}={}",
            Platform::host().architecture,
            self.path("skep").display()
        );
        builder
            .add_tools(&[Tool::Skep.parse(&program).unwrap()])
            .await
            .unwrap();
        builder.finish(&self.key).await.unwrap();
        self.open(file).unwrap()
    }

    fn open(&self, file: &str) -> Result<Bundle> {
        Bundle::open(
            &self.path(file),
            Trust::Keys(&[self.key.public_pem().parse().unwrap()]),
        )
    }

    async fn verify(&self, content: &[u8]) -> Result<()> {
        fs::write(self.path("copy"), content).unwrap();
        self.open("copy")?.verify(|_, _| ()).await
    }

    fn overlay<'a>(&self, bundle: &'a Bundle) -> Overlay<'a> {
        Overlay::new(bundle, Arc::new(self.cluster.clone()))
    }

    async fn install(&self, bundle: &Bundle) -> Result<()> {
        for plan in bundle.plans().await? {
            plan.copy(
                &self.overlay(bundle),
                &self.cluster,
                &plan.image,
                &Progress::default(),
            )
            .await?;
        }
        Ok(())
    }

    fn size(&self, file: &str) -> u64 {
        self.path(file).metadata().unwrap().len()
    }

    fn shell(&self, script: &str) -> String {
        let output = Command::new("sh")
            .args(["-ec", script])
            .current_dir(&self.directory)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        String::from_utf8(output.stdout).unwrap()
    }
}

/// Cuts every transfer after its first chunk.
struct Failing(Store);

#[async_trait]
impl Source for Failing {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        self.0.manifest(image).await
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let cut = stream::iter([Err(Error::Unavailable("cut".to_owned()))]);
        Ok(self.0.blob(image, blob, offset).await?.take(1).chain(cut).boxed())
    }
}

fn format_of(bundle: &Bundle) -> u64 {
    bundle.json::<serde_json::Value>("bundle.json").unwrap()["version"]
        .as_u64()
        .unwrap()
}

/// As a registry has it: one changed byte changes the whole rest.
fn gzipped(content: &[u8]) -> Vec<u8> {
    let mut packed = Vec::new();
    GzEncoder::new(content, Compression::default())
        .read_to_end(&mut packed)
        .unwrap();
    packed
}

/// Compresses to a little more than half.
fn noise(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    SmallRng::seed_from_u64(seed).fill_bytes(&mut bytes);
    bytes.iter().map(|byte| byte & 15).collect()
}

#[tokio::test]
async fn layers_are_compressed_unless_a_pin_or_signature_needs_the_digest() {
    let workshop = Fixture::new();
    workshop.image("plain:1", &[&vec![0; 1 << 20]]).await;
    let pinned = workshop.image("pinned:1", &[b"pinned"]).await;
    let signed = workshop.image("signed:1", &[b"signed"]).await;
    let signature = attachment(&signed, signed.digest().unwrap(), ".sig");
    workshop.image(&signature.to_string(), &[b"signature"]).await;

    let bundle = workshop
        .bundle("a", &["plain:1", &pinned.to_string(), "signed:1"], None)
        .await;
    workshop.install(&bundle).await.unwrap();

    assert!(workshop.size("a") < 64 << 10);
    assert!(!workshop.path("a.parts").exists());
    let names = workshop.cluster.names().unwrap();
    assert_eq!(Some(names[&pinned.key()]), pinned.digest());
    assert_eq!(Some(names[&"signed:1".parse().unwrap()]), signed.digest());
    assert!(names.contains_key(&signature));
}

#[tokio::test]
async fn delta_holds_the_changed_part_of_a_layer_and_resumes_anywhere() {
    let workshop = Fixture::new();
    let system = noise(1, 1 << 20);
    let mut application = noise(2, 8 << 20);
    workshop.image("shop:1", &[&system, &application]).await;
    application.splice(3_000_000..3_300_000, noise(3, 400_000));
    let image = workshop.image("shop:2", &[&system, &application]).await;
    let full = workshop.bundle("full", &["shop:1"], None).await;
    let delta = workshop.bundle("delta", &["shop:2"], Some(&full)).await;
    let next = workshop.bundle("next", &["shop:2"], Some(&delta)).await;

    assert!(workshop.size("delta") < workshop.size("full") * 15 / 100);
    assert!(workshop.size("next") < 32 << 10);
    assert_eq!((delta.program_artifact(), next.program_artifact()), (None, None));
    assert!(matches!(workshop.install(&delta).await, Err(Error::NotFound(_))));
    for bundle in [&full, &delta, &next] {
        workshop.install(bundle).await.unwrap();
    }
    let layer = delta.plans().await.unwrap()[0].root.layers[1].clone();
    assert_eq!(
        delta.prerequisites(&layer)[0].digest,
        full.plans().await.unwrap()[0].root.layers[1].digest
    );
    let whole = fs::read(workshop.cluster.path(layer.digest)).unwrap();
    let overlay = workshop.overlay(&delta);
    for offset in (1..whole.len()).step_by(150_000) {
        let rest = overlay.blob(&image, &layer, offset as u64).await.unwrap();
        assert!(
            rest.try_collect::<Vec<_>>().await.unwrap().concat() == whole[offset..],
            "{offset}"
        );
    }
}

#[tokio::test]
async fn gzip_layer_of_a_registry_is_patched_and_keeps_its_digest_over_a_failing_link() {
    let workshop = Fixture::new();
    let mut content = noise(1, 1 << 20);
    workshop.image("shop:1", &[&gzipped(&content)]).await;
    content.splice(1000..2000, noise(2, 3000));
    let image = workshop.image("shop:2", &[&gzipped(&content)]).await;
    workshop.image("shop:latest", &[&gzipped(&content)]).await;
    let full = workshop.bundle("full", &["shop:1"], None).await;
    let delta = workshop
        .bundle("delta", &["shop:2", "shop:latest"], Some(&full))
        .await;

    assert!(workshop.size("delta") < workshop.size("full") * 15 / 100);
    assert_eq!([&full, &delta].map(format_of), [1, 2]);
    workshop.install(&full).await.unwrap();
    let cluster = workshop.cluster.clone();
    let overlay = Overlay::new(&delta, Arc::new(Failing(cluster.clone())));
    let plan = copy(&overlay, &cluster, &image, &ALL, &Progress::default())
        .await
        .unwrap();
    assert!(fs::read(cluster.path(plan.root.layers[0].digest)).unwrap() == gzipped(&content));
}

/// Each archive has a bundle and a delta with one patch, as the first release of that format wrote them.
#[tokio::test]
async fn deltas_of_every_released_format_install_unless_their_base_is_damaged() {
    for format in [1, 2] {
        let workshop = Fixture::new();
        workshop.shell(&format!(
            "tar xf '{}/tests/formats/{format}.tar.gz'",
            env!("CARGO_MANIFEST_DIR")
        ));
        let [full, delta] =
            ["full", "delta"].map(|file| Bundle::open(&workshop.path(file), Trust::Anyone).unwrap());
        assert_eq!(format_of(&delta), format);
        workshop.install(&full).await.unwrap();
        let layer = &delta.plans().await.unwrap()[0].root.layers[0];
        let cluster = &workshop.cluster;
        let base = delta.prerequisites(layer)[0];

        workshop.install(&delta).await.unwrap();
        assert_eq!(cluster.size(layer.digest), Some(layer.size));

        cluster.remove(layer.digest).unwrap();
        fs::write(cluster.path(base.digest), vec![0; base.size as usize]).unwrap();
        assert!(workshop.install(&delta).await.is_err());
        assert_eq!(cluster.size(layer.digest), None);
    }
}

#[tokio::test]
async fn damage_to_any_member_is_found() {
    let workshop = Fixture::new();
    workshop.image("shop:1", &[b"layer"]).await;
    workshop.bundle("a", &["shop:1"], None).await;
    let intact = fs::read(workshop.path("a")).unwrap();
    workshop.verify(&intact).await.unwrap();
    // The first byte of each block of the tar file belongs to a header or a member, up to the end marker.
    for offset in (0..intact.len() - 1024).step_by(512) {
        let mut damaged = intact.clone();
        damaged[offset] ^= 1;
        assert!(workshop.verify(&damaged).await.is_err(), "changed at {offset}");
        assert!(
            workshop.verify(&intact[..offset]).await.is_err(),
            "cut at {offset}"
        );
    }
}

#[tokio::test]
async fn added_members_and_other_signers_are_refused() {
    let mut workshop = Fixture::new();
    workshop.bundle("a", &[], None).await;
    for (member, reason) in [("install.sh", "twice"), ("extra", "was added")] {
        workshop.shell(&format!("cp a b; echo >{member}; tar rf b {member}"));
        assert!(workshop.open("b").unwrap_err().to_string().contains(reason));
    }
    workshop.key = SigningKey::generate().unwrap();
    assert!(matches!(workshop.open("a"), Err(Error::Denied(_))));
    Bundle::open(&workshop.path("a"), Trust::Anyone).unwrap();
}

#[tokio::test]
async fn machine_without_skep_checks_and_installs_the_program() {
    let mut workshop = Fixture::new();
    workshop.key = workshop
        .shell("openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256")
        .parse()
        .unwrap();
    fs::write(workshop.path("bundle.pub"), workshop.key.public_pem()).unwrap();
    workshop.bundle("a", &[], None).await;
    let script = "
        tar xf a
        base64 -d SHA256SUMS.sig >signature
        openssl dgst -sha256 -verify bundle.pub -signature signature SHA256SUMS
        sha256sum --check --quiet SHA256SUMS
        PREFIX=$PWD/prefix sh install.sh a
        prefix/bin/skep";
    assert_eq!(workshop.shell(script), "Verified OK\nskep 9\n");
}

#[tokio::test]
async fn program_is_an_artifact_and_a_file() {
    let workshop = Fixture::new();
    let bundle = workshop.bundle("a", &[], None).await;
    let name = bundle.program_artifact().unwrap();
    let plan = copy(&bundle, &workshop.cluster, &name, &ALL, &Progress::default()).await;
    assert_eq!(
        plan.unwrap().root.layers,
        [bundle.program(&Platform::host().architecture).unwrap()]
    );
    let mut program = Vec::new();
    bundle.unpack(Tool::Skep, &mut program).unwrap();
    assert_eq!(program, PROGRAM.as_bytes());
}

#[tokio::test]
async fn unsynced_blobs_of_an_interrupted_run_are_not_trusted() {
    let workshop = Fixture::new();
    let layer = gzipped(&noise(1, 1000));
    workshop.image("shop:1", &[&layer]).await;
    let digest = skep_image_registry::digest_of(&layer).hex();
    workshop.shell(&format!(
        "mkdir -p a.parts/computed; touch a.parts/skep-bundle.lock a.parts/computed/{digest}"
    ));

    let bundle = workshop.bundle("a", &["shop:1"], None).await;
    workshop.install(&bundle).await.unwrap();
}

#[tokio::test]
async fn staging_directory_is_neither_shared_nor_taken_over() {
    let workshop = Fixture::new();
    let begin = async |file| Builder::new(&workshop.path(file), String::new(), Release::own(), None).await;
    let _first = begin("a").await.unwrap();
    assert!(begin("a").await.is_err());
    fs::create_dir(workshop.path("b.parts")).unwrap();
    assert!(begin("b").await.is_err());
}

#[tokio::test]
async fn progress_counts_the_layers_that_are_compressed() {
    let workshop = Fixture::new();
    let progress = Progress::default();
    let shared = vec![1; 300_000];
    let own = vec![2; 500_000];
    let builder = Builder::new(&workshop.path("out"), String::new(), Release::own(), None).await;
    let mut builder = builder.unwrap();
    for (name, layers) in [("a:1", &[&shared[..]][..]), ("b:1", &[&shared[..], &own[..]])] {
        workshop.image(name, layers).await;
        let plan = Plan::read(&workshop.origin, &name.parse().unwrap(), &ALL).await;
        let adding = builder.add_image(
            &workshop.origin,
            plan.unwrap(),
            "test",
            Layers::Compress,
            &progress,
        );
        adding.await.unwrap();
    }
    assert_eq!(progress.done(), progress.total());
    // The rest is the two configs.
    assert_eq!(progress.total() / 1000, 1100);
}
