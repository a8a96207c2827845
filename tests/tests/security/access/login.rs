//! Passwords and sessions of the dashboard, without a browser.

use std::{fs, path::PathBuf, process::Command};

use serde_json::{Value, json};
use skep_tests::{ControlPlane, Loopback, assert_contains, assert_fails, eventually, words};

use super::{SOON, Site};

const PASSWORD: &str = "straw, mud and bees";

impl Site {
    fn password_file(&self) -> PathBuf {
        let path = self.0.path("password");
        fs::write(&path, PASSWORD).unwrap();
        path
    }

    fn add_ann(&self) {
        let mut add = self
            .0
            .command(&words("user add ann --role edit --group staff --password"));
        assert!(
            add.stdin(fs::File::open(self.password_file()).unwrap())
                .status()
                .unwrap()
                .success()
        );
    }

    pub(super) fn call(&self, server: usize, path: &str, args: &[&str]) -> Value {
        let url = format!("https://{}/dashboard/api/{path}", self.0.addresses[server]);
        let output = Command::new("curl")
            .args(["-sk", "--noproxy", "*", "-m", "30", &url])
            .args(args)
            .output()
            .unwrap();
        serde_json::from_slice(&output.stdout).unwrap_or_default()
    }

    fn sign_in(&self, user: &str, password: &str) -> Value {
        let body = json!({ "user": user, "password": password }).to_string();
        self.call(
            0,
            "session/password",
            &["-H", "content-type: application/json", "-d", &body],
        )
    }

    fn session(&self) -> String {
        self.sign_in("ann", PASSWORD)["token"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    fn account(&self, server: usize, token: &str) -> Value {
        self.call(server, "account", &["--oauth2-bearer", token])
    }

    fn assert_ends(&self, token: &str) {
        for server in 0..self.0.servers.len() {
            eventually("the session ends", SOON, || {
                (self.account(server, token)["code"] == 401).then_some(())
            });
        }
    }
}

#[test]
fn a_session_holds_at_every_server_until_it_is_revoked() {
    let mut site = Site(ControlPlane::on_loopback(3));
    site.add_ann();
    let token = site.session();
    for server in 0..3 {
        assert_eq!(site.account(server, &token)["user"], "ann");
    }
    site.ok("ca rotate");
    site.0.servers[2].kill();
    site.0.start_server(2, &Loopback);
    eventually("the server is back", SOON, || {
        (site.account(2, &token)["user"] == "ann").then_some(())
    });

    site.ok(&format!(
        "user password ann --password-file {}",
        site.password_file().display()
    ));
    site.assert_ends(&token);
    for line in ["user sign-out ann", "user sign-out --all", "user remove ann"] {
        let token = site.session();
        assert_contains(
            &site.skep(&site.with_token("ann", &token), "auth whoami").stdout,
            "staff",
        );
        site.ok(line);
        site.assert_ends(&token);
    }
    assert_eq!(site.sign_in("ann", PASSWORD)["code"], 401);
}

#[test]
fn sessions_and_links_work_without_a_quorum() {
    let mut site = Site(ControlPlane::on_loopback(3));
    site.add_ann();
    let token = site.session();
    site.0.servers[1].kill();
    site.0.servers[2].kill();
    assert_eq!(site.account(0, &token)["user"], "ann");
    let link = site.ok("dashboard");
    let code = format!("skep-sign-in-code: {}", link.split(['=', '&']).nth(1).unwrap());
    let session = site.call(0, "session", &["-X", "POST", "-H", &code]);
    let overview = site.call(
        0,
        "overview",
        &["--oauth2-bearer", session["token"].as_str().unwrap()],
    );
    assert_contains(&overview["attention"].to_string(), "no quorum");
}

#[test]
fn failures_are_limited_and_audited_alike_for_unknown_names() {
    let log = tempfile::NamedTempFile::new().unwrap();
    let site = Site::start(&["--audit-log-path", log.path().to_str().unwrap()]);
    site.add_ann();
    let token = site.session();
    for _ in 0..5 {
        let refusal = site.sign_in("ann", "a mistake");
        assert_eq!(refusal["code"], 401);
        assert_eq!(site.sign_in("nobody", "a mistake"), refusal);
    }
    for user in ["ann", "nobody"] {
        assert_eq!(site.sign_in(user, PASSWORD)["code"], 429);
    }
    assert_eq!(site.account(0, &token)["user"], "ann");
    let events = eventually("the refusals are recorded", SOON, || {
        fs::read_to_string(&log)
            .ok()
            .filter(|events| events.contains("too many failed"))
    });
    for part in [
        "SetPassword",
        "by password",
        "is wrong",
        r#""skep.io/subject":"ann""#,
    ] {
        assert_contains(&events, part);
    }
    for secret in [PASSWORD, "a mistake", "nobody", &token] {
        assert!(!events.contains(secret), "{secret}");
    }
}

#[test]
fn no_role_on_secrets_reaches_the_logins() {
    let site = Site::start(&[]);
    site.add_ann();
    site.session();
    let bob = site.user("bob", "--role admin -A");
    let list = "get secrets -n kube-system -o name";
    assert_eq!(site.ok(list).matches("skep-login-").count(), 2);
    assert_eq!(site.decision(&bob, list), "yes");
    assert!(!site.skep(&bob, list).stdout.contains("skep-login-"));
    let set = format!(
        "user password ann --password-file {}",
        site.password_file().display()
    );
    for line in [
        "create secret generic skep-login-session-1 -n kube-system",
        "user sessions",
        "user sign-out ann",
        &set,
    ] {
        assert_fails(&site.skep(&bob, line), "forbidden");
    }
    assert_fails(
        &site.0.skep(&words(&format!("{set} --group system:masters"))),
        "neither system:",
    );
    assert_fails(
        &site.0.skep(&words("user password ann --password-file /dev/null")),
        "12 to 256",
    );
}
