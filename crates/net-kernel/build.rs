//! Builds the gate (`gate/main.rs`), the program that the containers of pods start with, for the target of this crate.

use std::{env, error::Error, path::PathBuf, process::Command};

/// Neither libc nor anything else of the system is linked: the program has to run in every image.
const OPTIONS: [&str; 12] = [
    "--crate-name=gate",
    "--crate-type=bin",
    "--edition=2024",
    "-Dwarnings",
    "-Copt-level=s",
    "-Cpanic=abort",
    "-Cstrip=symbols",
    "-Cforce-unwind-tables=no",
    "-Crelocation-model=static",
    "-Ctarget-feature=+crt-static",
    "-Clink-arg=-nostartfiles",
    "-Clink-arg=-Wl,--build-id=none,-z,noseparate-code",
];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=gate");
    println!("cargo:rerun-if-env-changed=RUSTC_LINKER");
    let target = env::var("TARGET")?;
    let mut rustc = Command::new(env::var("RUSTC")?);
    rustc
        .arg("gate/main.rs")
        .args(OPTIONS)
        .arg("--target")
        .arg(&target);
    rustc
        .arg("-o")
        .arg(PathBuf::from(env::var("OUT_DIR")?).join("gate"));
    if target.contains("musl") {
        rustc.arg("-Clink-self-contained=no");
    }
    if let Ok(linker) = env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    if rustc.status()?.success() {
        Ok(())
    } else {
        Err(format!("the gate cannot be built for {target}").into())
    }
}
