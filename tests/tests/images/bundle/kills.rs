//! An installation that is killed after each of its writes in turn, and then finished, undone or replaced.

use std::{
    fs,
    io::{self, Read, Write},
    net::{Shutdown, TcpListener, TcpStream},
    path::Path,
    process::Stdio,
    thread,
};

use skep_tests::{ControlPlane, as_soon_as};

use super::{
    WITHIN, Workstation,
    applications::{CLAIM, deployment, map},
};

fn log_bytes(data_dir: &Path) -> u64 {
    let files = fs::read_dir(data_dir.join("server/log")).unwrap().flatten();
    files.filter_map(|file| Some(file.metadata().ok()?.len())).sum()
}

/// Runs a command through a relay that withholds the answer after the server's log has grown `writes` times, and then kills it.
/// False if the command has ended before.
fn is_killed(cluster: &ControlPlane, workstation: &Workstation, command: &str, writes: usize) -> bool {
    let relay = TcpListener::bind("127.0.0.1:0").unwrap();
    let data_dir = cluster.servers[0].data_dir();
    let config = fs::read_to_string(cluster.config()).unwrap();
    workstation.write(
        "relayed",
        config.replace(&cluster.addresses[0], &relay.local_addr().unwrap().to_string()),
    );
    let script = format!(
        "exec {command} --config relayed --key {}",
        cluster.path("bundle.pub").display()
    );
    let mut process = workstation
        .command(&script)
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    relay.set_nonblocking(true).unwrap();
    let (client, _) = as_soon_as("the command connects", WITHIN, || relay.accept().ok());
    let server = TcpStream::connect(&cluster.addresses[0]).unwrap();
    let mut seen = 0;
    let mut length = log_bytes(&data_dir);
    let mut buffer = vec![0; 1 << 16];
    thread::scope(|scope| {
        scope.spawn(|| {
            io::copy(&mut &client, &mut &server).ok();
            server.shutdown(Shutdown::Both).ok();
        });
        while let Ok(count @ 1..) = (&server).read(&mut buffer) {
            let before = std::mem::replace(&mut length, log_bytes(&data_dir));
            seen += usize::from(length != before);
            if seen == writes {
                process.kill().unwrap();
                break;
            }
            (&client).write_all(&buffer[..count]).ok();
        }
    });
    let status = process.wait().unwrap();
    assert!(seen == writes || status.success(), "{status}");
    seen == writes
}

#[test]
fn after_a_kill_at_any_write_the_release_can_be_finished_undone_or_replaced() {
    let cluster = ControlPlane::on_loopback(1);
    let workstation = Workstation::with_config(&cluster.config());
    for (name, maps) in [
        ("shop-1", map("a", "1") + &map("old", "1")),
        ("shop-2", map("a", "2") + &map("new", "2") + &map("newer", "2")),
        ("shop-3", map("a", "3")),
    ] {
        workstation.bundle(name, &[&maps, &deployment(0), CLAIM].concat(), "");
    }
    workstation.ok("skep bundle install shop-1.bundle");
    let claim = || cluster.object("pvc/data")["metadata"]["uid"].take();
    let first_claim = claim();
    for (remedy, maps) in [
        (
            "skep bundle install shop-2.bundle; skep app sync shop",
            "a=2 new=2 newer=2",
        ),
        (
            "skep app rollback shop $(skep app history shop | awk '/shop-1/ {last = $1} END {print last}')",
            "a=1 old=1",
        ),
        ("skep bundle install shop-3.bundle", "a=3"),
    ] {
        let mut writes = 1;
        while is_killed(
            &cluster,
            &workstation,
            "skep bundle install shop-2.bundle",
            writes,
        ) {
            workstation.ok(&format!("{remedy}; skep app status shop"));
            workstation.has_maps(maps);
            workstation.ok("skep bundle install shop-1.bundle");
            writes += 1;
        }
        assert!(writes > 7, "the release has only {writes} writes");
        workstation.ok("skep bundle install shop-1.bundle");
    }
    assert_eq!(claim(), first_claim);
}
