//! The variables and options with which restic reaches a repository.

use std::{
    collections::BTreeMap,
    env,
    io::{self, Write},
};

use skep_api::SftpLogin;
use tempfile::NamedTempFile;
use tokio::process::Command;
use url::form_urlencoded;

/// The variable, and the key of a Secret, with the repository's password.
pub const PASSWORD: &str = "RESTIC_PASSWORD";

/// The key with the certificates that an HTTPS server's is checked against.
pub const CA: &str = "ca.crt";

/// The keys for an `sftp:` repository. Without them, `ssh` uses the configuration of its user.
pub const SSH_KEYS: [&str; 2] = ["ssh-privatekey", "known_hosts"];

const REST_USER: &str = "RESTIC_REST_USERNAME";
const REST_PASSWORD: &str = "RESTIC_REST_PASSWORD";

/// The keys of a Secret that restic gets. No others: restic has variables that run commands.
pub const CREDENTIALS: [&str; 10] = [
    PASSWORD,
    "AWS_ACCESS_KEY_ID",
    "AWS_SECRET_ACCESS_KEY",
    "AWS_SESSION_TOKEN",
    "AWS_DEFAULT_REGION",
    REST_USER,
    REST_PASSWORD,
    CA,
    SSH_KEYS[0],
    SSH_KEYS[1],
];

/// Hiding a shorter value would garble the message, and so give the value away.
const SECRET_BYTES_MIN: usize = 9;

pub(super) struct Access {
    pub(super) location: String,
    variables: BTreeMap<&'static str, String>,
    options: Vec<String>,
    /// Named by the options; only their owner can read them.
    files: Vec<NamedTempFile>,
}

impl Access {
    pub(super) fn new(location: &str, credential: impl Fn(&str) -> Option<String>) -> io::Result<Self> {
        let found = CREDENTIALS
            .into_iter()
            .filter_map(|name| Some((name, credential(name)?.trim().to_owned())));
        let mut access = Self {
            location: location.to_owned(),
            variables: found.collect(),
            options: Vec::new(),
            files: Vec::new(),
        };
        if let Some(ca) = access.move_to_file(CA)? {
            access.options.push(format!("--cacert={ca}"));
        }
        let key = access.move_to_file(SSH_KEYS[0])?;
        let hosts = access.move_to_file(SSH_KEYS[1])?;
        if let (Some(SftpLogin { user, host, port }), Some(key), Some(hosts)) =
            (SftpLogin::of(location), key, hosts)
        {
            access.options.push(format!(
                "--option=sftp.command=ssh -F /dev/null -i '{key}' -o 'UserKnownHostsFile={hosts}' -o StrictHostKeyChecking=yes \
                 -o IdentitiesOnly=yes -o BatchMode=yes -o ServerAliveInterval=60 -l {user} -p {port} {host} -s sftp"
            ));
        }
        Ok(access)
    }

    /// The machine's proxies and CAs apply, but none of its settings for restic or S3.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new("restic");
        let is_setting = |name: &str| name.starts_with("RESTIC_") || name.starts_with("AWS_");
        for (name, _) in env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_setting)) {
            command.env_remove(name);
        }
        command
            .env("RESTIC_REPOSITORY", self.url())
            .envs(&self.variables)
            .arg("--no-cache")
            .args(&self.options);
        command
    }

    /// Hides the credentials in a message of restic or its server.
    pub(super) fn redact(&self, message: &str) -> String {
        let secrets = [
            PASSWORD,
            REST_PASSWORD,
            "AWS_SECRET_ACCESS_KEY",
            "AWS_SESSION_TOKEN",
        ];
        let values = secrets.iter().filter_map(|name| self.variables.get(name));
        values
            .filter(|value| value.len() >= SECRET_BYTES_MIN)
            .flat_map(|value| [value.clone(), encoded(value)])
            .fold(message.replace(&self.url(), &self.location), |text, value| {
                text.replace(&value, "***")
            })
    }

    /// restic 0.14 takes the login of a REST server only in its URL.
    fn url(&self) -> String {
        match self
            .variables
            .get(REST_USER)
            .filter(|_| self.location.starts_with("rest:") && !self.location.contains('@'))
        {
            Some(user) => {
                let password = self.variables.get(REST_PASSWORD).map_or("", String::as_str);
                self.location
                    .replacen("://", &format!("://{}:{}@", encoded(user), encoded(password)), 1)
            }
            None => self.location.clone(),
        }
    }

    /// `ssh` refuses a key with carriage returns, or without a last line break.
    fn move_to_file(&mut self, key: &str) -> io::Result<Option<String>> {
        let Some(text) = self.variables.remove(key) else {
            return Ok(None);
        };
        let mut file = NamedTempFile::with_prefix("skep-restic-")?;
        writeln!(file, "{}", text.replace(['\r', '\u{feff}'], ""))?;
        let path = file.path().display().to_string();
        self.files.push(file);
        Ok(Some(path))
    }
}

fn encoded(text: &str) -> String {
    String::from_iter(form_urlencoded::byte_serialize(text.as_bytes())).replace('+', "%20")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_login_becomes_an_option_of_ssh() {
        let login = |text| SftpLogin::of(text).map(|login| (login.user, login.host, login.port));
        assert_eq!(login("sftp:north@nas:/a:b"), Some(("north", "nas", 22)));
        assert_eq!(
            login("sftp://north@[fd00::1]:2222//a"),
            Some(("north", "fd00::1", 2222))
        );
        for text in [
            "sftp:a@-oProxyCommand:/a",
            "sftp:a b@nas:/a",
            "sftp:nas:/a",
            "sftp://a:secret@nas/a",
            "sftp:a@nas:",
        ] {
            assert_eq!(login(text), None, "{text}");
        }
    }
}
