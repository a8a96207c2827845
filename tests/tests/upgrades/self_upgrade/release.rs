//! Releases to upgrade to: scripts that run the program under test by another name, and can misbehave first.

use std::{fs, path::Path, process::Command};

use skep_image_registry::Platform;
use skep_tests::released;

/// Bundles the release `name` beside the client's `config`. Its program runs the shell code `prelude` at every start, also
/// for `--version`.
pub(crate) fn bundle(config: &Path, name: &str, prelude: &str) -> String {
    let skep = released::under_test();
    let script = config.with_file_name(name);
    fs::write(
        &script,
        format!(
            "#!/bin/bash\n{prelude}\nexec -a release-{name} '{}' \"$@\"\n",
            skep.display()
        ),
    )
    .expect("a writable directory");
    let bundle = format!("{}.bundle", script.display());
    let program = format!("{}={}", Platform::host().architecture, script.display());
    let mut create = Command::new(skep);
    create
        .args(["bundle", "create", "--program", &program, "-o", &bundle])
        .env("SKEP_CONFIG", config);
    let output = create.output().expect("skep is built");
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    bundle
}

/// The release that runs as the daemon of this directory, by the process table; `None` if only the installed program does.
pub(crate) fn running(data_dir: &Path) -> Option<String> {
    let ending = format!("\0--data-dir\0{}\0", data_dir.display());
    fs::read_dir("/proc")
        .expect("the process table")
        .flatten()
        .find_map(|process| {
            let line = fs::read_to_string(process.path().join("cmdline")).ok()?;
            let (name, _) = line
                .strip_suffix(&ending)?
                .strip_prefix("release-")?
                .split_once('\0')?;
            Some(name.to_owned())
        })
}

/// The backups that the server of this directory took before upgrades.
pub(crate) fn backups(data_dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(data_dir.join("server/backups"))
        .expect("a backup was taken")
        .flatten();
    let paths = entries.map(|entry| entry.path().display().to_string());
    paths.filter(|path| path.contains("before-upgrade-")).collect()
}
