//! Reads passphrases from a file, standard input or a terminal without echo.

use std::{
    io::{self, IsTerminal},
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use clap::Args;
use skep_cli::secret_input::{line, typed};
use skep_client::text::read_text;
use skep_pki::{KeyFile, Keys, tpm::MachineKey};

/// The source of a passphrase.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct PassphraseArgs {
    /// Read the passphrase from the first line of this file, - for standard input [default: prompt]
    #[arg(long, value_name = "FILE")]
    pub(crate) passphrase_file: Option<PathBuf>,
}

impl PassphraseArgs {
    /// Reads the passphrase from the file, the terminal, or the next line of standard input.
    ///
    /// # Errors
    /// If there is none.
    pub(crate) fn read(&self, prompt: &str) -> anyhow::Result<String> {
        read(self.passphrase_file.as_deref(), prompt)
    }

    /// Reads a new passphrase; on a terminal it has to be repeated.
    ///
    /// # Errors
    /// If there is none, or the two differ.
    pub(crate) fn read_new(&self, prompt: &str) -> anyhow::Result<String> {
        let first = self.read(prompt)?;
        let typed = self.passphrase_file.is_none() && io::stdin().is_terminal();
        if typed && self.read("The same again: ")? != first {
            bail!("the two passphrases differ: nothing was changed");
        }
        Ok(first)
    }
}

/// Reads a passphrase from a file or the terminal.
///
/// # Errors
/// If there is none.
pub(crate) fn read(file: Option<&Path>, prompt: &str) -> anyhow::Result<String> {
    let text = match file {
        Some(path) if path != Path::new("-") => read_text(path)?,
        None if io::stdin().is_terminal() => typed(prompt)?,
        _ => line()?,
    };
    let passphrase = text.lines().next().unwrap_or_default();
    if passphrase.is_empty() {
        bail!("the passphrase is empty: type it, or name a file with --passphrase-file");
    }
    Ok(passphrase.to_owned())
}

/// Reads the recovery key of `skep install --tpm` from a file, or with `-` from standard input.
///
/// # Errors
/// If there is none, or it is malformed.
pub(crate) fn recovery_key(file: &Path) -> anyhow::Result<MachineKey> {
    let text = if file != Path::new("-") {
        read_text(file)?
    } else if io::stdin().is_terminal() {
        typed("Recovery key: ")?
    } else {
        line()?
    };
    Ok(text.parse()?)
}

/// The encryption keys of the server with this data directory, created if they do not exist. Asks for the passphrase if one is
/// set.
///
/// # Errors
/// If the file cannot be used, or the passphrase is wrong.
pub(crate) async fn keys_of(data_dir: &Path, passphrase: &PassphraseArgs) -> anyhow::Result<Keys> {
    let path = skep_server::key_file(data_dir);
    std::fs::create_dir_all(data_dir).with_context(|| format!("cannot use {}", data_dir.display()))?;
    unlock(KeyFile::open(&path)?, passphrase).await
}

/// The keys of a file. Asks for the passphrase if one is set.
///
/// # Errors
/// If it is wrong.
pub(crate) async fn unlock(file: KeyFile, passphrase: &PassphraseArgs) -> anyhow::Result<Keys> {
    let given = match &file {
        KeyFile::Locked(_) => Some(passphrase.read("Passphrase of this server's key: ")?),
        KeyFile::Open(_) => None,
    };
    let unlock = move || file.unlock(given.as_deref());
    Ok(tokio::task::spawn_blocking(unlock).await??)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_line_of_a_file_is_the_passphrase() {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("p");
        std::fs::write(&file, "straw and mud\nnot this\n").unwrap();
        assert_eq!(read(Some(&file), "").unwrap(), "straw and mud");
        std::fs::write(&file, "\n").unwrap();
        let error = read(Some(&file), "").unwrap_err().to_string();
        assert!(error.contains("--passphrase-file"), "{error}");
    }
}
