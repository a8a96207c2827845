//! [`GitHost`]: repositories behind Debian's nginx and `git http-backend`, and behind OpenSSH, on loopback.

use std::{
    fs,
    net::TcpStream,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::Duration,
};

use crate::{Background, eventually, free_port};

const WITHIN: Duration = Duration::from_secs(60);

/// Of the user `ci`, for HTTPS.
const PASSWORD: &str = "it's $(no) command";

/// Serves the repositories in a directory, such as `work/.git`, and the plain files in its `files`; over SSH only `work`.
pub struct GitHost {
    /// The URL of the directory.
    pub https: String,
    /// The URL of `work`.
    pub ssh: String,
    directory: PathBuf,
    web: Option<Background>,
    _others: [Background; 2],
}

impl GitHost {
    /// Shell commands for the directory that create the Secrets `https`, with the webhook's token `hush`, and `ssh`.
    pub const SECRETS: &str = "skep create secret generic https --from-literal=username=ci --from-file=password --from-file=ca.crt=tls.crt \
        --from-literal=webhook=hush; skep create secret generic ssh --from-file=identity --from-file=known_hosts";

    /// Also creates the empty repository `work`, and Git's settings for a `HOME` in this directory.
    ///
    /// # Panics
    /// If a program is missing.
    pub fn start(directory: &Path) -> Self {
        let root = directory.display();
        let web = free_port();
        let ssh = free_port();
        let write = |name: &str, text: String| {
            fs::write(directory.join(name), text).expect("the directory is writable");
        };
        write("password", format!("{PASSWORD}\n"));
        write("users", format!("ci:{{PLAIN}}{PASSWORD}\n"));
        write(
            "nginx.conf",
            format!(
                "daemon off; master_process off; pid nginx.pid; error_log nginx.log; events {{}}
                http {{ log_format short '$uri $http_range $status'; access_log access.log short; server {{
                  listen 127.0.0.1:{web} ssl; ssl_certificate tls.crt; ssl_certificate_key tls.key;
                  auth_basic git; auth_basic_user_file users; absolute_redirect off;
                  location /files/ {{ root {root}; }}
                  location = /latest {{ return 302 /files/shop.bundle; }}
                  location / {{ include /etc/nginx/fastcgi_params; fastcgi_pass unix:{root}/cgi.sock; fastcgi_param PATH_INFO $uri;
                    fastcgi_param SCRIPT_FILENAME /usr/lib/git-core/git-http-backend; fastcgi_param GIT_HTTP_EXPORT_ALL ''; fastcgi_param GIT_PROJECT_ROOT {root}; }}
                }} }}"
            ),
        );
        write(
            "sshd.conf",
            format!(
                "ListenAddress 127.0.0.1:{ssh}\nHostKey {root}/host\nAuthorizedKeysFile {root}/authorized\nStrictModes no\nPidFile none\nUsePAM yes\nPasswordAuthentication no\nKbdInteractiveAuthentication no\n"
            ),
        );
        run(
            directory,
            &format!(
                r#"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout tls.key -out tls.crt -subj /CN=git -addext subjectAltName=IP:127.0.0.1
            for key in host identity; do ssh-keygen -q -t ed25519 -N '' -f $key; done
            echo "restrict,command=\"git upload-pack $PWD/work\" $(cat identity.pub)" >authorized
            echo "[127.0.0.1]:{ssh} $(cat host.pub)" >known_hosts
            git config --global user.name ci; git config --global user.email ci@example.com; git init -q -b main work; mkdir -p files /run/sshd"#
            ),
        );
        let others = [
            spawn(directory, "/usr/sbin/fcgiwrap -s unix:cgi.sock"),
            spawn(directory, "/usr/sbin/sshd -D -f $PWD/sshd.conf -E $PWD/sshd.log"),
        ];
        eventually("the servers listen", WITHIN, || {
            TcpStream::connect(("127.0.0.1", ssh))
                .ok()
                .filter(|_| directory.join("cgi.sock").exists())
        });
        let mut host = Self {
            https: format!("https://127.0.0.1:{web}"),
            ssh: format!("ssh://root@127.0.0.1:{ssh}/work"),
            directory: directory.to_owned(),
            web: None,
            _others: others,
        };
        host.switch_on();
        host
    }

    /// Runs shell commands in the directory.
    pub fn run(&self, script: &str) {
        run(&self.directory, script);
    }

    /// Ends HTTPS.
    pub fn switch_off(&mut self) {
        self.web = None;
    }

    /// Starts HTTPS.
    pub fn switch_on(&mut self) {
        self.web = Some(spawn(
            &self.directory,
            "/usr/sbin/nginx -p $PWD -c nginx.conf -e nginx.log",
        ));
        eventually("nginx listens", WITHIN, || {
            TcpStream::connect(self.https.trim_start_matches("https://")).ok()
        });
    }
}

fn shell(directory: &Path, script: &str) -> Command {
    let mut command = Command::new("sh");
    command
        .args(["-ec", script])
        .current_dir(directory)
        .env("HOME", directory)
        .stdin(Stdio::null());
    command
}

fn run(directory: &Path, script: &str) {
    let output = shell(directory, script).output().expect("a shell runs");
    assert!(output.status.success(), "{script}: {output:?}");
}

fn spawn(directory: &Path, line: &str) -> Background {
    Background(
        shell(directory, &format!("exec {line}"))
            .spawn()
            .expect("a shell runs"),
    )
}
