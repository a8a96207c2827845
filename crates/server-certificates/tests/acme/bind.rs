//! Two BIND servers on loopback. The public one has its own root zone, so no query leaves the machine.
//!
//! | server | zones |
//! |---|---|
//! | hidden primary | `shop.test`, which keys may update |
//! | public, also the resolver | `shop.test` as its secondary; `alias.test`, with CNAMEs into `shop.test` |

use std::{fs, process::Command};

use tempfile::TempDir;

use crate::process::{Process, eventually, free_port};

/// The secret of every key.
pub(crate) const SECRET: &str = "c2VjcmV0IG9mIHRoZSB0ZXN0cycgbmFtZSBzZXJ2ZXI=";

/// Each has a key of its name that may update TXT records. The key `reader` may update nothing.
pub(crate) const ALGORITHMS: [&str; 4] = ["md5", "sha1", "sha256", "sha512"];

const ZONE: &str = "$TTL 60\n@ SOA ns.shop.test. admin.shop.test. 1 3600 1 86400 60\n@ NS ns.shop.test.\n";

const SHOP: &str = "ns A 127.0.0.1\n_acme-challenge.kept TXT \"of another client\"\n";

const ALIAS: &str = r"_acme-challenge CNAME step
step CNAME delegated.shop.test.
_acme-challenge.loop CNAME _acme-challenge.loop
_acme-challenge.odd CNAME \$\(id\).shop.test.
";

pub(crate) struct Bind {
    pub(crate) port: u16,
    process: Process,
    _directory: TempDir,
}

impl Bind {
    /// The primary and the public server. Transfers come up to a second after an update, or never without `notifies`.
    pub(crate) async fn pair(notifies: bool) -> (Self, Self) {
        let primary = free_port();
        let public = free_port();
        let key = |name: &str, algorithm: &str| {
            format!("key {name} {{ algorithm hmac-{algorithm}; secret \"{SECRET}\"; }};\n")
        };
        let keys = ALGORITHMS.map(|name| key(name, name)).concat() + &key("reader", "sha256");
        let grants = ALGORITHMS
            .map(|name| format!("grant {name} zonesub TXT;"))
            .concat();
        let notify = if notifies { "explicit" } else { "no" };
        let zones = format!(
            "{keys} zone shop.test {{ type primary; file \"shop\"; update-policy {{ {grants} }};
             notify {notify}; notify-delay 1; also-notify {{ 127.0.0.1 port {public}; }}; allow-transfer {{ 127.0.0.1; }}; }};"
        );
        let primary = Self::start(primary, "recursion no;", &zones).await;
        let zones = format!(
            "zone . {{ type primary; file \"root\"; }}; zone alias.test {{ type primary; file \"alias\"; }};
             zone shop.test {{ type secondary; primaries {{ 127.0.0.1 port {}; }}; }};",
            primary.port
        );
        (primary, Self::start(public, "recursion yes;", &zones).await)
    }

    /// The TXT records of a name, as `dig` prints them.
    pub(crate) fn texts(&self, name: &str) -> String {
        self.dig(name, "TXT")
    }

    /// The number of records that updates have added.
    pub(crate) fn additions(&self) -> usize {
        self.process.log().matches("adding an RR").count()
    }

    async fn start(port: u16, options: &str, zones: &str) -> Self {
        // Debian's AppArmor profile lets it write here.
        let directory = tempfile::tempdir_in("/var/cache/bind").expect("`./dev test` installs bind9");
        let path = directory.path();
        let config = format!(
            "options {{ directory {path:?}; pid-file none; session-keyfile none; listen-on port {port} {{ 127.0.0.1; }};
             listen-on-v6 {{ none; }}; dnssec-validation no; notify no; {options} }}; controls {{ }}; {zones}"
        );
        fs::write(path.join("named.conf"), config).unwrap();
        for (name, records) in [
            ("shop", SHOP),
            ("alias", ALIAS),
            ("root", "ns.shop.test. A 127.0.0.1\n"),
        ] {
            fs::write(path.join(name), format!("{ZONE}{records}")).unwrap();
        }
        let mut command = Command::new("/usr/sbin/named");
        command
            .args(["-g", "-4", "-n", "1", "-c"])
            .arg(path.join("named.conf"));
        let process = Process::start(&mut command, path.join("log"));
        let bind = Self {
            port,
            process,
            _directory: directory,
        };
        eventually("named runs", || bind.process.log().contains(" running\n")).await;
        eventually("named has its zone", || {
            bind.dig("ns.shop.test", "A") == "127.0.0.1"
        })
        .await;
        bind
    }

    fn dig(&self, name: &str, r#type: &str) -> String {
        let mut dig = Command::new("dig");
        dig.args([
            "-r",
            "@127.0.0.1",
            "-p",
            &self.port.to_string(),
            "+short",
            name,
            r#type,
        ]);
        let output = dig.output().expect("`./dev test` installs bind9-dnsutils");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }
}
