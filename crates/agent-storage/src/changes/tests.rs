//! A base and its changes give the same files as a whole archive, on the real file system and with the real tar.

use std::{
    fs,
    os::unix::fs::{MetadataExt, symlink},
    path::{Path, PathBuf},
    process::Command,
};

use futures::stream;
use proptest::{collection::vec, prelude::*, sample::select};
use tempfile::{TempDir, tempdir};

use super::{Listing, apply};
use crate::{
    Result,
    archive::{Compression, Selection, pack, unpack_live},
    tests::packed,
};

/// A directory `data` to be saved, beside which its copy is restored.
struct Volume {
    dir: TempDir,
    data: PathBuf,
}

impl Volume {
    fn with(script: &str) -> Self {
        let dir = tempdir().unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        let volume = Self { dir, data };
        volume.run(script);
        volume
    }

    /// Commands may fail. Returns once the kernel's coarse clock has advanced, as it does while pods are paused and resumed.
    fn run(&self, script: &str) {
        let shell = Command::new("bash")
            .args(["-c", script])
            .current_dir(&self.data)
            .output();
        assert_ne!(shell.unwrap().status.code(), Some(2), "{script}");
        let stamp = || {
            let file = tempfile::tempfile_in(self.dir.path()).unwrap();
            file.metadata().unwrap().ctime_nsec()
        };
        let first = stamp();
        while stamp() == first {}
    }

    /// The scripts run before and after tar reads the base.
    async fn base(&self, [before, after]: [&str; 2]) -> (Vec<u8>, Listing) {
        let listing = Listing::of(&self.data).unwrap();
        self.run(before);
        let base = packed(&self.data, Selection::Live).await;
        self.run(after);
        let listing = listing.confirm(&self.data).unwrap();
        (base, Listing::from_bytes(&listing.to_bytes()))
    }

    /// Checks the restored copy, and returns the unchanged paths.
    async fn check(&self, (base, listing): &(Vec<u8>, Listing)) -> String {
        let unchanged = listing.unchanged(&self.data).unwrap();
        let changed = packed(&self.data, Selection::Changed(&unchanged)).await;
        let copy = Self::with("");
        restore(&copy.data, base, &[unchanged.lines(), b"\n", &changed].concat())
            .await
            .unwrap();
        let all = Selection::All(Compression::None);
        assert!(
            packed(&copy.data, all).await == packed(&self.data, all).await,
            "the copy differs"
        );
        let paths = String::from_utf8_lossy(unchanged.lines()).into_owned();
        for entry in tar::Archive::new(&changed[..]).entries().unwrap() {
            let path = String::from_utf8_lossy(&entry.unwrap().path_bytes()).into_owned();
            assert!(
                paths.lines().all(|line| line != path.trim_end_matches('/')),
                "{path} is sent again"
            );
        }
        paths.replace('\n', " ")
    }
}

/// Chunks may end anywhere.
async fn restore(data: &Path, base: &[u8], changes: &[u8]) -> Result<()> {
    unpack_live(data, stream::iter([Ok(base.to_vec())])).await?;
    let (head, rest) = changes.split_at(changes.len().min(100));
    let chunks = head.chunks(1).chain([rest]).map(|chunk| Ok(chunk.to_vec()));
    apply(data, stream::iter(chunks)).await
}

#[tokio::test]
async fn only_changed_files_are_sent_again() {
    let volume = Volume::with(
        "mkdir -p old/deep new; for f in old/deep/a new/{same,grown,gone,forged} top; do echo 1 >$f; done; ln -s top link",
    );
    let base = volume.base(["", ""]).await;
    assert_eq!(volume.check(&base).await, "./link ./new ./old ./top ");
    volume.run("cd new; echo 2 >>grown; rm gone; echo 3 >added; echo 2 >forged; touch -r same forged");
    assert_eq!(volume.check(&base).await, "./link ./new/same ./old ./top ");
}

#[tokio::test]
async fn a_directory_that_tar_has_missed_is_not_taken_from_the_base() {
    let volume = Volume::with("mkdir a b; echo 1 >a/file; echo 1 >b/file");
    let base = volume.base(["mv a away", "mv away a"]).await;
    assert_eq!(volume.check(&base).await, "./b ");
}

#[tokio::test]
async fn a_sparse_file_that_shrinks_under_tar_hides_no_later_file() {
    let volume = Volume::with("head -c 3M /dev/urandom >a; truncate -s 20M a; echo 1 >z");
    let listing = Listing::of(&volume.data).unwrap();
    let (out, mut chunks) = tokio::sync::mpsc::channel::<Vec<u8>>(1);
    let data = &volume.data;
    let read = async {
        let mut base = chunks.recv().await.unwrap();
        volume.run("truncate -s 1000001 a");
        while let Some(chunk) = chunks.recv().await {
            base.extend(chunk);
        }
        base
    };
    let (sent, base) = tokio::join!(async move { pack(data, Selection::Live, &out).await }, read);
    sent.unwrap();
    assert_eq!(
        volume.check(&(base, listing.confirm(data).unwrap())).await,
        "./z "
    );
}

