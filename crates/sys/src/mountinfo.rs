//! Reads the mount table of this process, as proc_pid_mountinfo(5) describes it.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::ffi::OsStringExt,
    path::{Path, PathBuf},
};

/// The file that [`read`] reads.
pub const PATH: &str = "/proc/self/mountinfo";

/// One line of the table.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mount {
    /// `MAJOR:MINOR` of its file system.
    pub device: String,
    /// The type of its file system, such as `ext4`.
    pub kind: String,
    /// The directory of the file system that is mounted: `/`, except for a bind mount or a subvolume.
    pub root: PathBuf,
    /// The mount point, without symlinks.
    pub point: PathBuf,
    /// True if mounts below it propagate to its peers.
    pub is_shared: bool,
}

/// All mounts, in the order of mounting.
///
/// # Errors
/// If `/proc` cannot be read.
pub fn read() -> io::Result<Vec<Mount>> {
    Ok(fs::read(PATH)?
        .split(|byte| *byte == b'\n')
        .filter_map(parse)
        .collect())
}

/// The mount that has a path without symlinks.
pub fn mount_of<'a>(mounts: &'a [Mount], path: &Path) -> Option<&'a Mount> {
    // Of several mounts at one point, the last is on top.
    let enclosing = mounts.iter().filter(|mount| path.starts_with(&mount.point));
    enclosing.max_by_key(|mount| mount.point.as_os_str().len())
}

/// Follows the symlinks of a path that need not exist. Blocks.
pub fn without_symlinks(path: &Path) -> PathBuf {
    let resolve = |ancestor: &Path| {
        Some(
            ancestor
                .canonicalize()
                .ok()?
                .join(path.strip_prefix(ancestor).ok()?),
        )
    };
    path.ancestors()
        .find_map(resolve)
        .unwrap_or_else(|| path.to_owned())
}

fn parse(line: &[u8]) -> Option<Mount> {
    let mut fields = line.split(|byte| *byte == b' ');
    Some(Mount {
        device: String::from_utf8_lossy(fields.nth(2)?).into_owned(),
        root: unescape(fields.next()?),
        point: unescape(fields.next()?),
        is_shared: fields
            .clone()
            .take_while(|field| *field != b"-")
            .any(|field| field.starts_with(b"shared:")),
        kind: String::from_utf8_lossy(
            fields
                .skip_while(|field| *field != b"-")
                .nth(1)
                .unwrap_or_default(),
        )
        .into_owned(),
    })
}

/// The kernel writes white space and backslashes as three octal digits, such as `\040`.
fn unescape(text: &[u8]) -> PathBuf {
    let mut parts = text.split(|byte| *byte == b'\\');
    let mut bytes = parts.next().unwrap_or_default().to_vec();
    for part in parts {
        let (digits, rest) = part.split_at(part.len().min(3));
        let code = std::str::from_utf8(digits).ok();
        bytes.extend(code.and_then(|code| u8::from_str_radix(code, 8).ok()));
        bytes.extend_from_slice(rest);
    }
    PathBuf::from(OsString::from_vec(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_point_is_unescaped() {
        let mount = parse(br"36 35 7:0 / /a\040b/c\134d rw shared:1 - ext4 /dev/loop0 rw");
        assert_eq!(
            mount,
            Some(Mount {
                device: "7:0".to_owned(),
                kind: "ext4".to_owned(),
                root: "/".into(),
                point: r"/a b/c\d".into(),
                is_shared: true
            })
        );
    }

    #[test]
    fn the_name_of_a_source_does_not_make_a_mount_shared() {
        assert!(
            !parse(b"36 35 0:9 / /a rw - nfs shared:/export rw")
                .unwrap()
                .is_shared
        );
    }
}
