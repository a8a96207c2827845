//! Reads the mount table of this process, as proc_pid_mountinfo(5) describes it.

use std::{ffi::OsString, fs, io, os::unix::ffi::OsStringExt, path::PathBuf};

/// The file that [`read`] reads.
pub const PATH: &str = "/proc/self/mountinfo";

/// One line of the table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mount {
    /// `MAJOR:MINOR` of its file system.
    pub device: String,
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

fn parse(line: &[u8]) -> Option<Mount> {
    let mut fields = line.split(|byte| *byte == b' ');
    Some(Mount {
        device: String::from_utf8_lossy(fields.nth(2)?).into_owned(),
        point: unescape(fields.nth(1)?),
        is_shared: fields
            .take_while(|field| *field != b"-")
            .any(|field| field.starts_with(b"shared:")),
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
