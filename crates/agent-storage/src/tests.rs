//! Directories, loop files and archives on the real file system.

use std::{
    fs,
    os::unix::fs::{FileExt, MetadataExt, PermissionsExt, chown, symlink},
    path::Path,
};

use skep_api::{CsiVolumeSource, Pod, VolumeLimit};
use tempfile::tempdir;

use super::{
    StorageError,
    archive::{Compression, Selection, pack, unpack},
    directory::Directory,
    fs_group,
    loop_file::Layout,
};

const MIB: u64 = 1 << 20;

fn directory(data_dir: &Path, limit: &str) -> Directory {
    let source = CsiVolumeSource {
        volume_handle: "pvc-1".to_owned(),
        volume_attributes: [("limit".to_owned(), limit.to_owned())].into(),
        ..CsiVolumeSource::default()
    };
    Directory {
        data_dir: data_dir.to_owned(),
        source,
        mount_options: Vec::new(),
    }
}

pub(super) async fn packed(data: &Path, selection: Selection<'_>) -> Vec<u8> {
    let (out, mut chunks) = tokio::sync::mpsc::channel::<Vec<u8>>(1 << 20);
    pack(data, selection, &out).await.unwrap();
    std::iter::from_fn(|| chunks.try_recv().ok()).flatten().collect()
}

async fn unpacked(data: &Path, archive: &[u8]) -> super::Result<()> {
    unpack(data, futures::stream::iter([Ok(archive.to_vec())])).await
}

#[test]
fn a_volume_exists_only_once_its_draft_is_committed() {
    let dir = tempdir().unwrap();
    let directory = directory(dir.path(), "none");
    let interrupted = directory.draft(MIB, Layout::Usual).unwrap();
    fs::write(interrupted.data.path.join("half"), "").unwrap();
    std::mem::forget(interrupted);
    assert!(matches!(directory.open(), Err(StorageError::Missing(_))));

    directory.draft(MIB, Layout::Usual).unwrap().commit().unwrap();
    assert_eq!(fs::read_dir(&directory.open().unwrap().path).unwrap().count(), 0);
    assert_eq!(directory.resize(MIB).unwrap(), VolumeLimit::None);
    directory.erase().unwrap();
    assert_eq!(fs::read_dir(dir.path().join("volumes")).unwrap().count(), 0);
}

#[test]
fn a_loop_file_beyond_the_disk_is_refused_at_once() {
    let dir = tempdir().unwrap();
    let error = directory(dir.path(), "loop")
        .draft(1 << 55, Layout::Usual)
        .unwrap_err()
        .to_string();
    assert!(error.starts_with("there is no room"), "{error}");
}

#[test]
fn the_group_is_changed_within_the_volume_alone() {
    let dir = tempdir().unwrap();
    let data = dir.path().join("data");
    let outside = dir.path().join("outside");
    fs::create_dir_all(data.join("deep")).unwrap();
    fs::write(data.join("deep/file"), "").unwrap();
    fs::write(&outside, "").unwrap();
    symlink(&outside, data.join("link")).unwrap();
    symlink(dir.path(), data.join("up")).unwrap();
    let context = serde_json::json!({ "fsGroup": 77, "fsGroupChangePolicy": "OnRootMismatch" });
    let pod: Pod =
        serde_json::from_value(serde_json::json!({ "spec": { "securityContext": context } })).unwrap();
    let group = |path: &Path| {
        fs::metadata(path)
            .map(|meta| (meta.gid(), meta.mode() & 0o2070))
            .unwrap()
    };

    fs_group::apply(&data, &pod).unwrap();
    assert_eq!(
        [group(&data), group(&data.join("deep/file"))],
        [(77, 0o2070), (77, 0o060)]
    );
    assert_eq!(group(&outside).0, 0);

    chown(data.join("deep/file"), None, Some(5)).unwrap();
    fs_group::apply(&data, &pod).unwrap();
    assert_eq!(group(&data.join("deep/file")).0, 5, "the top matches");
}

#[tokio::test]
async fn an_archive_keeps_owners_links_and_holes() {
    let from = tempdir().unwrap();
    let to = tempdir().unwrap();
    let file = from.path().join("-odd\nname");
    fs::File::create(&file)
        .unwrap()
        .write_all_at(b"end", 64 * MIB)
        .unwrap();
    chown(&file, Some(70), Some(71)).unwrap();
    fs::hard_link(&file, from.path().join("twin")).unwrap();
    symlink("/nowhere", from.path().join("link")).unwrap();
    fs::set_permissions(from.path(), fs::Permissions::from_mode(0o2751)).unwrap();
    let archive = packed(from.path(), Selection::All(Compression::Gzip)).await;

    unpacked(to.path(), &archive).await.unwrap();
    let twin = fs::metadata(to.path().join("twin")).unwrap();
    assert_eq!(
        (twin.uid(), twin.gid(), twin.nlink(), twin.len()),
        (70, 71, 2, 64 * MIB + 3)
    );
    assert!(twin.blocks() < 1024);
    assert_eq!(
        fs::read_link(to.path().join("link")).unwrap(),
        Path::new("/nowhere")
    );
    assert_eq!(fs::metadata(to.path()).unwrap().mode() & 0o7777, 0o2751);
    assert!(
        unpacked(tempdir().unwrap().path(), &archive[..archive.len() - 4])
            .await
            .is_err()
    );
}

#[tokio::test]
async fn an_archive_writes_nothing_through_its_own_symlink() {
    let data = tempdir().unwrap();
    let outside = tempdir().unwrap();
    let mut archive = tar::Builder::new(flate2::write::GzEncoder::new(
        Vec::new(),
        flate2::Compression::fast(),
    ));
    let mut header = tar::Header::new_gnu();
    header.set_size(0);
    let mut link = header.clone();
    link.set_entry_type(tar::EntryType::Symlink);
    archive.append_link(&mut link, "out", outside.path()).unwrap();
    archive
        .append_data(&mut header, "out/file", std::io::empty())
        .unwrap();
    assert!(
        unpacked(data.path(), &archive.into_inner().unwrap().finish().unwrap())
            .await
            .is_err()
    );
    assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
}
