//! The servers behind the routes of the stories: Debian's nginx at the switch, which answers with its name and the request.

use std::{
    fs::{self, File},
    net::{TcpListener, UdpSocket},
    path::{Path, PathBuf},
    thread,
};

use nix::sched::{CloneFlags, setns};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::{Value, json};
use skep_tests::{Background, Host, Lan};
use tempfile::TempDir;

/// The Services with their ports at the switch, and the words of nginx's `listen`. Each Service has the port 80.
const SERVICES: [(&str, u16, &str); 9] = [
    ("a", 7001, ""),
    ("b", 7002, ""),
    ("c", 7003, ""),
    ("grpc-a", 7004, "http2"),
    ("grpc-b", 7005, "http2"),
    ("tls-a", 7006, "ssl"),
    ("tls-b", 7007, "ssl"),
    ("silent", SILENT, ""),
    ("udp", ECHO, ""),
];
const SILENT: u16 = 7008;
const ECHO: u16 = 7009;

const NAMES: &str = "shop.test *.shop.test *.eu.shop.test blog.test backend.test";

pub(super) struct Backends {
    _nginx: Background,
    _silent: TcpListener,
    address: String,
    directory: TempDir,
}

impl Backends {
    pub(super) fn start(lan: &Lan) -> Self {
        let directory = tempfile::tempdir().unwrap();
        write_certificates(directory.path());
        fs::write(directory.path().join("nginx.conf"), nginx_config()).unwrap();
        let mut nginx = lan.command(Path::new("/usr/sbin/nginx"));
        nginx.arg("-p").arg(directory.path()).args(["-c", "nginx.conf"]);
        let (silent, echo) = inside(lan, || {
            (
                TcpListener::bind(("0.0.0.0", SILENT)).unwrap(),
                UdpSocket::bind(("0.0.0.0", ECHO)).unwrap(),
            )
        });
        thread::spawn(move || {
            let mut buffer = [0; 100];
            while let Ok((length, client)) = echo.recv_from(&mut buffer) {
                echo.send_to(&buffer[..length], client).unwrap();
            }
        });
        Self {
            _nginx: Background(nginx.spawn().unwrap()),
            _silent: silent,
            address: lan.address(),
            directory,
        }
    }

    /// `ca.crt`, `server.crt`, `client.crt` with their keys, and `access.log`.
    pub(super) fn file(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    /// The Services, Secrets and ConfigMaps that a story names.
    pub(super) fn objects(&self, story: &str, namespace: &str) -> Vec<Value> {
        let read = |name: &str| fs::read_to_string(self.file(name)).unwrap();
        let pair = |name: &str| json!({ "tls.crt": read(&format!("{name}.crt")), "tls.key": read(&format!("{name}.key")) });
        let mut objects = vec![
            json!({ "kind": "Secret", "metadata": { "name": "cert" }, "type": "kubernetes.io/tls", "stringData": pair("server") }),
            json!({ "kind": "Secret", "metadata": { "name": "client" }, "type": "kubernetes.io/tls", "stringData": pair("client") }),
            json!({ "kind": "ConfigMap", "metadata": { "name": "ca" }, "data": { "ca.crt": read("ca.crt") } }),
        ];
        for (name, port, _) in SERVICES {
            let protocol = if port == ECHO { "UDP" } else { "TCP" };
            let spoken = name.starts_with("grpc").then_some("kubernetes.io/h2c");
            let ports = json!([{ "name": "main", "port": 80, "protocol": protocol, "appProtocol": spoken }]);
            // One of them is headless.
            let spec = json!({ "ports": ports, "clusterIP": (name == "c").then_some("None") });
            objects.push(json!({ "kind": "Service", "metadata": { "name": name }, "spec": spec }));
            objects.push(json!({
                "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
                "metadata": { "name": name, "labels": { "kubernetes.io/service-name": name } },
                "ports": [{ "name": "main", "port": port, "protocol": protocol }],
                "endpoints": [{ "addresses": [self.address], "conditions": { "ready": true } }],
            }));
        }
        let is_named = |name: &str| {
            [",", "}"]
                .iter()
                .any(|end| story.contains(&format!("name: {name}{end}")))
        };
        objects.retain(|object| is_named(object["metadata"]["name"].as_str().unwrap()));
        for object in &mut objects {
            object["metadata"]["namespace"] = namespace.into();
            object
                .as_object_mut()
                .unwrap()
                .entry("apiVersion")
                .or_insert("v1".into());
        }
        objects
    }
}

/// Runs `work` in the network namespace of the switch.
pub(super) fn inside<T: Send>(lan: &Lan, work: impl FnOnce() -> T + Send) -> T {
    let entered = || {
        setns(File::open(lan.namespace()).unwrap(), CloneFlags::CLONE_NEWNET).unwrap();
        work()
    };
    thread::scope(|scope| scope.spawn(entered).join().unwrap())
}

fn nginx_config() -> String {
    let server = |(name, port, words): (&str, u16, &str)| {
        format!(
            "server {{ listen {port} {words}; add_header x-old kept; add_header x-gone here; {}
               return 200 '<{name}> $request_method $request_uri $server_protocol host=$host one=$http_x_one; two=$http_x_two; client=$ssl_client_s_dn;\\n'; }}",
            if words == "http2" { "default_type application/grpc;" } else { "" }
        )
    };
    let servers = String::from_iter(
        SERVICES
            .into_iter()
            .filter(|(_, port, _)| *port < SILENT)
            .map(server),
    );
    let temporary = String::from_iter(
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path tmp;")),
    );
    format!(
        "daemon off; master_process off; pid nginx.pid; error_log stderr crit; events {{}}
         http {{ {temporary} log_format short '$server_port $request_uri'; access_log access.log short;
           ssl_certificate server.crt; ssl_certificate_key server.key; ssl_client_certificate ca.crt; ssl_verify_client optional;
           {servers} }}"
    )
}

fn write_certificates(directory: &Path) {
    let named = |name: &str| {
        let mut params = CertificateParams::new(Vec::from_iter(NAMES.split(' ').map(str::to_owned))).unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        params
    };
    let mut params = named("ca");
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
    fs::write(directory.join("ca.crt"), authority.pem()).unwrap();
    for name in ["server", "client"] {
        let key = KeyPair::generate().unwrap();
        let certificate = named(name).signed_by(&key, &authority).unwrap();
        fs::write(directory.join(format!("{name}.crt")), certificate.pem()).unwrap();
        fs::write(directory.join(format!("{name}.key")), key.serialize_pem()).unwrap();
    }
}
