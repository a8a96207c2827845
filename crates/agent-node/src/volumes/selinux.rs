//! Gives files the SELinux label that containers may use. A container may change them meanwhile, so no symlink is followed, and no
//! other mount is entered.

use std::{
    fs::{self, File},
    io,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, open, openat2},
    sys::stat::Mode,
};
use rustix::fs::{XattrFlags, getxattr, setxattr};

use super::VolumeError;

const ATTRIBUTE: &str = "security.selinux";

/// The same in Fedora's policy and in Debian's. It has no categories: the engine gives each run its own, and pods share claims.
const LABEL: &[u8] = b"system_u:object_r:container_file_t:s0\0";

/// Labels a file, or a directory with its content. Leaves alone a file system that is read-only or has no labels.
pub fn relabel(path: &Path) -> Result<(), VolumeError> {
    match visit(path, label) {
        Err(error)
            if !matches!(
                error.raw_os_error().map(Errno::from_raw),
                Some(Errno::EROFS | Errno::EOPNOTSUPP)
            ) =>
        {
            Err(VolumeError::io("set the SELinux label of", path, &error))
        }
        _ => Ok(()),
    }
}

/// Writes only a label that differs: backups take a changed inode for a changed file.
fn label(file: &File) -> io::Result<()> {
    let path = by_descriptor(file);
    let mut current = [0_u8; LABEL.len()];
    if getxattr(path.as_str(), ATTRIBUTE, &mut current[..]).is_err() || current.as_slice() != LABEL {
        setxattr(path.as_str(), ATTRIBUTE, LABEL, XattrFlags::empty())?;
    }
    Ok(())
}

fn visit(root: &Path, mut action: impl FnMut(&File) -> io::Result<()>) -> io::Result<()> {
    let root = File::from(open(root, OFlag::O_PATH | OFlag::O_CLOEXEC, Mode::empty())?);
    action(&root)?;
    let mut directories = vec![PathBuf::from(".")];
    while let Some(path) = directories.pop() {
        let Some(directory) = open_below(&root, &path, OFlag::O_DIRECTORY)? else {
            continue;
        };
        for entry in fs::read_dir(by_descriptor(&directory))? {
            let name = entry?.file_name();
            if let Some(file) = open_below(&directory, Path::new(&name), OFlag::O_NOFOLLOW)? {
                action(&file)?;
                if file.metadata()?.is_dir() {
                    directories.push(path.join(name));
                }
            }
        }
    }
    Ok(())
}

/// `None` for a file that is gone, replaced, on another mount, or too deep for a path.
fn open_below(directory: &File, path: &Path, flags: OFlag) -> io::Result<Option<File>> {
    let how = OpenHow::new()
        .flags(flags | OFlag::O_PATH | OFlag::O_CLOEXEC)
        .resolve(
            ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS | ResolveFlag::RESOLVE_NO_XDEV,
        );
    match openat2(directory, path, how) {
        Ok(opened) => Ok(Some(opened.into())),
        Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ELOOP | Errno::EXDEV | Errno::ENAMETOOLONG) => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// Leads to the open file itself, also if that is a symlink.
fn by_descriptor(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_symlink_is_labelled_and_its_target_is_not() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().canonicalize().unwrap();
        fs::create_dir_all(root.join("volume/inner")).unwrap();
        fs::write(root.join("file"), "").unwrap();
        std::os::unix::fs::symlink(&root, root.join("volume/inner/link")).unwrap();
        let visited = |name: &str| {
            let mut paths = Vec::new();
            visit(&root.join(name), |file| {
                paths.push(fs::read_link(by_descriptor(file))?);
                Ok(())
            })
            .unwrap();
            paths
        };
        assert_eq!(
            visited("volume"),
            ["volume", "volume/inner", "volume/inner/link"].map(|name| root.join(name))
        );
        assert_eq!(visited("file"), [root.join("file")]);
    }
}
