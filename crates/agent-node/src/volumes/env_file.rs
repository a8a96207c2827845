//! Reads the variable of a `fileKeyRef`. Containers write the file, so it may be a symlink, a pipe or a device.

use std::{
    fs::File,
    io::{self, Read},
    os::fd::AsRawFd,
    path::Path,
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, openat2},
};
use skep_api::yaml;

use super::walk::there;

const BYTES_MAX: u64 = 1 << 20;

/// `None` without the file or the key. Errors quote nothing of the file, as they become events.
pub(super) fn variable(volume: &Path, path: &str, key: &str) -> Result<Option<String>, String> {
    let Some(bytes) = there(read(volume, path.trim_start_matches('/')))
        .map_err(|error| format!("cannot be read: {error}"))?
    else {
        return Ok(None);
    };
    let text = yaml::decode(&bytes).ok().filter(|text| !text.contains('\0'));
    let text = text.ok_or("is not text: write it in UTF-8")?;
    Ok(find(&text, key)?.map(str::to_owned))
}

fn read(volume: &Path, path: &str) -> io::Result<Vec<u8>> {
    let resolve =
        ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_MAGICLINKS | ResolveFlag::RESOLVE_NO_XDEV;
    // With O_PATH, a pipe does not block, and a device is not opened.
    let how = OpenHow::new()
        .flags(OFlag::O_PATH | OFlag::O_CLOEXEC)
        .resolve(resolve);
    let found = match openat2(File::open(volume)?, path, how) {
        Err(Errno::EXDEV) => return Err(io::Error::other("a symlink or a mount leads out of the volume")),
        found => File::from(found?),
    };
    let meta = found.metadata()?;
    if !meta.is_file() || meta.len() > BYTES_MAX {
        return Err(io::Error::other("it has to be a regular file of at most 1 MiB"));
    }
    let mut bytes = Vec::new();
    File::open(format!("/proc/self/fd/{}", found.as_raw_fd()))?
        .take(BYTES_MAX)
        .read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The first value of the key.
fn find<'a>(text: &'a str, key: &str) -> Result<Option<&'a str>, String> {
    let mut rest = text.trim_start();
    while !rest.is_empty() {
        let after = if rest.starts_with('#') {
            first_line(rest).1
        } else {
            let Some((name, value, after)) = assignment(rest) else {
                let line = text[..text.len() - rest.len()].matches('\n').count() + 1;
                return Err(format!("is malformed in line {line}: write NAME='value'"));
            };
            if name == key {
                return Ok(Some(value));
            }
            after
        };
        rest = after.trim_start();
    }
    Ok(None)
}

/// Name, value, and the following lines. A value in single quotes is literal, and may have several lines.
fn assignment(text: &str) -> Option<(&str, &str, &str)> {
    let (line, after) = first_line(text);
    let (name, value) = line.split_once('=').filter(|(name, _)| !name.is_empty())?;
    if !value.trim_start().starts_with('\'') {
        return Some((name.trim_end(), value.trim(), after));
    }
    let (_, quoted) = text[name.len()..].split_once('\'')?;
    let (value, after) = quoted.split_once('\'')?;
    let (comment, after) = first_line(after);
    matches!(comment.trim().chars().next(), None | Some('#')).then_some((name.trim_end(), value, after))
}

fn first_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

#[cfg(test)]
mod tests {
    use std::{fs, os::unix::fs::symlink};

    use super::*;

    #[test]
    fn values_are_literal_with_and_without_quotes() {
        let text = "# A=no\r\n\n A = a b \r\nB='$A\nC=inner' # note\nD=\nA=again";
        let values = ["A", "B", "C", "D"].map(|key| find(text, key).unwrap());
        assert_eq!(values, [Some("a b"), Some("$A\nC=inner"), None, Some("")]);
        for malformed in ["\nA", "\n=a", "\nA='open", "\nA='a'b"] {
            assert_eq!(
                find(malformed, "A").unwrap_err(),
                "is malformed in line 2: write NAME='value'"
            );
        }
    }

    #[test]
    fn only_small_regular_files_within_the_volume_are_read() {
        let directory = tempfile::tempdir().unwrap();
        let volume = directory.path().join("volume");
        let outside = directory.path().join("outside");
        fs::create_dir(&volume).unwrap();
        fs::write(&outside, "A=outside").unwrap();
        fs::write(volume.join("env"), "\u{feff}A=inside").unwrap();
        fs::write(volume.join("large"), "A=a\n".repeat(300_000)).unwrap();
        symlink("env", volume.join("link")).unwrap();
        symlink("../outside", volume.join("relative")).unwrap();
        symlink(outside, volume.join("absolute")).unwrap();
        nix::unistd::mkfifo(&volume.join("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
        assert_eq!(variable(&volume, "link", "A"), Ok(Some("inside".to_owned())));
        assert_eq!(variable(&volume, "missing", "A"), Ok(None));
        for path in ["relative", "absolute", "../outside", "pipe", "large", "."] {
            assert!(
                variable(&volume, path, "A")
                    .unwrap_err()
                    .starts_with("cannot be read"),
                "{path}"
            );
        }
    }
}
