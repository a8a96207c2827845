//! Benchmark: an image to many nodes with thin uplinks, and its next version over one link. Docker compresses the layers.
//! Both sides end with verified blobs on disk; unpacking them in the engines would add the same to both.

use std::{fs, io::Write, path::Path, process::Child};

use flate2::{Compression, write::GzEncoder};
use skep_tests::{ControlPlane, Host, Lan, Machine, registry::Registry};

use crate::{
    report::{Report, Row},
    rounds::timed,
};

const IMAGE_BYTES: usize = 50_000_000;
const FILE_BYTES: usize = 250_000;
const UPLINK: &str = "50mbit";
const NODES_MAX: usize = 50;

/// Real programs as content.
const PROGRAMS: [&str; 5] = ["dockerd", "containerd", "docker", "skopeo", "docker-registry"];

pub(crate) fn run(report: &mut Report, nodes: usize) {
    assert!(nodes <= NODES_MAX, "--nodes: at most {NODES_MAX}");
    eprintln!("images: starting {} machines", nodes + 1);
    let lan = Lan::new();
    let machines: Vec<_> = (0..=nodes as u8).map(|index| lan.empty_machine(index)).collect();
    let source = &machines[0];
    let targets = &machines[1..];
    let registry = source.inside(|| Registry::start_on([0, 0, 0, 0]));
    let (_, port) = registry.address().rsplit_once(':').expect("a port");
    let remote = |image: &str| format!("{}:{port}/{image}", source.address());
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(source, &[]);
    cluster.add_agent(source, &source.engine.host(), &[]);
    cluster.ok(&["image", "settings", "--copies=1"]);
    for (image, tar) in ["app:1", "app:2"].into_iter().zip(versions()) {
        let file = cluster.path("layer.tar");
        let local = format!("127.0.0.1:{port}/{image}");
        fs::write(&file, tar).expect("room for the layer");
        source
            .engine
            .docker_lines(&["import", &file.to_string_lossy(), &local]);
        source.engine.docker_lines(&["push", &local]);
        cluster.ok(&[
            "image",
            "push",
            "--from=registry",
            "--plain-http",
            "--name",
            image,
            &remote(image),
        ]);
    }
    for machine in targets {
        cluster.add_agent(machine, &machine.engine.host(), &[]);
    }
    machines.iter().for_each(|machine| machine.limit_uplink(UPLINK));

    eprintln!("images: transferring");
    let ours = timed(|| cluster.ok(&["image", "prefetch", "app:1"]));
    let peer = timed(|| pull(targets, &remote("app:1")));
    let row =
        format!("a 50 MB image to {nodes} nodes with uplinks of 50 Mbit/s, against one docker-registry");
    report.add(Row::new("images", row, [ours, peer], "s", 0.3));

    let ours = megabytes(&targets[0], || {
        cluster.ok(&["image", "prefetch", "app:2", "--node", &cluster.agents[1].name])
    });
    let peer = megabytes(&targets[0], || pull(&targets[..1], &remote("app:2")));
    let row = "its second version (5 % changed) over one link, against a full pull".to_owned();
    report.add(Row::new("images", row, [ours, peer], "MB", 0.15));
}

fn megabytes<T>(machine: &Machine, work: impl FnOnce() -> T) -> f64 {
    let before = machine.traffic();
    work();
    (machine.traffic() - before) as f64 / 1e6
}

/// On all machines at once.
fn pull(machines: &[Machine], image: &str) {
    let dir = tempfile::tempdir().expect("a directory");
    let start = |machine: &Machine| {
        let target = format!("dir:{}/{}", dir.path().display(), machine.address());
        let mut skopeo = machine.command(Path::new("skopeo"));
        skopeo.args([
            "copy",
            "--quiet",
            "--src-tls-verify=false",
            &format!("docker://{image}"),
            &target,
        ]);
        skopeo.env("NO_PROXY", "*").spawn().expect("skopeo is installed")
    };
    for mut child in machines.iter().map(start).collect::<Vec<Child>>() {
        assert!(child.wait().expect("its end").success());
    }
}

/// Two layers. In the second, every twentieth file has new content of another length.
fn versions() -> [Vec<u8>; 2] {
    let read = |program| {
        ["/usr/bin", "/usr/sbin"]
            .iter()
            .find_map(|directory| fs::read(Path::new(directory).join(program)).ok())
    };
    let content = PROGRAMS
        .map(|program| read(program).expect("./dev installs the program"))
        .concat();
    let mut layers = [(); 2].map(|()| tar::Builder::new(Vec::new()));
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    for (number, file) in content.as_chunks::<FILE_BYTES>().0.iter().enumerate() {
        let changed = (number % 20 == 0).then(|| Vec::from_iter(file[1000..].iter().map(|byte| !byte)));
        for (layer, file) in layers.iter_mut().zip([file, changed.as_deref().unwrap_or(file)]) {
            let mut header = tar::Header::new_gnu();
            header.set_size(file.len() as u64);
            layer
                .append_data(&mut header, format!("{number:04}"), file)
                .expect("tar in memory");
        }
        gzip.write_all(file).expect("gzip in memory");
        if gzip.get_ref().len() >= IMAGE_BYTES {
            return layers.map(|layer| layer.into_inner().expect("tar in memory"));
        }
    }
    panic!("the programs compress to less than {IMAGE_BYTES} bytes");
}
