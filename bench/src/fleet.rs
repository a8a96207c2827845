//! Benchmark: the office of a fleet. What one real site sends, and the cost of many sites that send the same.

use std::{
    fs,
    io::{self, BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    path::Path,
    process::{Command, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde_json::{Value, json};
use skep_tests::{Background, Cluster, SLEEPER, eventually, free_port, skep_binary};

use crate::{
    process::peak_mib,
    report::{Report, Row},
    rounds::{median, timed, wait},
};

const WITHIN: Duration = Duration::from_secs(600);
const INTERVAL: Duration = Duration::from_secs(20);
const DEPLOYMENTS: usize = 10;
const REPLICAS: usize = 3;

/// The path of a request that a site has posted, and the bytes of its body.
type Posted = (String, usize);

/// A directory with the channel `shop`.
struct Office<'a> {
    directory: &'a Path,
    port: u16,
}

pub(crate) fn run(report: &mut Report, rounds: usize, sites: usize) {
    let directory = tempfile::tempdir().expect("a directory");
    let office = Office {
        directory: directory.path(),
        port: free_port(),
    };
    let token = office.skep("fleet enroll shop real").trim().to_owned();
    let serve = format!("fleet serve shop --plain-http --listen 127.0.0.1:{}", office.port);
    let server = Background(office.command(&serve).spawn().expect("skep starts"));
    eventually("the channel is served", WITHIN, || {
        TcpStream::connect(("127.0.0.1", office.port)).ok()
    });
    let mut add = |row: String, figures, unit| report.add(Row::new("fleet", row, figures, unit, 1.0));

    let [unchanged, changed] = real_site(&office, &token);
    let pods = DEPLOYMENTS * REPLICAS;
    add(
        format!("a report of an unchanged site with {pods} pods"),
        [unchanged, 1.0],
        "KiB",
    );
    add(
        "the largest report with its copy during a release".to_owned(),
        [changed, 50.0],
        "KiB",
    );

    office.multiply(sites, &token);
    add(
        format!("peak memory of the channel with {sites} copies"),
        [peak_mib(server.0.id()), 300.0],
        "MiB",
    );
    let list = format!("fleet open shop site-1 -- {} get pods", skep_binary().display());
    let open = || assert_eq!(office.skep(&list).lines().count(), pods + 1);
    let mut seconds = Vec::from_iter((0..rounds).map(|_| timed(open)));
    add(
        "opening a copy and listing its pods".to_owned(),
        [median(&mut seconds), 1.0],
        "s",
    );

    office.bundle(3);
    let rehearse = || {
        let answer = office.skep("fleet publish shop shop-3.bundle --dry-run");
        assert!(answer.contains(&format!("{sites} fit")), "{answer}");
    };
    add(
        format!("a rehearsal on {sites} copies"),
        [timed(rehearse), 60.0],
        "s",
    );
}

/// The KiB that a site posts in one round: while nothing changes, and at most while each of its pods is replaced.
fn real_site(office: &Office<'_>, token: &str) -> [f64; 2] {
    let site = Cluster::start();
    let (port, posted) = relay(office.port);
    let release = |number| {
        office.bundle(number);
        office.skep(&format!(
            "fleet publish shop shop-{number}.bundle --min-healthy 0s"
        ));
    };
    let settle = || {
        eventually("the release is healthy", WITHIN, || {
            let status = office.command("fleet status --channel shop").output();
            status.expect("skep starts").status.success().then_some(())
        });
        wait(3 * INTERVAL);
    };
    release(1);
    site.ok(&[
        "create",
        "secret",
        "generic",
        "channel",
        &format!("--from-literal=password={token}"),
    ]);
    let add = format!(
        "app add shop --channel http://127.0.0.1:{port}/shop --site real --secret channel --key {} --cluster-admin --share state --interval {}s",
        office.directory.join("bundle.pub").display(),
        INTERVAL.as_secs()
    );
    site.ok(&skep_tests::words(&add));
    settle();
    posted.try_iter().count();
    wait(5 * INTERVAL);
    let mut quiet = rounds_of(posted.try_iter());
    release(2);
    settle();
    let largest = rounds_of(posted.try_iter()).into_iter().fold(0.0, f64::max);
    [median(&mut quiet), largest]
}

/// The KiB of each report, with the uploads that follow it.
fn rounds_of(posted: impl Iterator<Item = Posted>) -> Vec<f64> {
    let mut rounds = Vec::new();
    for (path, bytes) in posted {
        if path.ends_with("/report") {
            rounds.push(0.0);
        }
        if let Some(round) = rounds.last_mut() {
            *round += bytes as f64 / 1024.0;
        }
    }
    rounds
}

/// Listens on a port of its own, and passes each request on. A channel takes one request on a connection.
fn relay(target: u16) -> (u16, mpsc::Receiver<Posted>) {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
    let port = listener.local_addr().expect("it is bound").port();
    let (sender, receiver) = mpsc::channel();
    let pass = move |mut client: TcpStream, sender: mpsc::Sender<Posted>| -> io::Result<u64> {
        let mut request = BufReader::new(client.try_clone()?);
        let mut head = String::new();
        while request.read_line(&mut head)? > 2 {}
        let length = head
            .lines()
            .find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
        let mut channel = TcpStream::connect(("127.0.0.1", target))?;
        channel.write_all(head.as_bytes())?;
        let bytes = io::copy(&mut request.take(length.unwrap_or(0)), &mut channel)?;
        let path = head.split(' ').nth(1).unwrap_or_default();
        sender.send((path.to_owned(), bytes as usize)).ok();
        io::copy(&mut channel, &mut client)
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let sender = sender.clone();
            thread::spawn(move || pass(client, sender));
        }
    });
    (port, receiver)
}

