//! A download over a thin link, and the restart on the next morning.

use std::{fs, path::Path};

use rand::distr::{Alphanumeric, SampleString};
use skep_tests::{ControlPlane, Lan, as_soon_as, eventually};

use super::{
    SOON,
    release::{bundle, running},
};

/// Random letters, which compress to three quarters.
const PADDING_BYTES: usize = 4 << 20;
const PACKED_BYTES: u64 = 3 << 20;

/// Of the program, wherever in the agent's directory it is collected.
fn received_bytes(directory: &Path) -> u64 {
    let size = |entry: fs::DirEntry| match entry.metadata() {
        Ok(file) if file.is_file() => file.len(),
        _ => received_bytes(&entry.path()),
    };
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(size)
        .max()
        .unwrap_or(0)
}

#[test]
fn a_paused_upgrade_downloads_across_a_cut_and_restarts_when_it_is_resumed() {
    let lan = Lan::new();
    let [office, harbour] = [0, 1].map(|index| lan.empty_machine(index));
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&office, &[]);
    cluster.add_agent(&office, &office.engine.host(), &["--zone", "office"]);
    let padding = Alphanumeric.sample_string(&mut rand::rng(), PADDING_BYTES);
    let next = bundle(&cluster.config(), "next", &format!("# {padding}"));
    cluster.ok(&["upgrade", &next, "--paused", "--min-ready=0s"]);

    office.limit_uplink("2mbit");
    let far = cluster.add_agent(&harbour, &harbour.engine.host(), &["--zone", "harbour"]);
    let directory = cluster.agents[far].data_dir();
    as_soon_as("most of the program has arrived", SOON, || {
        (received_bytes(&directory) > PACKED_BYTES * 2 / 3).then_some(())
    });
    harbour.cut();
    cluster.agents[far].kill();
    let before = harbour.traffic();
    cluster.start_agent(far, &harbour);
    harbour.reconnect();
    eventually("all machines have the program", SOON, || {
        (cluster.ok(&["upgrade", "status"]).matches("Staged").count() == 3).then_some(())
    });
    let rest = harbour.traffic() - before;
    assert!(rest < PACKED_BYTES * 3 / 4, "{rest} bytes");
    assert_eq!(running(&directory), None);

    cluster.ok(&["upgrade", "resume"]);
    cluster.watch("upgrade/skep", "the upgrade is complete", SOON, |upgrade| {
        (upgrade["status"]["phase"] == "Complete").then_some(())
    });
    assert_eq!(running(&directory).as_deref(), Some("next"));
}
