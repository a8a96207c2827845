//! The program that containers start with.

use std::fs;

use nix::sched::{CloneFlags, unshare};
use skep_net_kernel::{Dataplane, Kernel, gate};

use crate::support::{Container, isolated, node, run};

#[test]
fn the_gate_starts_from_a_directory_without_programs() {
    let directory = std::env::temp_dir().join(format!("skep-gate-{}", std::process::id()));
    fs::create_dir_all(&directory).unwrap();
    // The mounts go with the test.
    unshare(CloneFlags::CLONE_NEWNS).unwrap();
    let path = directory.display();
    run(&format!(
        "mount --make-rprivate / && mount -t tmpfs -o noexec tmpfs {path}"
    ));
    isolated(async {
        let kernel = Kernel::new();
        kernel.prepare(&node(1, [127, 0, 0, 1])).await.unwrap();
        let mut container = Container::start_from(&directory, "echo started");
        kernel
            .attach(&container.interface("sk1", [10, 64, 1, 2]))
            .await
            .unwrap();
        assert_eq!(container.output(), "started\n");
    });
    gate::remove(&directory).unwrap();
    assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
    run(&format!("umount {path} && rmdir {path}"));
}
