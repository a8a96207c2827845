//! Adapts the program to a build without optimization.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(unoptimized)");
    if std::env::var("OPT_LEVEL").is_ok_and(|level| level == "0") {
        println!("cargo::rustc-cfg=unoptimized");
        // Such a program has over half a million addresses to relocate, and tests start it thousands of times.
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
