//! `skep install --docs`: writes man pages, shell completions and the manual below a directory such as `/usr/local/share`.

use std::{fs, io, path::Path};

use anyhow::Context as _;
use clap::{Command, CommandFactory};
use skep_cli::output;

use crate::{MANUAL, cli::Cli, commands::completion};

const COMPLETIONS: [(&str, &str, &str); 3] = [
    ("bash", "bash-completion/completions", "skep"),
    ("zsh", "zsh/site-functions", "_skep"),
    ("fish", "fish/vendor_completions.d", "skep.fish"),
];

pub(super) fn write(share: &Path) -> anyhow::Result<()> {
    fill(&share.join("man/man1"), "man pages", |directory| {
        let mut command = Cli::command().disable_help_subcommand(true);
        command.build();
        write_man_pages(&command, directory)
    })?;
    for (shell, directory, name) in COMPLETIONS {
        fill(
            &share.join(directory),
            &format!("completions for {shell}"),
            |directory| fs::write(directory.join(name), completion::script(shell)),
        )?;
    }
    if MANUAL.is_empty() {
        output::write_error("warning: this program was built without the manual: read docs/ in its source\n");
        return Ok(());
    }
    fill(&share.join("doc/skep/manual"), "the manual", |directory| {
        tar::Archive::new(zstd::Decoder::new(MANUAL)?).unpack(directory)
    })
}

fn fill(directory: &Path, what: &str, write: impl Fn(&Path) -> io::Result<()>) -> anyhow::Result<()> {
    let shown = directory.display();
    fs::create_dir_all(directory)
        .and_then(|()| write(directory))
        .with_context(|| {
            format!("cannot write {what} to {shown}: use sudo, or give --docs another directory")
        })?;
    output::write(&format!("wrote {what} to {shown}\n"))?;
    Ok(())
}

fn write_man_pages(command: &Command, directory: &Path) -> io::Result<()> {
    let page = clap_mangen::Man::new(command.clone()).source(concat!("skep ", env!("CARGO_PKG_VERSION")));
    page.generate_to(directory)?;
    let mut visible = command
        .get_subcommands()
        .filter(|subcommand| !subcommand.is_hide_set());
    visible.try_for_each(|subcommand| write_man_pages(subcommand, directory))
}