#[tokio::test]
async fn a_new_file_costs_its_directory_nothing_else() {
    let volume = Volume::with("mkdir a; echo 1 >a/file");
    let base = volume.base(["echo 1 >a/new", ""]).await;
    assert_eq!(volume.check(&base).await, "./a/file ");
}

#[tokio::test]
async fn deep_directories_sparse_files_and_pipes_come_back() {
    let deep = "d/".repeat(100);
    let volume = Volume::with(&format!(
        "mkdir -p {deep}; echo 1 >{deep}file; truncate -s 64M holes; mkfifo pipe"
    ));
    let base = volume.base(["", ""]).await;
    volume.run(&format!("echo 2 >{deep}file"));
    let unchanged = base.1.unchanged(&volume.data).unwrap();
    let changed = packed(&volume.data, Selection::Changed(&unchanged)).await;
    let copy = Volume::with("");
    restore(
        &copy.data,
        &base.0,
        &[unchanged.lines(), b"\n", &changed].concat(),
    )
    .await
    .unwrap();
    assert_eq!(unchanged.lines(), b"./holes\n");
    assert_eq!(fs::read(copy.data.join(deep).join("file")).unwrap(), b"2\n");
    let holes = fs::metadata(copy.data.join("holes")).unwrap();
    assert_eq!((holes.len(), holes.blocks()), (64 << 20, 0));
    assert!(copy.data.join("pipe").exists());
}

#[tokio::test]
async fn changes_reach_nothing_outside_the_volume() {
    let outside = Volume::with("echo secret >file");
    let linking = Volume::with("mkdir in; echo 1 >in/file");
    let plain = Volume::with("mkdir out; echo 2 >out/file");
    symlink(&outside.data, linking.data.join("out")).unwrap();
    let swapped = Volume::with("");
    symlink(&outside.data, swapped.data.join("in")).unwrap();
    let [linking, plain, swapped] = [
        packed(&linking.data, Selection::Live).await,
        packed(&plain.data, Selection::Live).await,
        packed(&swapped.data, Selection::Live).await,
    ];
    let absolute = format!("{}/file", outside.data.display());
    let cases = [
        ("./out/file", &plain),
        ("./out", &plain),
        ("./in/file", &swapped),
        (&absolute, &plain),
        ("../data", &plain),
        ("./..", &plain),
        ("./missing", &plain),
    ];
    for (path, archive) in cases {
        let changes = [path.as_bytes(), b"\n\n", archive].concat();
        assert!(
            restore(&Volume::with("").data, &linking, &changes).await.is_err(),
            "{path}"
        );
        assert_eq!(
            fs::read(outside.data.join("file")).unwrap(),
            b"secret\n",
            "{path}"
        );
    }
    let cut = restore(&Volume::with("").data, &linking, b"./in\n").await;
    assert!(cut.unwrap_err().to_string().contains("damaged"));
}

/// Up to this many commands on a few names, odd ones among them.
fn script(commands_max: usize) -> impl Strategy<Value = String> {
    const NAMES: &[&str] = &[
        "a", "a", "a", "b", "b", "ab", "'a '", "'*'", r"'\a'", "'[ab]'", r"$'a\nb'", r"$'\xff'", "-x",
    ];
    const COMMANDS: &[&str] = &[
        "mkdir -p ONE; echo $RANDOM >TWO",
        "mkdir -p ONE; echo $RANDOM >ONE/f",
        "echo $RANDOM >>ONE",
        "rm -rf ONE",
        "mv -T ONE TWO",
        "ln -T ONE TWO",
        "ln -sT nowhere/x ONE",
        "chmod 700 ONE; chown -h 7:8 TWO",
    ];
    let path = || vec(select(NAMES), 1..3).prop_map(|names| format!("./{}", names.join("/")));
    let command = (select(COMMANDS), path(), path())
        .prop_map(|(command, one, two)| command.replace("ONE", &one).replace("TWO", &two));
    vec(command, 0..=commands_max).prop_map(|commands| commands.join("; ") + "\ntrue")
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_changes_restore_to_the_same_files(first in script(30), before in script(2), after in script(2), later in script(6)) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(async {
            let volume = Volume::with(&first);
            let base = volume.base([&before, &after]).await;
            volume.run(&later);
            volume.check(&base).await;
        });
    }
}
