//! Finds the program under test.

use std::{
    env,
    path::{Path, PathBuf},
};

/// The binary under test: `SKEP_BIN`, or else the one built beside this test.
pub fn skep_binary() -> PathBuf {
    env::var_os("SKEP_BIN").map_or_else(|| built_program("skep"), PathBuf::from)
}

/// The program to run under `LD_PRELOAD`. `SKEP_BIN` may be static and would ignore the library, so the tests' own build replaces it.
pub fn preloadable(program: &Path) -> PathBuf {
    if program == skep_binary() {
        built_program("skep")
    } else {
        program.to_owned()
    }
}

/// The program of this name that was built with the test.
///
/// # Panics
/// If there is none.
pub fn built_program(name: &str) -> PathBuf {
    let test = env::current_exe().expect("a test knows its own path");
    let found = test
        .ancestors()
        .map(|dir| dir.join(name))
        .find(|path| path.is_file());
    found.unwrap_or_else(|| panic!("{name} is not built: `./dev test` builds it"))
}
