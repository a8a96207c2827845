//! Git repositories, through the server's `git`: one commit, without history, submodules or hooks.

use std::{
    fs,
    io::ErrorKind,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Stdio,
};

use anyhow::{Context as _, bail, ensure};
use skep_api::Time;
use skep_deploy_pull_plan::PullSpec;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
};

use super::{
    Unacceptable,
    tree::{BYTES_MAX, Budget},
};

/// Gives the login to Git, which asks for it only for the source's own host.
const CREDENTIAL_HELPER: &str =
    r#"!f() { printf 'username=%s\npassword=%s\n' "$SKEP_USERNAME" "$SKEP_PASSWORD"; }; f"#;

/// `$SKEP_GIT` is the directory with the keys.
const SSH: &str = r#"ssh -F none -o BatchMode=yes -o IdentitiesOnly=yes -o IdentityAgent=none -o StrictHostKeyChecking=yes -o GlobalKnownHostsFile=none -o ConnectTimeout=30 -o ServerAliveInterval=20 -o UserKnownHostsFile="$SKEP_GIT/known_hosts" -i "$SKEP_GIT/identity""#;

pub(super) struct Git<'a> {
    spec: &'a PullSpec,
    url: &'a str,
    /// For the repository and the keys; deleted at the end.
    directory: PathBuf,
}

impl<'a> Git<'a> {
    pub(super) fn new(spec: &'a PullSpec, url: &'a str) -> anyhow::Result<Self> {
        let directory = spec.directory.join("git");
        super::renew(&directory)?;
        for name in ["identity", "known_hosts", "ca.crt"] {
            if let Some(text) = spec.credentials.get(name) {
                // OpenSSH refuses a key with Windows' line ends, or without the last one.
                fs::write(
                    directory.join(name),
                    format!("{}\n", text.trim().replace('\r', "")),
                )?;
                fs::set_permissions(directory.join(name), fs::Permissions::from_mode(0o600))?;
            } else if name != "ca.crt" && !url.starts_with("http") {
                bail!(
                    "a repository over SSH needs a Secret with `identity` and `known_hosts` (from ssh-keyscan): name it in spec.source.secretName"
                );
            }
        }
        Ok(Self { spec, url, directory })
    }

    /// The output of `git ls-remote`, without the references of pull requests.
    pub(super) async fn references(&self) -> anyhow::Result<String> {
        self.run(&["ls-remote", "--", self.url, "HEAD", "refs/heads/*", "refs/tags/*"])
            .await
    }

    /// Writes the files of `REFERENCE@COMMIT` to `root`; returns the commit's time if it has to be signed.
    pub(super) async fn check_out(&self, revision: &str, root: &Path) -> anyhow::Result<Option<Time>> {
        let (reference, commit) = revision.rsplit_once('@').context("the revision has no commit")?;
        ensure!(
            commit.bytes().all(|byte| byte.is_ascii_hexdigit()),
            "the repository names no commit"
        );
        let format = if commit.len() == 64 {
            "--object-format=sha256"
        } else {
            "--object-format=sha1"
        };
        self.run(&["init", "--quiet", "--bare", "--template=", format, "repository"])
            .await?;
        // Not every server gives out a commit by its hash.
        let fetched = self
            .run(&[
                "-C",
                "repository",
                "fetch",
                "--quiet",
                "--no-tags",
                "--depth=1",
                "--",
                self.url,
                reference,
            ])
            .await;
        ensure!(
            !self.has_hit_the_limit(),
            Unacceptable(
                "the commit is larger than 1 GiB: keep the manifests in a repository of their own".to_owned()
            )
        );
        fetched?;
        let found = self
            .run(&["-C", "repository", "rev-parse", "FETCH_HEAD^{commit}"])
            .await?;
        ensure!(found.trim() == commit, "{reference} has moved on meanwhile");
        let signed_at = self.verify(commit).await?;
        self.check_size(commit).await?;
        let tree = format!("--work-tree={}", root.display());
        self.run(&["-C", "repository", &tree, "read-tree", "-u", "--reset", commit])
            .await?;
        Ok(signed_at)
    }

    /// Only the source's keys are known to `ssh-keygen` and `gpg`.
    async fn verify(&self, commit: &str) -> anyhow::Result<Option<Time>> {
        let mut signers = String::new();
        let keys = &self.spec.source.keys;
        if keys.is_empty() {
            return Ok(None);
        }
        let home = self.directory.join("gnupg");
        fs::create_dir(&home)?;
        fs::set_permissions(&home, fs::Permissions::from_mode(0o700))?;
        fs::write(home.join("gpg.conf"), "no-autostart\n")?;
        for key in keys.iter().map(|key| key.trim()) {
            if key.starts_with("-----") {
                fs::write(home.join("key.asc"), format!("{key}\n"))?;
                let mut import = Command::new("gpg");
                import
                    .env("GNUPGHOME", &home)
                    .args(["--batch", "--quiet", "--import"])
                    .arg(home.join("key.asc"));
                output("gpg", &mut import)
                    .await
                    .context("cannot read a key of spec.source.keys")?;
            } else {
                signers += &format!("* {key}\n");
            }
        }
        fs::write(self.directory.join("signers"), signers)?;
        let verified = self.run(&["-C", "repository", "verify-commit", commit]).await;
        verified.map_err(|error| {
            let why = error.to_string();
            // Git is silent about a commit without any signature, and gpg prints the time in the server's zone.
            let last = why
                .lines()
                .last()
                .filter(|line| line.trim() != "git:")
                .unwrap_or("it has no signature");
            Unacceptable(format!(
                "the commit is not signed by a key of spec.source.keys: {}",
                last.trim()
            ))
        })?;
        let seconds = self
            .run(&[
                "-C",
                "repository",
                "log",
                "-1",
                "--no-show-signature",
                "--format=%ct",
                commit,
            ])
            .await?;
        Ok(Some(Time::from_secs(seconds.trim().parse()?)))
    }

