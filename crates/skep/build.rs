//! Chooses the linker's options: for a fast start without optimization, and for a small program with it.

use std::{env, fs, path::PathBuf, process::Command};

/// Fold identical functions, and pack relocations: docs/decisions/0015-small-at-rest.md
const FOR_SIZE: [&str; 2] = ["-Wl,--icf=all", "-Wl,-z,pack-relative-relocs"];

/// Succeeds only if its pointer has been relocated.
const PROBE: &str =
    r#"static TEXT: &str = "a"; fn main() { assert_eq!(*std::hint::black_box(&TEXT), "a"); }"#;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(unoptimized)");
    if env::var("OPT_LEVEL").is_ok_and(|level| level == "0") {
        println!("cargo::rustc-cfg=unoptimized");
        // Such a program has over half a million addresses to relocate, and tests start it thousands of times.
        println!("cargo::rustc-link-arg-bins=-no-pie");
    } else if env::var("HOST") == env::var("TARGET") {
        for option in FOR_SIZE.into_iter().filter(|option| probe(option).is_some()) {
            println!("cargo::rustc-link-arg-bins={option}");
        }
    }
}

/// Links and runs a small program with the option. GNU ld folds nothing, and glibc reads packed relocations from 2.36 on.
fn probe(option: &str) -> Option<()> {
    let program = PathBuf::from(env::var_os("OUT_DIR")?).join("probe");
    let source = program.with_extension("rs");
    fs::write(&source, PROBE).ok()?;
    let flags = env::var("CARGO_ENCODED_RUSTFLAGS").ok()?;
    let mut rustc = Command::new(env::var_os("RUSTC")?);
    rustc
        .args(flags.split_terminator('\x1f'))
        .args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")))
        .arg(format!("-Clink-arg={option}"))
        .arg(source)
        .arg("-o")
        .arg(&program);
    let succeeds = |mut command: Command| command.output().is_ok_and(|output| output.status.success());
    (succeeds(rustc) && succeeds(Command::new(program))).then_some(())
}
