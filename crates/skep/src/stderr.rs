//! `eprint!` and `eprintln!` as in `skep_cli`: they escape control characters, and do not panic if nobody reads any more.

macro_rules! eprint {
    ($($argument:tt)*) => {
        ::skep_cli::output::write_error(&::std::format!($($argument)*))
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
