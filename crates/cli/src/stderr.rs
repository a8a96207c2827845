//! `eprint!` and `eprintln!` with control characters escaped. Errors, warnings and progress quote objects that other users
//! wrote; replacing the standard macros leaves no call that could forget it. Nor do they panic if nobody reads any more.

macro_rules! eprint {
    ($($argument:tt)*) => {
        $crate::output::write_error(&::std::format!($($argument)*))
    };
}

macro_rules! eprintln {
    () => {
        eprint!("\n")
    };
    ($($argument:tt)*) => {
        eprint!("{}\n", ::std::format_args!($($argument)*))
    };
}
