//! Reads the mount table.

use std::{
    ffi::OsString,
    fs, io,
    os::unix::ffi::OsStringExt,
    path::{Path, PathBuf},
};

/// Mount points below a directory whose path has no symlinks, in the order of mounting.
pub(super) fn below(directory: &Path) -> io::Result<Vec<PathBuf>> {
    let table = fs::read("/proc/self/mountinfo")?;
    let lines = table.split(|byte| *byte == b'\n');
    let points = lines
        .filter_map(|line| line.split(|byte| *byte == b' ').nth(4))
        .map(unescaped);
    Ok(points
        .filter(|point| point != directory && point.starts_with(directory))
        .collect())
}

/// The table escapes blanks as `\040` and the like.
fn unescaped(text: &[u8]) -> PathBuf {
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
    fn blanks_in_paths_are_read_back() {
        assert_eq!(unescaped(br"/a\040b/c\134d"), Path::new(r"/a b/c\d"));
        assert_eq!(unescaped(b"/plain"), Path::new("/plain"));
    }
}
