//! Replaces all files of a volume atomically.
//!
//! The files are in a directory `..N`, to which the symlink `..data` points; the names that containers open are symlinks
//! through `..data`. An update writes `..N+1` and renames a new `..data` over the old one, so that a reader sees either all
//! old or all new files.

use std::{
    collections::BTreeSet,
    ffi::OsString,
    fs, io,
    os::unix::fs::{PermissionsExt, symlink},
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, rename};

use super::{
    VolumeError,
    ownership::Owner,
    payload::{File, Files},
};

const DATA: &str = "..data";
const NEW_DATA: &str = "..data_new";

/// Updates the directory's files. True if something has changed.
pub(super) fn write(root: &Path, files: &Files, owner: Owner) -> Result<bool, VolumeError> {
    let current = fs::read_link(root.join(DATA)).ok();
    let unchanged = current
        .as_ref()
        .is_some_and(|dir| holds(&root.join(dir), files, owner));
    if !unchanged {
        let next = next_name(current.as_deref());
        write_directory(&root.join(&next), files, owner)?;
        owner.give(root, 0)?;
        point_data_to(root, &next)?;
    }
    let linked = link_names(root, files)?;
    remove_leftovers(root, files)?;
    Ok(linked || !unchanged)
}

/// True if a directory has exactly these files. Unreadable ones count as different.
fn holds(dir: &Path, files: &Files, owner: Owner) -> bool {
    let same = |(path, file): (&String, &File)| {
        let path = dir.join(path);
        let mode = fs::metadata(&path).map(|meta| meta.permissions().mode() & 0o7777);
        mode.is_ok_and(|mode| mode == owner.file_mode(file.mode))
            && fs::read(&path).is_ok_and(|bytes| bytes == file.bytes)
    };
    files.iter().all(same) && count_files(dir).is_ok_and(|count| count == files.len())
}

fn count_files(dir: &Path) -> io::Result<usize> {
    let mut count = 0;
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        count += if entry.file_type()?.is_dir() {
            count_files(&entry.path())?
        } else {
            1
        };
    }
    Ok(count)
}

fn next_name(current: Option<&Path>) -> PathBuf {
    let number = current.and_then(|path| path.to_str()?.strip_prefix("..")?.parse::<u64>().ok());
    PathBuf::from(format!("..{}", number.map_or(1, |number| number + 1)))
}

fn write_directory(dir: &Path, files: &Files, owner: Owner) -> Result<(), VolumeError> {
    // Left behind by an interrupted update.
    remove(dir)?;
    make_dir(dir, owner)?;
    for (path, file) in files {
        let mut parent = dir.to_owned();
        for component in Path::new(path).parent().into_iter().flat_map(Path::components) {
            parent.push(component);
            make_dir(&parent, owner)?;
        }
        write_file(&dir.join(path), file, owner)?;
    }
    Ok(())
}

fn write_file(path: &Path, file: &File, owner: Owner) -> Result<(), VolumeError> {
    let failed = |error: io::Error| VolumeError::io("write", path, &error);
    let mode = owner.file_mode(file.mode);
    fs::write(path, &file.bytes).map_err(failed)?;
    owner.give(path, file.user)?;
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).map_err(failed)
}

fn make_dir(path: &Path, owner: Owner) -> Result<(), VolumeError> {
    fs::create_dir_all(path)
        .and_then(|()| fs::set_permissions(path, fs::Permissions::from_mode(0o755)))
        .map_err(|error| VolumeError::io("create", path, &error))?;
    owner.give(path, 0)
}

fn point_data_to(root: &Path, directory: &Path) -> Result<(), VolumeError> {
    let new = root.join(NEW_DATA);
    remove(&new)?;
    symlink(directory, &new)
        .and_then(|()| rename(&new, root.join(DATA), Durability::Cached))
        .map_err(|error| VolumeError::io("replace", &root.join(DATA), &error))
}

/// Creates the names that containers see, each a symlink through `..data`. True if one was missing.
fn link_names(root: &Path, files: &Files) -> Result<bool, VolumeError> {
    let mut changed = false;
    for name in names(files) {
        let link = root.join(&name);
        let target = Path::new(DATA).join(&name);
        let is_mount_point = fs::symlink_metadata(&link).is_ok_and(|found| !found.is_symlink());
        if is_mount_point || fs::read_link(&link).is_ok_and(|found| found == target) {
            continue;
        }
        remove(&link)?;
        symlink(&target, &link).map_err(|error| VolumeError::io("create", &link, &error))?;
        changed = true;
    }
    Ok(changed)
}

/// Removes outdated names, and directories that `..data` does not point to. Anything else is a mount point, whose removal
/// would take the mount from a container.
fn remove_leftovers(root: &Path, files: &Files) -> Result<(), VolumeError> {
    let mut keep = names(files);
    keep.insert(DATA.into());
    keep.extend(fs::read_link(root.join(DATA)).ok().map(PathBuf::into_os_string));
    let failed = |error: io::Error| VolumeError::io("list", root, &error);
    for entry in fs::read_dir(root).map_err(failed)? {
        let entry = entry.map_err(failed)?;
        let name = entry.file_name();
        let is_own = name.as_encoded_bytes().starts_with(b"..") || entry.path().is_symlink();
        if is_own && !keep.contains(&name) {
            remove(&entry.path())?;
        }
    }
    Ok(())
}

/// The first component of each path.
fn names(files: &Files) -> BTreeSet<OsString> {
    let first = |path: &String| {
        Path::new(path)
            .components()
            .next()
            .map(|name| name.as_os_str().to_owned())
    };
    files.keys().filter_map(first).collect()
}

fn remove(path: &Path) -> Result<(), VolumeError> {
    let removed = match fs::symlink_metadata(path) {
        Ok(meta) if meta.is_dir() => fs::remove_dir_all(path),
        Ok(_) => fs::remove_file(path),
        Err(error) => Err(error),
    };
    match removed {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(VolumeError::io("remove", path, &error)),
        _ => Ok(()),
    }
}
