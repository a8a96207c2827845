//! `eprint!` and `eprintln!` with control characters escaped. Errors, warnings and progress quote objects that other users
//! wrote; replacing the standard macros leaves no call that could forget it.

macro_rules! eprint {
    ($($argument:tt)*) => {
        ::std::eprint!("{}", ::skep_api::terminal::escape(&::std::format!($($argument)*)))
    };
}

macro_rules! eprintln {
    () => {
        ::std::eprintln!()
    };
    ($($argument:tt)*) => {
        ::std::eprintln!("{}", ::skep_api::terminal::escape(&::std::format!($($argument)*)))
    };
}
