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
use skep_deploy_pull_plan::PINNED_COMMIT;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::Command,
};

use super::{
    Unacceptable,
    login::Login,
    tree::{BYTES_MAX, Budget},
};

/// Gives the login to Git, which asks for it only for the source's own host.
const CREDENTIAL_HELPER: &str =
    r#"!f() { printf 'username=%s\npassword=%s\n' "$SKEP_USERNAME" "$SKEP_PASSWORD"; }; f"#;

/// `$SKEP_GIT` is the directory with the keys.
const SSH: &str = r#"ssh -F none -o BatchMode=yes -o IdentitiesOnly=yes -o IdentityAgent=none -o StrictHostKeyChecking=yes -o GlobalKnownHostsFile=none -o ConnectTimeout=30 -o ServerAliveInterval=20 -o UserKnownHostsFile="$SKEP_GIT/known_hosts" -i "$SKEP_GIT/identity""#;

pub(super) struct Git<'a> {
    login: Login<'a>,
    url: &'a str,
    /// For the repository and the keys; deleted at the end.
    directory: PathBuf,
}

impl<'a> Git<'a> {
    pub(super) fn new(url: &'a str, login: Login<'a>, parent: &Path) -> anyhow::Result<Self> {
        let directory = parent.join("git");
        super::renew(&directory)?;
        for name in ["identity", "known_hosts", "ca.crt"] {
            if let Some(text) = login.text(name) {
                // OpenSSH refuses a key with Windows' line ends, or without the last one.
                fs::write(
                    directory.join(name),
                    format!("{}\n", text.trim().replace('\r', "")),
                )?;
                fs::set_permissions(directory.join(name), fs::Permissions::from_mode(0o600))?;
            } else if name != "ca.crt" && !url.starts_with("http") && !login.is_personal {
                bail!(
                    "a repository over SSH needs a Secret with `identity` and `known_hosts` (from ssh-keyscan): name it in spec.source.secretName"
                );
            }
        }
        Ok(Self {
            login,
            url,
            directory,
        })
    }

    /// The output of `git ls-remote`, without the references of pull requests.
    pub(super) async fn references(&self) -> anyhow::Result<String> {
        self.run_remote(&["ls-remote", "--", self.url, "HEAD", "refs/heads/*", "refs/tags/*"])
            .await
    }

    /// Fetches `REFERENCE@COMMIT`, and returns the commit.
    pub(super) async fn fetch_revision(&self, revision: &str) -> anyhow::Result<String> {
        let (reference, commit) = revision.rsplit_once('@').context("the revision has no commit")?;
        ensure!(is_hash(commit), "the repository names no commit");
        // Not every server gives out a commit by its hash.
        let wanted = if reference == PINNED_COMMIT {
            commit
        } else {
            reference
        };
        let found = self.fetch(wanted, commit.len() == 64).await?;
        ensure!(found == commit, "{reference} has moved on meanwhile");
        Ok(found)
    }

    /// Fetches a branch, a tag or a commit, and returns the commit.
    pub(super) async fn fetch(&self, reference: &str, is_sha256: bool) -> anyhow::Result<String> {
        ensure!(
            !reference.starts_with(['-', '+']) && !reference.contains([':', '*', '^']),
            "{reference:?} is no branch, tag or commit"
        );
        let mut init = vec!["init", "--quiet", "--bare", "--template=", "repository"];
        init.extend(is_sha256.then_some("--object-format=sha256"));
        self.run(&init).await?;
        let fetch = async |arguments: &[&str]| {
            let start = ["-C", "repository", "fetch", "--quiet", "--no-tags"];
            self.run_remote(&[&start[..], arguments].concat()).await
        };
        match fetch(&["--depth=1", "--", self.url, reference]).await {
            Err(error) if is_hash(reference) && !error.is::<Unacceptable>() => {
                fetch(&[
                    "--",
                    self.url,
                    "refs/heads/*:refs/heads/*",
                    "refs/tags/*:refs/tags/*",
                ])
                .await?
            }
            // A static server has only the whole history.
            Err(error) if error.to_string().contains("shallow") => {
                fetch(&["--", self.url, reference]).await?
            }
            fetched => fetched?,
        };
        let name = if is_hash(reference) {
            reference
        } else {
            "FETCH_HEAD"
        };
        let found = self
            .run(&["-C", "repository", "rev-parse", &format!("{name}^{{commit}}")])
            .await;
        let found = found
            .ok()
            .with_context(|| format!("the repository has no commit {reference}"))?;
        Ok(found.trim().to_owned())
    }