impl Office<'_> {
    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(skep_binary());
        command.args(line.split(' ')).current_dir(self.directory);
        command
            .env("SKEP_CONFIG", self.directory.join("config"))
            .stdin(Stdio::null());
        command
    }

    fn skep(&self, line: &str) -> String {
        let output = self.command(line).output().expect("skep starts");
        let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
        assert!(output.status.success(), "{line}: {stdout}{stderr}");
        stdout.into_owned()
    }

    fn bundle(&self, number: usize) {
        let deployments = (0..DEPLOYMENTS).map(|index| {
            let name = format!("service-{index}");
            let env = json!([{"name": "RELEASE", "value": number.to_string()}]);
            let pod = json!({"terminationGracePeriodSeconds": 1, "containers": [{"name": "main", "image": SLEEPER, "env": env}]});
            let template = json!({"metadata": {"labels": {"app": name}}, "spec": pod});
            let spec = json!({"replicas": REPLICAS, "selector": {"matchLabels": {"app": name}}, "template": template});
            format!("---\n{}\n", json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}))
        });
        fs::write(self.directory.join("shop.yaml"), String::from_iter(deployments)).expect("room for it");
        self.skep(&format!(
            "bundle create --no-programs --exclude-image {SLEEPER} -f shop.yaml -o shop-{number}.bundle"
        ));
    }

    /// Replaces the real site by `count` others with its token, each of which posts that one's report and whole copy.
    fn multiply(&self, count: usize, token: &str) {
        let read =
            |name: &str| fs::read(self.directory.join("shop").join(name)).expect("the site has reported");
        let record: Value = serde_json::from_slice(&read("sites/real.json")).expect("JSON");
        let mut copy = String::new();
        GzDecoder::new(&read("copies/real.gz")[..])
            .read_to_string(&mut copy)
            .expect("gzip");
        self.skep("fleet enroll shop real --remove");
        let enrolled = json!({"tokenDigest": record["tokenDigest"], "overdueSeconds": 86_400}).to_string();
        for name in (0..count).map(|index| format!("site-{index}")) {
            fs::write(self.directory.join(format!("shop/sites/{name}.json")), &enrolled)
                .expect("room for it");
            let mut report = record["report"].clone();
            report["site"] = name.as_str().into();
            report["key"] = "".into();
            let login = BASE64_STANDARD.encode(format!("{name}:{token}"));
            self.post("report", &login, report.to_string().as_bytes());
            let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
            let renamed = copy.replacen(r#""site":"real""#, &format!(r#""site":"{name}""#), 1);
            packed.write_all(renamed.as_bytes()).expect("it is in memory");
            self.post("copy", &login, &packed.finish().expect("it is in memory"));
        }
    }

    fn post(&self, route: &str, login: &str, body: &[u8]) {
        let mut channel = TcpStream::connect(("127.0.0.1", self.port)).expect("the channel is served");
        let head = format!(
            "POST /shop/{route} HTTP/1.1\r\nhost: office\r\nauthorization: Basic {login}\r\ncontent-length: {}\r\n\r\n",
            body.len()
        );
        channel
            .write_all(&[head.as_bytes(), body].concat())
            .expect("it reads");
        let answer = io::read_to_string(channel).expect("it answers");
        assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    }
}
