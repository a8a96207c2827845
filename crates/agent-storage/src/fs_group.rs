//! Gives the files of a persistent volume to a pod's `fsGroup`. Another pod may change them meanwhile, so no symlink is followed.

use std::{
    fs::{self, File, Metadata},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{MetadataExt, PermissionsExt, chown},
    },
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, openat2},
};
use skep_agent_node::volumes::ownership::fs_group;
use skep_api::{FsGroupChangePolicy, Pod};

pub(super) fn apply(root: &Path, pod: &Pod) -> io::Result<()> {
    let Some((group, context)) = fs_group(pod).zip(pod.spec.security_context.as_ref()) else {
        return Ok(());
    };
    let root = File::open(root)?;
    if context.fs_group_change_policy == Some(FsGroupChangePolicy::OnRootMismatch)
        && has_group(&root.metadata()?, group)
    {
        return Ok(());
    }
    let mut directories = vec![PathBuf::from(".")];
    while let Some(path) = directories.pop() {
        let Some(directory) = open_below(&root, &path)? else {
            continue;
        };
        for entry in fs::read_dir(by_descriptor(&directory))? {
            let name = entry?.file_name();
            if let Some(file) = open_below(&directory, Path::new(&name))?
                && set_group(&file, group)?.is_dir()
            {
                directories.push(path.join(name));
            }
        }
    }
    // The top comes last, so that `OnRootMismatch` continues an interrupted change.
    set_group(&root, group).map(drop)
}

fn set_group(file: &File, group: u32) -> io::Result<Metadata> {
    let meta = file.metadata()?;
    if !has_group(&meta, group) {
        chown(by_descriptor(file), None, Some(group))?;
        fs::set_permissions(by_descriptor(file), fs::Permissions::from_mode(mode(&meta)))?;
    }
    Ok(meta)
}

fn has_group(meta: &Metadata, group: u32) -> bool {
    meta.gid() == group && meta.mode() == mode(meta)
}

/// Owner and group read and write; new files inherit the group.
fn mode(meta: &Metadata) -> u32 {
    meta.mode() | if meta.is_dir() { 0o2770 } else { 0o660 }
}

/// `None` for a symlink, another file system, or a file that is gone.
fn open_below(directory: &File, path: &Path) -> io::Result<Option<File>> {
    let resolve =
        ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS | ResolveFlag::RESOLVE_NO_XDEV;
    match openat2(
        directory,
        path,
        OpenHow::new()
            .flags(OFlag::O_PATH | OFlag::O_CLOEXEC)
            .resolve(resolve),
    ) {
        Ok(opened) => Ok(Some(opened.into())),
        Err(Errno::ENOENT | Errno::ELOOP | Errno::EXDEV) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

fn by_descriptor(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}