    /// Writes the files of a fetched commit to `root`, and returns the paths of its submodules.
    pub(super) async fn check_out(&self, commit: &str, root: &Path) -> anyhow::Result<Vec<String>> {
        let submodules = self.check_size(commit).await?;
        let tree = format!("--work-tree={}", root.display());
        self.run(&["-C", "repository", &tree, "read-tree", "-u", "--reset", commit])
            .await?;
        Ok(submodules)
    }

    /// Returns the commit's time if it has to be signed. Only these keys are known to `ssh-keygen` and `gpg`.
    pub(super) async fn verify(&self, commit: &str, keys: &[String]) -> anyhow::Result<Option<Time>> {
        let mut signers = String::new();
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
                self.require_version([2, 34], "signatures of SSH").await?;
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

    /// A few trees can name billions of files, so the listing is read only up to the limit. Returns the submodules.
    async fn check_size(&self, commit: &str) -> anyhow::Result<Vec<String>> {
        let mut command = self.command();
        command.args(["-C", "repository", "ls-tree", "-r", "-t", "-l", "-z", commit]);
        let mut listing = command.stdout(Stdio::piped()).spawn()?;
        let mut entries = BufReader::new(listing.stdout.take().expect("it is piped")).split(0);
        let mut budget = Budget::default();
        let mut submodules = Vec::new();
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
            submodules.extend(facts.starts_with("160000").then(|| path.to_owned()));
        }
        ensure!(
            listing.wait().await?.success(),
            "cannot list the files of the commit"
        );
        Ok(submodules)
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

    /// Only here may the user's own settings count: filters and line ends would change the files.
    async fn run_remote(&self, arguments: &[&str]) -> anyhow::Result<String> {
        let mut command = self.command();
        if self.login.is_personal {
            for name in [
                "GIT_CONFIG_NOSYSTEM",
                "GIT_CONFIG_GLOBAL",
                "GIT_SSH_COMMAND",
                "GIT_SSH_VARIANT",
            ] {
                match std::env::var_os(name) {
                    Some(value) => command.env(name, value),
                    None => command.env_remove(name),
                };
            }
        }
        let result = output("git", command.args(arguments)).await;
        if result.is_err() && self.login.password().is_some() {
            self.require_version([2, 31], "passwords").await?;
        }
        ensure!(
            !self.has_hit_the_limit(),
            Unacceptable(
                "the commit is larger than 1 GiB: keep the manifests in a repository of their own".to_owned()
            )
        );
        result
    }

    async fn require_version(&self, [major, minor]: [u32; 2], feature: &str) -> anyhow::Result<()> {
        let version = self.run(&["--version"]).await?;
        let numbers = version
            .split([' ', '.', '\n'])
            .filter_map(|word| word.parse::<u32>().ok());
        ensure!(
            numbers.ge([major, minor]),
            "{feature} need git {major}.{minor} or later, and the server has {}",
            version.trim()
        );
        Ok(())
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
        // A hook that creates a bundle has these set for its own repository.
        for name in [
            "GIT_DIR",
            "GIT_WORK_TREE",
            "GIT_INDEX_FILE",
            "GIT_OBJECT_DIRECTORY",
        ] {
            command.env_remove(name);
        }
        if let Some((username, password)) = self.login.password() {
            let site = Vec::from_iter(self.url.split('/').take(3)).join("/");
            settings.push((format!("credential.{site}.helper"), CREDENTIAL_HELPER.to_owned()));
            command
                .env("SKEP_USERNAME", username)
                .env("SKEP_PASSWORD", password);
        }
        if self.login.text("ca.crt").is_some() {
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
            ("LC_ALL", "C"),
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

fn is_hash(text: &str) -> bool {
    matches!(text.len(), 40 | 64) && text.bytes().all(|byte| byte.is_ascii_hexdigit())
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
