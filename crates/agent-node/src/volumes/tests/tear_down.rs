//! Removing a pod's directory.

use std::{fs, os::unix::fs::PermissionsExt, path::Path};

use serde_json::json;

use super::{Node, UID, text};
use crate::{
    spec::Facts,
    volumes::{VolumeError, mount_points, tmpfs},
};

#[test]
fn all_mounts_and_files_go_and_going_again_succeeds() {
    let mut node = Node::with(json!({ "secret": { "secretName": "access" } }));
    node.secret("access", json!({ "token": "czNjcmV0" }));
    node.path();
    let pods = node.data.path().join("pods");
    assert_eq!(tmpfs::mounts_below(&pods).expect("a table").len(), 1);
    node.volumes.tear_down(UID).expect("it goes");
    node.volumes.tear_down(UID).expect("it is gone");
    assert!(tmpfs::mounts_below(&pods).expect("a table").is_empty());
    assert_eq!(fs::read_dir(&pods).expect("a directory").count(), 0);
}

#[test]
fn a_mount_within_an_empty_dir_is_unmounted_not_emptied() {
    let node = Node::with(json!({ "emptyDir": {} }));
    let inner = node.path().join("inner");
    let other = tempfile::tempdir().expect("a directory");
    fs::write(other.path().join("note"), "kept").expect("a file");
    fs::create_dir(&inner).expect("a directory");
    let flags = nix::mount::MsFlags::MS_BIND;
    nix::mount::mount(Some(other.path()), &inner, None::<&str>, flags, None::<&str>)
        .expect("a container's mount");
    node.volumes.tear_down(UID).expect("it goes");
    assert_eq!(text(&other.path().join("note")), "kept");
}

#[test]
fn stacked_mounts_and_mounted_files_are_unmounted_in_small_and_large_directories() {
    let bind = |from: &Path, to: &Path| {
        let flags = nix::mount::MsFlags::MS_BIND;
        nix::mount::mount(Some(from), to, None::<&str>, flags, None::<&str>).expect("a mount");
        let flags = nix::mount::MsFlags::MS_PRIVATE;
        nix::mount::mount(None::<&str>, to, None::<&str>, flags, None::<&str>).expect("it is private");
    };
    for (files, found) in [(1, Some(2)), (mount_points::ENTRIES_MAX, None)] {
        let node = Node::with(json!({ "emptyDir": {} }));
        let volume = node.path();
        let other = tempfile::tempdir().expect("a directory");
        let note = other.path().join("note");
        fs::write(&note, "kept").expect("a file");
        for number in 0..files {
            fs::write(volume.join(number.to_string()), "").expect("a file");
        }
        let inner = volume.join("deep/inner");
        fs::create_dir_all(&inner).expect("a directory");
        assert_eq!(tmpfs::has_mounts(&volume), Ok(false));
        bind(&note, &volume.join("0"));
        bind(other.path(), &inner);
        bind(other.path(), &inner);
        assert_eq!(mount_points::outermost(&volume).as_ref().map(Vec::len), found);
        assert_eq!(tmpfs::has_mounts(&volume), Ok(true));
        node.volumes.tear_down(UID).expect("it goes");
        assert!(!volume.exists());
        assert_eq!(text(&note), "kept");
    }
}

#[test]
fn only_root_may_enter_the_directory_of_pods_also_in_a_data_directory_that_is_open() {
    let node = Node::with(json!({ "emptyDir": {} }));
    let pods = node.data.path().join("pods");
    for mode in [0o755, 0o777] {
        fs::create_dir_all(&pods).expect("a directory");
        fs::set_permissions(&pods, fs::Permissions::from_mode(mode)).expect("it is ours");
        node.path();
        assert_eq!(super::mode(&pods), 0o700);
    }
}

#[test]
fn a_symlink_is_removed_not_followed() {
    let node = Node::with(json!({ "emptyDir": {} }));
    let other = tempfile::tempdir().expect("a directory");
    fs::write(other.path().join("note"), "kept").expect("a file");
    std::os::unix::fs::symlink(other.path(), node.path().join("link")).expect("a link");
    node.volumes.tear_down(UID).expect("it goes");
    assert_eq!(text(&other.path().join("note")), "kept");
}

#[test]
fn pods_that_have_something_here_are_known() {
    let node = Node::with(json!({ "emptyDir": {} }));
    assert_eq!(node.volumes.known(), Ok(Vec::new()), "nothing is there yet");
    node.path();
    assert_eq!(node.volumes.known(), Ok(vec![UID.to_owned()]));
    node.volumes.tear_down(UID).expect("it goes");
    assert_eq!(node.volumes.known(), Ok(Vec::new()));
}

#[test]
fn a_uid_that_is_a_path_touches_nothing() {
    let mut node = Node::with(json!({ "emptyDir": {} }));
    node.path();
    for uid in ["", ".", "..", "../x", "/etc", "a/b", "a/"] {
        assert_eq!(
            node.volumes.tear_down(uid),
            Err(VolumeError::Name(uid.to_owned()))
        );
        node.pod.metadata.uid = uid.to_owned();
        assert!(
            node.volumes
                .set_up(&node.pod, &node.sources, &Facts::default())
                .is_err(),
            "{uid}"
        );
    }
    assert_eq!(node.volumes.known(), Ok(vec![UID.to_owned()]));
}
