//! The systemd unit of a daemon.

use std::{
    fmt,
    path::{Path, PathBuf},
};

use anyhow::{anyhow, bail, ensure};
use clap::{ArgMatches, parser::ValueSource};
use skep_pki::tpm::{Scope, Seal};

use crate::{cli::Cli, daemon::read_token, up::checks::Requirements};

/// Marks the units that `skep install` may replace.
pub(super) const HEADER: &str = "# Written by `skep install`; `systemctl edit` makes changes that last.\n";

/// Releases that cannot unseal keys do not know this flag, so they end before they could replace a key.
pub(super) const SEALED_FLAG: &str = "--sealed-keys";

const TOKEN_FLAGS: [&str; 2] = ["--token", "--token-file"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Up,
    Server,
    Agent,
}

/// A checked command line, displayed as a unit file.
pub(super) struct Unit {
    pub role: Role,
    /// To be stored in [`Unit::token_file`]: every user can read units.
    pub token: Option<String>,
    /// `None` for a server, which runs no pods.
    pub requirements: Option<Requirements>,
    pub data_dir: PathBuf,
    /// The administrator's config of the service.
    pub config: PathBuf,
    /// True if the daemon's keys are to be sealed to the TPM.
    pub is_sealed: bool,
    command: Vec<String>,
}

impl Role {
    pub(super) fn command(self) -> &'static str {
        match self {
            Self::Up => "up",
            Self::Server => "server",
            Self::Agent => "agent",
        }
    }

    pub(super) fn service(self) -> &'static str {
        match self {
            Self::Up => "skep.service",
            Self::Server => "skep-server.service",
            Self::Agent => "skep-agent.service",
        }
    }

    pub(super) fn token_file(self) -> PathBuf {
        Path::new("/etc/skep")
            .join(self.service())
            .with_extension("token")
    }

    /// The roles that use the same data directory.
    pub(super) fn conflicting_roles(self) -> &'static [Self] {
        match self {
            Self::Up => &[Self::Server, Self::Agent],
            Self::Server | Self::Agent => &[Self::Up],
        }
    }
}

impl Unit {
    /// The unit that runs `program` with `words`, which are parsed as the daemon would.
    pub(super) fn new(program: &Path, words: &[String]) -> anyhow::Result<Self> {
        let mut command = vec![program.display().to_string()];
        let matches = Cli::grouped()
            .try_get_matches_from(command.iter().chain(words))
            .map_err(|error| anyhow!("{}", error.to_string().trim_start_matches("error: ").trim_end()))?;
        let daemon = matches
            .subcommand()
            .filter(|(_, flags)| flags.subcommand().is_none());
        let (role, flags) = match daemon {
            Some(("up", flags)) => (Role::Up, flags),
            Some(("server", flags)) => (Role::Server, flags),
            Some(("agent", flags)) => (Role::Agent, flags),
            _ => bail!(
                "`{}` is not a daemon: name `up`, `server` or `agent`, and its flags",
                words.join(" ")
            ),
        };
        refuse_relative_paths(flags)?;
        let token = token(flags)?;
        command.extend(without_token(words));
        command.retain(|word| word != SEALED_FLAG);
        let path = |id: &str| flags.try_get_one::<PathBuf>(id).ok().flatten().cloned();
        let config =
            path("config").filter(|_| flags.value_source("config") == Some(ValueSource::CommandLine));
        let requirements = (role != Role::Server).then(|| requirements(flags));
        Ok(Self {
            role,
            token,
            requirements,
            data_dir: path("data_dir").unwrap_or_default(),
            config: config.unwrap_or_else(|| "/root/.skep/config".into()),
            is_sealed: false,
            command,
        })
    }

    pub(super) fn seal(&self) -> Seal {
        let scope = match self.role {
            Role::Up => Scope::Up,
            Role::Server => Scope::Server,
            Role::Agent => Scope::Agent,
        };
        Seal::new(&self.data_dir, scope)
    }

    pub(super) fn token_file(&self) -> PathBuf {
        if self.is_sealed {
            self.seal().token_file()
        } else {
            self.role.token_file()
        }
    }
}

impl fmt::Display for Unit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut command: Vec<_> = self.command.iter().map(|word| quote(word)).collect();
        if self.token.is_some() {
            command.push(quote(&format!("--token-file={}", self.token_file().display())));
        }
        if self.is_sealed {
            command.push(SEALED_FLAG.to_owned());
        }
        let (description, engine) = match self.role {
            Role::Up => ("skep server and agent", "Wants=docker.service\n"),
            Role::Server => ("skep server", ""),
            Role::Agent => ("skep agent", "Wants=docker.service\n"),
        };
        write!(
            f,
            "{HEADER}[Unit]
Description={description}
# Pods start without a link and without the right time, so the service waits for neither.
After=network.target docker.service
# RequiresMountsFor would give up on a late disk. skep itself waits for that.
After={}
{engine}StartLimitIntervalSec=0

[Service]
Type=notify
NotifyAccess=all
# Sets HOME, where the administrator's config is kept.
User=root
ExecStart={}
Restart=always
RestartSec=2
TimeoutStartSec=600
# The node's proxies outlive a restart, as pods do.
KillMode=process
LimitNOFILE=1048576
OOMScoreAdjust=-900

[Install]
WantedBy=multi-user.target
",
            mount_units(&self.data_dir),
            command.join(" ")
        )
    }
}

