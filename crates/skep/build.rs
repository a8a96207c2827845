//! Hands the manual to the compiler, and chooses the linker's options: for a fast start without optimization, and for a small program with it.

use std::{env, fs, path::PathBuf, process::Command};

/// Fold identical functions, and pack relocations: docs/develop/tuning.md#idle-memory-and-program-size
const FOR_SIZE: [&str; 2] = ["-Wl,--icf=all", "-Wl,-z,pack-relative-relocs"];

/// Succeeds only if its pointer has been relocated.
const PROBE: &str =
    r#"static TEXT: &str = "a"; fn main() { assert_eq!(*std::hint::black_box(&TEXT), "a"); }"#;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    copy_manual();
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

/// `./dev` builds the manual's archive, and names it in `SKEP_MANUAL`. Without the variable, the copy is empty.
fn copy_manual() {
    println!("cargo::rerun-if-env-changed=SKEP_MANUAL");
    let archive = env::var("SKEP_MANUAL").map(|path| {
        println!("cargo::rerun-if-changed={path}");
        fs::read(path).expect("SKEP_MANUAL names a file")
    });
    let directory = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    fs::write(directory.join("manual.tar.zst"), archive.unwrap_or_default()).expect("OUT_DIR is writable");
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
