//! The gate: `gate REPORT COMMAND [ARGUMENT...]` waits until the agent has connected the pod's `eth0`, then executes the
//! command in its own place: same process, user, environment and working directory. Where that fails it reports that on standard
//! error and in the file REPORT (empty: none), and exits like a shell: 127 for a command that is not there, else 126.

#![no_std]
#![no_main]
#![no_builtins]

mod command;
mod link;
mod report;
mod runtime;
mod start;
mod system;

use report::Line;

/// # Safety
///
/// The arguments have to be those that the kernel gave to this process.
unsafe fn run(arguments: *const *const u8, environment: *const *const u8, count: usize) -> ! {
    system::end_on_signals();
    let mut line = Line::new();
    // SAFETY: both lists end with a null pointer, and `count` is the number of arguments in front of it.
    let (report, command) = unsafe {
        let report = if count > 1 {
            *arguments.add(1)
        } else {
            c"".as_ptr().cast()
        };
        (report, arguments.add(count.min(2)))
    };
    let status = match link::wait() {
        Err(error) => {
            line.add(b"cannot watch for the pod's network: ").add_error(error);
            126
        }
        Ok(()) => {
            // SAFETY: as above.
            let failure = unsafe { command::execute(command, environment) };
            failure.describe(&mut line);
            failure.status()
        }
    };
    line.write(report);
    system::exit(status)
}

#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    system::exit(126)
}