/// The names of the units that may mount a path, as systemd.unit(5) escapes them. systemd ignores those that do not exist.
fn mount_units(path: &Path) -> String {
    let name = |point: &Path| {
        let relative = point.strip_prefix("/").ok()?.as_os_str().as_encoded_bytes();
        let escaped = relative.iter().enumerate().map(|(index, byte)| match *byte {
            b'/' => "-".to_owned(),
            b'.' if index > 0 => ".".to_owned(),
            byte if byte.is_ascii_alphanumeric() || b":_".contains(&byte) => char::from(byte).to_string(),
            byte => format!("\\x{byte:02x}"),
        });
        (!relative.is_empty()).then(|| String::from_iter(escaped) + ".mount")
    };
    Vec::from_iter(PathBuf::from_iter(path.components()).ancestors().filter_map(name)).join(" ")
}

fn requirements(flags: &ArgMatches) -> Requirements {
    let value = |id: &str| {
        Some(
            flags
                .try_get_raw(id)
                .ok()??
                .next()?
                .to_string_lossy()
                .into_owned(),
        )
    };
    Requirements {
        docker_host: value("docker_host"),
        connects_pods: value("pod_network").as_deref() != Some("engine"),
        userns_remap: value("userns_remap").as_deref() == Some("true"),
        data_dir: value("data_dir").unwrap_or_default().into(),
    }
}

fn token(flags: &ArgMatches) -> anyhow::Result<Option<String>> {
    match flags.try_get_one::<PathBuf>("token_file") {
        Ok(Some(file)) => read_token(file, false),
        _ => Ok(flags.try_get_one::<String>("token").ok().flatten().cloned()),
    }
}

fn without_token(words: &[String]) -> Vec<String> {
    let mut kept = Vec::new();
    let mut words = words.iter();
    while let Some(word) = words.next() {
        match word.split_once('=') {
            None if TOKEN_FLAGS.contains(&word.as_str()) => _ = words.next(),
            Some((flag, _)) if TOKEN_FLAGS.contains(&flag) => {}
            _ => kept.push(word.clone()),
        }
    }
    kept
}

/// A service starts in `/`, where a relative path names something else.
fn refuse_relative_paths(flags: &ArgMatches) -> anyhow::Result<()> {
    let is_kept = |id: &&str| *id != "token_file" && flags.value_source(id) == Some(ValueSource::CommandLine);
    for id in flags.ids().map(clap::Id::as_str).filter(is_kept) {
        for path in flags.try_get_many::<PathBuf>(id).into_iter().flatten().flatten() {
            ensure!(
                path.is_absolute() || path == Path::new("-"),
                "--{} {}: a service needs an absolute path",
                id.replace('_', "-"),
                path.display()
            );
        }
    }
    Ok(())
}

/// A word of `ExecStart`, safe from splitting, specifiers and variables (systemd.service(5), "Command lines").
fn quote(word: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_=/.,:".contains(letter);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    let escaped = word.chars().map(|letter| match letter {
        '"' | '\\' => format!("\\{letter}"),
        '%' | '$' => format!("{letter}{letter}"),
        _ if letter.is_ascii_control() => format!("\\x{:02x}", u32::from(letter)),
        _ => letter.to_string(),
    });
    format!("\"{}\"", escaped.collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_unit_follows_each_mount_that_may_have_its_data() {
        assert_eq!(
            mount_units(Path::new("/.mnt/usb-1/sk ep/")),
            r"\x2emnt-usb\x2d1-sk\x20ep.mount \x2emnt-usb\x2d1.mount \x2emnt.mount"
        );
    }

    fn unit(line: &str) -> anyhow::Result<Unit> {
        let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
        Unit::new(Path::new("/usr/bin/skep"), &words)
    }

    #[test]
    fn the_token_stays_out_of_the_unit() {
        for token in ["--token secret", "--token=secret"] {
            let unit = unit(&format!("agent {token} --join a:7443")).unwrap();
            assert_eq!(unit.token.as_deref(), Some("secret"));
            let line =
                "\nExecStart=/usr/bin/skep agent --join a:7443 --token-file=/etc/skep/skep-agent.token\n";
            assert!(unit.to_string().contains(line), "{unit}");
        }
    }

    #[test]
    fn a_sealed_unit_keeps_its_token_among_the_keys() {
        let mut unit = unit("agent --sealed-keys --token secret").unwrap();
        unit.is_sealed = true;
        let end = "skep agent --token-file=/var/lib/skep/agent/node.token --sealed-keys\n";
        assert!(unit.to_string().contains(end), "{unit}");
    }

    #[test]
    fn a_command_line_that_would_not_run_is_refused() {
        for (line, why) in [
            ("agent pods", "`agent pods` is not a daemon"),
            ("up --zones a", "'--zones'"),
            (
                "server --data-dir data",
                "--data-dir data: a service needs an absolute path",
            ),
        ] {
            let error = unit(line).err().unwrap().to_string();
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn words_stay_text() {
        assert_eq!(quote("nodefs.available<10%"), r#""nodefs.available<10%%""#);
        assert_eq!(quote("a \"$B\"\\\nUser=x"), r#""a \"$$B\"\\\x0aUser=x""#);
    }
}
