//! Copies between local directories, and malformed archives.

use std::{
    fs,
    os::unix::fs::{PermissionsExt, symlink},
};

use tar::{
    EntryType::{self, Directory, Link, Regular, Symlink},
    Header,
};
use tempfile::tempdir;

use super::*;

async fn packed(path: &Path) -> Vec<u8> {
    let mut messages = pack(Root::LOCAL, path.to_owned());
    let mut archive = Vec::new();
    while let Some(message) = messages.recv().await {
        if let Packed::Data(data) = message.unwrap() {
            archive.extend(data);
        }
    }
    archive
}

async fn unpacked(archive: &[u8], path: &Path, name: &str) -> io::Result<()> {
    let destination = Destination {
        root: Root::LOCAL,
        path: path.to_owned(),
        name: name.to_owned(),
        preserve: true,
    };
    unpack(destination, futures::stream::iter([archive.to_vec()])).await
}

/// An archive of the directory `top` and these empty entries, whose links lead to `..`.
fn archive_of(entries: &[(&str, EntryType)]) -> Vec<u8> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, kind) in [("top", Directory)].iter().chain(entries) {
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(*kind);
        header.set_link_name("..").unwrap();
        header.set_size(0);
        header.set_mode(0o755);
        header.set_cksum();
        archive.append(&header, io::empty()).unwrap();
    }
    archive.into_inner().unwrap()
}

#[tokio::test]
async fn a_directory_is_renamed_nested_or_merged_with_links_and_modes_but_without_setuid() {
    let from = tempdir().unwrap();
    let to = tempdir().unwrap();
    let long = format!("sub/{}", "n".repeat(200));
    fs::create_dir(from.path().join("sub")).unwrap();
    fs::write(from.path().join(&long), "text").unwrap();
    fs::set_permissions(from.path().join(&long), fs::Permissions::from_mode(0o4750)).unwrap();
    symlink(&long, from.path().join("link")).unwrap();
    let archive = packed(from.path()).await;
    for (path, name, copy) in [("new", "source", "new"), ("", "source", "source"), ("", "", "")] {
        unpacked(&archive, &to.path().join(path), name).await.unwrap();
        let link = to.path().join(copy).join("link");
        assert!(link.is_symlink());
        assert_eq!(fs::read_to_string(&link).unwrap(), "text");
        assert_eq!(link.metadata().unwrap().permissions().mode() & 0o7777, 0o750);
    }
}

#[tokio::test]
async fn no_entry_is_written_outside_the_destination() {
    let cases: [&[(&str, EntryType)]; 6] = [
        &[("top/../stray", Regular)],
        &[("stray", Regular)],
        &[("top/..", Directory), ("top/../stray", Regular)],
        &[("top/up", Symlink), ("top/up/stray", Regular)],
        &[
            ("top/up", Symlink),
            ("top/up", Directory),
            ("top/up/stray", Regular),
        ],
        &[("top/hard", Link)],
    ];
    for entries in cases {
        let to = tempdir().unwrap();
        assert!(
            unpacked(&archive_of(entries), to.path(), "copy").await.is_err(),
            "{entries:?}"
        );
        assert_eq!(fs::read_dir(to.path()).unwrap().count(), 1, "{entries:?}");
    }
}

#[tokio::test]
async fn a_truncated_stream_is_an_error_and_leaves_the_old_file() {
    let directory = tempdir().unwrap();
    let file = directory.path().join("file");
    fs::write(&file, [1; 2048]).unwrap();
    let archive = packed(&file).await;
    fs::write(&file, "old").unwrap();
    assert!(unpacked(&archive[..1024], &file, "").await.is_err());
    assert_eq!(fs::read_to_string(&file).unwrap(), "old");
    assert_eq!(fs::read_dir(directory.path()).unwrap().count(), 1);
    assert!(unpacked(&archive[..512 + 2048], &file, "").await.is_err());
}
