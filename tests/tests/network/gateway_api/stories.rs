//! Runs `stories.txt`, whose head explains its lines: on skep, and for a second opinion on Traefik.

use std::{
    fs,
    io::Write,
    net::UdpSocket,
    path::Path,
    process::Stdio,
    sync::Mutex,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use skep_api::yaml;
use skep_tests::{Background, Commands, ControlPlane, Host, Lan, Outcome, eventually, log_file, words};

use super::backends::{Backends, inside};
use skep_tests::kubernetes::in_repository;

const POOL: &str = "{apiVersion: skep.io/v1, kind: AddressPool, metadata: {name: lan}, spec: {addresses: [192.168.99.100-192.168.99.200]}}";

const TRAEFIK: &str = "{apiVersion: gateway.networking.k8s.io/v1, kind: GatewayClass, metadata: {name: traefik}, spec: {controllerName: traefik.io/gateway-controller}}";

#[test]
fn gateways_pass_the_stories() {
    let lan = Lan::new();
    let stories = Mutex::new(stories());
    let machine = lan.empty_machine(0);
    let backends = Backends::start(&lan);
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&machine, &[]);
    cluster.add_agent(&machine, &machine.engine.host(), &[]);
    cluster.apply(POOL);
    let fixture = Fixture {
        lan: &lan,
        backends: &backends,
        commands: cluster.commands(),
        class: "skep",
        limit: Duration::from_secs(60),
    };
    let next = || stories.lock().unwrap().next();
    // A story ends at its first failure.
    let play = || Vec::from_iter(std::iter::from_fn(next).filter_map(|story| fixture.play(story).next()));
    let failures = thread::scope(|scope| {
        [(); 3]
            .map(|()| scope.spawn(play))
            .map(|thread| thread.join().unwrap())
            .concat()
    });
    let failures = Vec::from_iter(failures.iter().map(|(line, seen)| format!("{line}\n{seen}\n")));
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(
        !cluster.logs().contains("a program of node"),
        "the proxy's own sockets are no conflict"
    );
}

/// Traefik reads the same objects from skep's API. It has one address, so it gets the stories one by one, and none with two Gateways.
#[test]
#[ignore = "needs Traefik: ./dev soak"]
fn traefik_passes_the_stories() {
    let lan = Lan::new();
    let backends = Backends::start(&lan);
    let mut cluster = ControlPlane::in_lan(&lan);
    cluster.add_server(&lan, &[]);
    cluster.apply(TRAEFIK);
    let mut traefik = lan.command(&in_repository("target/traefik/bin/traefik"));
    traefik.args(words("--providers.kubernetesgateway --providers.providersThrottleDuration=10ms --global.checkNewVersion=false"));
    traefik.args([80, 443, 8080].map(|port| format!("--entryPoints.p{port}.address=:{port}")));
    traefik
        .env("KUBECONFIG", cluster.config())
        .stdout(log_file(cluster.path("traefik.log")));
    let _traefik = Background(traefik.spawn().unwrap());
    let fixture = Fixture {
        lan: &lan,
        backends: &backends,
        commands: cluster.commands(),
        class: "traefik",
        limit: Duration::from_secs(5),
    };
    cluster.watch(
        "gatewayclass/traefik",
        "Traefik has accepted its class",
        Duration::from_secs(60),
        |class| (class["status"]["conditions"][0]["status"] == "True").then_some(()),
    );
    let mut differences = Vec::new();
    for story in stories()
        .filter(|(_, text)| text.matches("\n+ Gateway ").count() == 1 && !text.contains("# skep only"))
    {
        differences.extend(fixture.play(story).map(|(line, seen)| {
            println!("{line}\n{seen}");
            line
        }));
        cluster.ok(&words(
            "delete gateways,httproutes,grpcroutes,tlsroutes,backendtlspolicies --all -A",
        ));
    }
    let known = include_str!("traefik.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    assert_eq!(differences, Vec::from_iter(known));
}

fn stories() -> impl Iterator<Item = (usize, &'static str)> {
    include_str!("stories.txt").split("\n== ").enumerate().skip(1)
}

struct Fixture<'a> {
    lan: &'a Lan,
    backends: &'a Backends,
    commands: Commands,
    class: &'static str,
    /// The timeout of each line.
    limit: Duration,
}

