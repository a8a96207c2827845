//! Temporary mounts of loop files, DRBD devices and NFS exports, below `{data_dir}/mounts`.

use std::{
    fs,
    net::ToSocketAddrs,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use nix::mount::{MntFlags, umount2};

use super::{
    Result, StorageError,
    error::At,
    program::{command, outcome, run},
};

const DIRECTORY: &str = "mounts";
const NFS_PORT: u16 = 2049;

/// Tried in this order unless the options name one: the kernel does not negotiate.
const NFS_VERSIONS: [&str; 4] = ["vers=4.2", "vers=4.1", "vers=4.0", "vers=3"];

/// The kernel would wait for minutes for a server that does not answer.
const NFS_TIMEOUT: &str = "30s";
const TIMED_OUT: i32 = 124;

/// A directory that stays reachable while this lives.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) path: PathBuf,
    mount_point: Option<PathBuf>,
}

impl Opened {
    pub(super) fn plain(path: impl Into<PathBuf>) -> Self {
        Self {
            path: path.into(),
            mount_point: None,
        }
    }

    /// Mounts a file system in a file. `mount` reuses the loop device that the file has, so all mounts share one file system.
    pub(super) fn image(data_dir: &Path, file: &Path, options: &[String]) -> Result<Self> {
        Self::ext4(data_dir, file, &[&["loop".to_owned()], options].concat())
    }

    /// Mounts the file system of a device.
    pub(super) fn ext4(data_dir: &Path, file: &Path, options: &[String]) -> Result<Self> {
        let opened = Self::point(data_dir)?;
        let options = [&["nodev".to_owned()], options].concat().join(",");
        run(command("mount")
            .args(["-t", "ext4", "-o", &options, "--"])
            .arg(file)
            .arg(&opened.path))?;
        Ok(opened)
    }

    /// Mounts an export with the kernel's client alone, so that nodes need no NFS programs.
    pub(super) fn nfs(data_dir: &Path, server: &str, export: &str, options: &[String]) -> Result<Self> {
        let address = (server, NFS_PORT)
            .to_socket_addrs()
            .at("resolve", Path::new(server))?
            .next();
        let address = address
            .ok_or_else(|| StorageError::NotNow(format!("{server} has no address")))?
            .ip();
        let source = if server.contains(':') {
            format!("[{server}]:{export}")
        } else {
            format!("{server}:{export}")
        };
        let options = [options, &[format!("addr={address}")]].concat().join(",");
        let has_version = options
            .split(',')
            .any(|option| option.starts_with("vers=") || option.starts_with("nfsvers="));
        let attempts = if has_version {
            vec![options]
        } else {
            NFS_VERSIONS.map(|version| format!("{version},{options}")).into()
        };
        let opened = Self::point(data_dir)?;
        let mut first = None;
        for options in attempts {
            let output = command("timeout")
                .args([
                    NFS_TIMEOUT,
                    "mount",
                    "-i",
                    "-t",
                    "nfs",
                    "-o",
                    &options,
                    "--",
                    &source,
                ])
                .arg(&opened.path)
                .output();
            if output
                .as_ref()
                .is_ok_and(|output| output.status.code() == Some(TIMED_OUT))
            {
                break;
            }
            match outcome("mount", output) {
                Ok(_) => return Ok(opened),
                Err(error) => {
                    first = first.or(Some(
                        error
                            .to_string()
                            .replace(&*opened.path.to_string_lossy(), &source),
                    ));
                }
            }
        }
        Err(StorageError::NotNow(first.unwrap_or_else(|| {
            format!("the NFS server {server} did not answer within {NFS_TIMEOUT}")
        })))
    }

    pub(super) fn join(mut self, below: impl AsRef<Path>) -> Self {
        self.path.push(below);
        self
    }

    fn point(data_dir: &Path) -> Result<Self> {
        let path = unique_directory(&data_dir.join(DIRECTORY))?;
        Ok(Self {
            mount_point: Some(path.clone()),
            path,
        })
    }
}

impl Drop for Opened {
    fn drop(&mut self) {
        if let Some(point) = &self.mount_point {
            release(point);
        }
    }
}

/// A new directory that only root can enter.
pub(super) fn unique_directory(parent: &Path) -> Result<PathBuf> {
    let path = parent.join(format!("{:016x}", rand::random::<u64>()));
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&path)
        .at("create a directory in", parent)?;
    Ok(path)
}

/// Removes the mounts that a killed agent has left.
pub fn clear(data_dir: &Path) {
    let directory = data_dir.join(DIRECTORY);
    for entry in fs::read_dir(&directory).into_iter().flatten().flatten() {
        release(&entry.path());
    }
    let _ = fs::remove_dir(directory);
}

/// Only an empty directory is removed, so a mount that stays loses nothing.
fn release(point: &Path) {
    let _ = umount2(point, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW);
    let _ = fs::remove_dir(point);
}
