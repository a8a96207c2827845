//! Keeps a daemon from using another directory than the one with its data, as when a disk is mounted late.

use std::{
    env, fs,
    os::{fd::AsFd, unix::fs::MetadataExt},
    path::{self, Path, PathBuf},
    process, thread,
    time::Duration,
};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use skep_api::Time;
use skep_observe_evidence::place::{Moment, Places};
use skep_sys::mountinfo;

const RETRY_EVERY: Duration = Duration::from_secs(1);

/// Waits until the path leads to the disk that had the data. From then on, the process ends when the path leads elsewhere: all its
/// files are opened by their paths.
pub(crate) async fn claim(path: &Path, config_file: &Path) {
    let path = absolute(path);
    let places = Places::of_machine(config_file);
    let mut reported = None;
    while let Err(error) = places.check(&path, Moment::Start) {
        if reported.as_ref() != Some(&error) {
            eprintln!("waiting for the data directory {error}");
            // The wait has no limit, and must not hold up the boot, which may be what mounts the disk.
            if let Some(socket) = env::var_os("NOTIFY_SOCKET") {
                drop(skep_upgrade::sd_notify(
                    &socket,
                    "READY=1\nSTATUS=waits for the disk with its data",
                ));
            }
        }
        reported = Some(error);
        tokio::time::sleep(RETRY_EVERY).await;
    }
    if !is_temporary(&path) {
        drop(places.enter(&path, Moment::Start, Time::default()));
    }
    if let Ok(table) = fs::File::open(mountinfo::PATH) {
        let first = disk(&path);
        drop(
            thread::Builder::new()
                .name("data directory".to_owned())
                .spawn(move || watch(&table, &path, first.as_ref())),
        );
    }
}

/// Lets the next start use whatever the path leads to. False if it had no record.
///
/// # Errors
/// If the record cannot be removed.
pub(crate) fn release(path: &Path, config_file: &Path) -> std::io::Result<bool> {
    Places::of_machine(config_file).accept(&absolute(path))
}

fn absolute(path: &Path) -> PathBuf {
    path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// A trial below `/tmp` leaves no record behind, unless a disk is mounted there.
fn is_temporary(path: &Path) -> bool {
    let mounts = mountinfo::read().unwrap_or_default();
    let mount_of = |path| mountinfo::mount_of(&mounts, path);
    let temporary = env::temp_dir();
    path.starts_with(&temporary) && mount_of(path) == mount_of(&temporary)
}

/// The device and the source of the mount that has the path. A bind mount of a directory onto itself changes neither.
fn disk(path: &Path) -> Option<(String, PathBuf)> {
    let path = mountinfo::without_symlinks(path);
    let mounts = mountinfo::read().ok()?;
    let mount = mountinfo::mount_of(&mounts, &path)?;
    Some((
        mount.device.clone(),
        mount.root.join(path.strip_prefix(&mount.point).ok()?),
    ))
}

/// The kernel wakes this thread at each mount and unmount.
fn watch(table: &fs::File, path: &Path, first: Option<&(String, PathBuf)>) {
    let mut seen = None;
    loop {
        let polled = poll(
            &mut [PollFd::new(table.as_fd(), PollFlags::POLLPRI)],
            PollTimeout::NONE,
        );
        if polled.is_err() {
            #[expect(clippy::disallowed_methods, reason = "a failing poll must not spin")]
            thread::sleep(RETRY_EVERY);
        }
        // Far cheaper than the table, on a node with many pods.
        let directory = fs::metadata(path).ok().map(|found| (found.dev(), found.ino()));
        if directory.is_some() && std::mem::replace(&mut seen, directory) == directory {
            continue;
        }
        if first.is_some() && disk(path).is_some_and(|now| Some(&now) != first) {
            eprintln!(
                "error: the data directory {} now leads to another disk, so skep ends before it writes there; its containers go on running",
                path.display()
            );
            process::exit(1);
        }
    }
}