impl Fixture<'_> {
    /// The lines that have not come true, each with what was seen last.
    fn play(&self, (number, text): (usize, &str)) -> impl Iterator<Item = (String, String)> {
        let namespace = format!("story-{number}");
        let mut pending = Vec::new();
        for name in [namespace.clone()]
            .into_iter()
            .chain(text.contains("$NS-2").then(|| format!("{namespace}-2")))
        {
            pending.push(json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name, "labels": { "story": name } } }));
            pending.extend(self.backends.objects(text, &name));
        }
        let lines = Vec::from_iter(text.replace("\n  ", " ").lines().skip(1).map(str::to_owned));
        let title = text.lines().next().unwrap().to_owned();
        lines.into_iter().filter_map(move |written| {
            let line = written
                .replace("$NS", &namespace)
                .replace("$DIR/", self.backends.file("").to_str().unwrap());
            let (sign, rest) = line.split_once(' ').filter(|(sign, _)| *sign != "#")?;
            if sign == "+" {
                pending.push(self.object(&namespace, rest));
                return None;
            }
            self.apply(&std::mem::take(&mut pending));
            let seen = self.check(&namespace, sign, rest).err()?;
            Some((format!("{title}: {written}"), seen))
        })
    }

    fn check(&self, namespace: &str, sign: &str, line: &str) -> Result<(), String> {
        let (question, expected) = line.split_once(" => ").unwrap_or((line, ""));
        let has_parts = |seen: &str| {
            expected.split(" | ").all(|part| {
                part.strip_prefix('!')
                    .map_or_else(|| seen.contains(part), |part| !seen.contains(part))
            })
        };
        match sign {
            "-" => self.until(
                || self.skep(namespace, &words(&format!("delete {line}"))),
                |seen| seen.contains("deleted"),
            ),
            "?" | "$" if self.class != "skep" => Ok(()),
            "?" => self.until(|| self.status(namespace, question), |seen| seen == expected),
            "$" => self.until(|| self.skep(namespace, &words(question)), has_parts),
            ">" => self.until(|| self.curl(namespace, question), has_parts),
            "%" => self.until(
                || self.curl(namespace, question),
                |seen| has_shares(seen, expected),
            ),
            "log" => self.until(
                || fs::read_to_string(self.backends.file("access.log")).unwrap(),
                |seen| seen.contains(line),
            ),
            "udp" => self.until(|| self.datagram(namespace, question), |seen| seen == expected),
            _ => panic!("no line begins with {sign}"),
        }
    }

    fn until(&self, probe: impl Fn() -> String, is_right: impl Fn(&str) -> bool) -> Result<(), String> {
        let start = Instant::now();
        eventually("the line is decided", Duration::MAX, || {
            let seen = probe();
            let outcome = is_right(&seen).then_some(()).ok_or(seen);
            (outcome.is_ok() || start.elapsed() > self.limit).then_some(outcome)
        })
    }

    /// `Kind [NAMESPACE/]NAME {SPEC}`; for kinds outside the Gateway API, the fields of the object.
    fn object(&self, namespace: &str, line: &str) -> Value {
        let [kind, name, fields] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else {
            panic!("{line}")
        };
        let (namespace, name) = name.split_once('/').unwrap_or((namespace, name));
        let mut object = yaml::documents(fields)
            .unwrap_or_else(|error| panic!("{line}: {error}"))
            .remove(0);
        if kind == "Gateway" {
            object
                .as_object_mut()
                .unwrap()
                .entry("gatewayClassName")
                .or_insert(self.class.into());
        }
        if object.get("apiVersion").is_none() {
            object = json!({ "apiVersion": "gateway.networking.k8s.io/v1", "spec": object });
        }
        (object["kind"], object["metadata"]["name"]) = (kind.into(), name.into());
        if kind != "GatewayClass" {
            object["metadata"]["namespace"] = namespace.into();
        }
        object
    }

    fn apply(&self, objects: &[Value]) {
        if objects.is_empty() {
            return;
        }
        let mut command = self.commands.command(&words("apply -f -"));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": objects });
        child
            .stdin
            .take()
            .unwrap()
            .write_all(list.to_string().as_bytes())
            .unwrap();
        let outcome = Outcome::from(child.wait_with_output().unwrap());
        assert_eq!(outcome.code, 0, "{}", outcome.stderr);
    }

    fn skep(&self, namespace: &str, args: &[&str]) -> String {
        let mut command = self.commands.command(args);
        command.args(
            (!args.contains(&"-n"))
                .then_some(["-n", namespace])
                .into_iter()
                .flatten(),
        );
        let outcome = Outcome::from(command.output().unwrap());
        outcome.stdout + &outcome.stderr
    }

    fn get(&self, namespace: &str, kind: &str, name: &str) -> Value {
        let (namespace, name) = name.split_once('/').unwrap_or((namespace, name));
        serde_json::from_str(&self.skep(namespace, &["get", kind, name, "-o", "json"])).unwrap_or_default()
    }

    /// `KIND NAME POINTER...`
    fn status(&self, namespace: &str, question: &str) -> String {
        let words = words(question);
        let object = self.get(namespace, words[0], words[1]);
        let parts = words[2..].iter().map(|pointer| {
            let part = object["status"]
                .pointer(pointer.trim_end_matches('/'))
                .unwrap_or(&Value::Null);
            part["conditions"].as_array().map_or_else(
                || part.to_string(),
                |all| conditions(all, &object["metadata"]["generation"]),
            )
        });
        Vec::from_iter(parts).join("; ")
    }

    fn address(&self, namespace: &str, gateway: &str) -> String {
        if self.class != "skep" {
            return self.lan.address();
        }
        let address = || {
            Some(
                self.get(namespace, "gateway", gateway)["status"]["addresses"][0]["value"]
                    .as_str()?
                    .to_owned(),
            )
        };
        eventually(
            &format!("Gateway {namespace}/{gateway} has an address"),
            self.limit,
            address,
        )
    }

    fn curl(&self, namespace: &str, line: &str) -> String {
        let (gateway, args) = line
            .strip_prefix('@')
            .and_then(|rest| rest.split_once(' '))
            .unwrap_or(("g", line));
        let mut curl = self.lan.command(Path::new("curl"));
        curl.args(words(
            "-si -m 5 --noproxy * --path-as-is -w status=%{http_code}\\n --cacert",
        ))
        .arg(self.backends.file("ca.crt"));
        curl.args([
            "--connect-to",
            &format!("::{}:", self.address(namespace, gateway)),
        ]);
        let args = args.replace("GRPC", "-H content-type:application/grpc -H te:trailers -X POST");
        Outcome::from(curl.args(words(&args)).output().unwrap())
            .stdout
            .replace("\r\n", ";\n")
            .to_ascii_lowercase()
    }

    fn datagram(&self, namespace: &str, port: &str) -> String {
        let socket = inside(self.lan, || UdpSocket::bind("0.0.0.0:0").unwrap());
        socket.set_read_timeout(Some(Duration::from_secs(1))).unwrap();
        socket
            .connect(format!("{}:{port}", self.address(namespace, "g")))
            .unwrap();
        let mut buffer = [0; 100];
        let length = socket
            .send(b"ping")
            .and_then(|_| socket.recv(&mut buffer))
            .unwrap_or(0);
        String::from_utf8_lossy(&buffer[..length]).into_owned()
    }
}

/// `ok`, or the conditions that are not as in a sound object: `Accepted=False/NoMatchingParent`.
fn conditions(all: &[Value], generation: &Value) -> String {
    if all
        .iter()
        .any(|condition| condition["observedGeneration"] != *generation)
    {
        return "of another generation".to_owned();
    }
    let shown = all.iter().map(|one| {
        let [r#type, status, reason] = ["type", "status", "reason"].map(|field| one[field].as_str().unwrap());
        let is_usual = status == "True" && reason == r#type || (r#type, status) == ("Conflicted", "False");
        (!is_usual).then(|| format!("{type}={status}/{reason}"))
    });
    let shown = Vec::from_iter(shown.flatten()).join(" ");
    if shown.is_empty() { "ok".to_owned() } else { shown }
}

/// `<a> 120..160 | <b> 0..0`
fn has_shares(seen: &str, expected: &str) -> bool {
    expected.split(" | ").all(|share| {
        let (part, range) = share.split_once(' ').unwrap();
        let (least, most) = range.split_once("..").unwrap();
        (least.parse().unwrap()..=most.parse().unwrap()).contains(&seen.matches(part).count())
    })
}