    /// A few trees can name billions of files, so the listing is read only up to the limit.
    async fn check_size(&self, commit: &str) -> anyhow::Result<()> {
        let mut command = self.command();
        command.args(["-C", "repository", "ls-tree", "-r", "-t", "-l", "-z", commit]);
        let mut listing = command.stdout(Stdio::piped()).spawn()?;
        let mut entries = BufReader::new(listing.stdout.take().expect("it is piped")).split(0);
        let mut budget = Budget::default();
        let used = Path::new(
            self.spec
                .source
                .path
                .trim_start_matches("./")
                .trim_end_matches('.'),
        );
        while let Some(entry) = entries.next_segment().await? {
            let entry = String::from_utf8_lossy(&entry);
            let (facts, path) = entry.split_once('\t').unwrap_or_default();
            budget.add(
                facts
                    .rsplit(' ')
                    .next()
                    .and_then(|size| size.parse().ok())
                    .unwrap_or(0),
            )?;
            ensure!(
                !facts.starts_with("160000")
                    || !(Path::new(path).starts_with(used) || used.starts_with(path)),
                "{path} is a submodule, and those are not fetched: give it an application of its own"
            );
        }
        ensure!(
            listing.wait().await?.success(),
            "cannot list the files of the commit"
        );
        Ok(())
    }

    /// The process may write no larger file, and Git keeps what it fetches in one.
    fn has_hit_the_limit(&self) -> bool {
        let packs = fs::read_dir(self.directory.join("repository/objects/pack"))
            .into_iter()
            .flatten();
        packs
            .flatten()
            .any(|pack| pack.metadata().is_ok_and(|pack| pack.len() >= BYTES_MAX))
    }

    async fn run(&self, arguments: &[&str]) -> anyhow::Result<String> {
        output("git", self.command().args(arguments)).await
    }

    fn command(&self) -> Command {
        let file = |name: &str| self.directory.join(name).to_string_lossy().into_owned();
        let mut settings = vec![
            ("fetch.unpackLimit".to_owned(), "1".to_owned()),
            ("gc.auto".to_owned(), "0".to_owned()),
            ("maintenance.auto".to_owned(), "false".to_owned()),
            ("http.lowSpeedLimit".to_owned(), "1".to_owned()),
            ("http.lowSpeedTime".to_owned(), "50".to_owned()),
            ("gpg.ssh.allowedSignersFile".to_owned(), file("signers")),
        ];
        let mut command = Command::new("git");
        if let Some((username, password)) = super::login(self.spec) {
            let site = Vec::from_iter(self.url.split('/').take(3)).join("/");
            settings.push((format!("credential.{site}.helper"), CREDENTIAL_HELPER.to_owned()));
            command
                .env("SKEP_USERNAME", username)
                .env("SKEP_PASSWORD", password);
        }
        if self.spec.credentials.contains_key("ca.crt") {
            command.env("GIT_SSL_CAINFO", file("ca.crt"));
        }
        command.env("GIT_CONFIG_COUNT", settings.len().to_string());
        for (index, (key, value)) in settings.into_iter().enumerate() {
            command
                .env(format!("GIT_CONFIG_KEY_{index}"), key)
                .env(format!("GIT_CONFIG_VALUE_{index}"), value);
        }
        command.envs([
            (
                "GIT_ALLOW_PROTOCOL",
                if self.url.starts_with("https:") {
                    "https"
                } else {
                    "http:https:ssh"
                },
            ),
            ("GIT_CONFIG_NOSYSTEM", "1"),
            ("GIT_CONFIG_GLOBAL", "/dev/null"),
            ("GIT_TERMINAL_PROMPT", "0"),
            ("GIT_SSH_COMMAND", SSH),
            ("GIT_SSH_VARIANT", "ssh"),
        ]);
        command
            .env("SKEP_GIT", &self.directory)
            .env("GNUPGHOME", file("gnupg"));
        command
            .current_dir(&self.directory)
            .stdin(Stdio::null())
            .kill_on_drop(true);
        command
    }
}

impl Drop for Git<'_> {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.directory).ok();
    }
}

async fn output(program: &str, command: &mut Command) -> anyhow::Result<String> {
    let output = match command.output().await {
        Err(error) if error.kind() == ErrorKind::NotFound => {
            bail!("the server has no {program}: install it there")
        }
        output => output?,
    };
    let errors = String::from_utf8_lossy(&output.stderr);
    if errors.contains("terminal prompts disabled") {
        bail!(
            "the repository asks for a login, or does not exist: put `username` and `password` into the Secret of spec.source.secretName"
        );
    }
    // The time of a failed connection differs with each attempt, and would cause a write each time.
    let lines = errors
        .lines()
        .map(|line| match (line.find(" after "), line.find(" ms:")) {
            (Some(start), Some(end)) if start < end => format!("{}{}", &line[..start], &line[end + 3..]),
            _ => line.to_owned(),
        });
    ensure!(
        output.status.success(),
        "{program}: {}",
        Vec::from_iter(lines).join("\n").trim_start_matches("fatal: ")
    );
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}
