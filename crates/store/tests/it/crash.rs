//! A store that is killed at any time loses no acknowledged write.

use std::{
    collections::BTreeSet,
    io::{BufRead, BufReader},
    path::Path,
    process::{Child, Command, Stdio},
    time::Duration,
};

use skep_store::StoreConfig;

use super::{directory, has, open};

/// The example `writer`, which is built with these tests.
fn writer(dir: &Path, prefix: &str) -> Child {
    let test = std::env::current_exe().unwrap();
    let mut paths = test
        .ancestors()
        .map(|directory| directory.join("examples/writer"));
    let path = paths.find(|path| path.is_file());
    Command::new(path.expect("`./dev test` builds the example"))
        .args([dir.as_os_str(), prefix.as_ref()])
        .stdout(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Kills the writer after it has reported `count` writes; returns all reported writes.
fn kill_after(mut child: Child, count: usize) -> Vec<String> {
    let mut lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let mut acknowledged: Vec<String> = lines.by_ref().take(count).map(Result::unwrap).collect();
    child.kill().unwrap();
    child.wait().unwrap();
    acknowledged.extend(lines.map_while(Result::ok));
    acknowledged
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_while_writing_it_keeps_every_acknowledged_write() {
    let dir = directory();
    let mut acknowledged = BTreeSet::new();
    let mut revision = 0;
    // Some of these fall between snapshots, some into one: the writer takes a snapshot about every hundred entries.
    for (round, count) in [1, 3, 700, 40, 260, 2, 1500, 90, 999, 17, 400, 130]
        .into_iter()
        .enumerate()
    {
        let child = writer(dir.path(), &format!("r{round}"));
        let reported = tokio::task::spawn_blocking(move || kill_after(child, count))
            .await
            .unwrap();
        assert!(
            reported.len() >= count,
            "the writer stopped by itself after {} writes",
            reported.len()
        );
        acknowledged.extend(reported);

        let store = open(StoreConfig::new(dir.path())).await;
        let state = store.read().await.unwrap();
        let lost: Vec<_> = acknowledged.iter().filter(|name| !has(&state, name)).collect();
        assert!(
            lost.is_empty(),
            "round {round}: {} acknowledged writes are gone: {lost:?}",
            lost.len()
        );
        assert!(state.revision() >= revision + count as u64);
        revision = state.revision();
        store.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_while_it_opens_an_empty_directory_it_opens_the_next_time() {
    for moment in 0..12 {
        let dir = directory();
        let mut child = writer(dir.path(), "w");
        tokio::time::sleep(Duration::from_millis(moment * 3)).await;
        child.kill().unwrap();
        child.wait().unwrap();
        open(StoreConfig::new(dir.path())).await.shutdown().await;
    }
}
