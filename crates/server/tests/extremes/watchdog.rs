//! Ends the test, with the seed and its documents, on a panic of any thread and beyond the limits of time and memory.

use std::{
    fs,
    io::{self, Write},
    panic, process,
    sync::{Arc, Mutex, PoisonError},
    thread,
    time::Duration,
};

use serde_json::Value;

/// Processor time of one seed, in ticks of 10 ms. Unlike the wall clock, it does not depend on other tests.
const TICKS_MAX: u64 = 2000;

const RESIDENT_KIB_MAX: u64 = 512 << 10;

/// The most characters of a document that a failure prints.
const SHOWN_CHARS_MAX: usize = 4000;

#[derive(Default)]
struct Case {
    name: String,
    began_at_ticks: u64,
    admitted: Vec<Value>,
    /// The document that admission saw last.
    latest: Value,
}

pub(crate) struct Watchdog(Arc<Mutex<Case>>);

impl Watchdog {
    pub(crate) fn start() -> Self {
        let case = Arc::<Mutex<Case>>::default();
        let hooked = Arc::clone(&case);
        let watched = Arc::clone(&case);
        panic::set_hook(Box::new(move |panic| fail(&hooked, &panic.to_string())));
        thread::spawn(move || {
            loop {
                let began = watched.lock().unwrap().began_at_ticks;
                if ticks() - began > TICKS_MAX {
                    fail(&watched, "it takes more than 20 s of processor time");
                } else if resident_kib() > RESIDENT_KIB_MAX {
                    fail(&watched, "it takes more than 512 MiB of memory");
                }
                thread::park_timeout(Duration::from_millis(20));
            }
        });
        Self(case)
    }

    pub(crate) fn begin(&self, name: String) {
        // A failed allocation or an overflow of the stack aborts without the hook, and loses what `eprintln!` has captured.
        writeln!(io::stderr(), "{name}").ok();
        *self.0.lock().unwrap() = Case {
            name,
            began_at_ticks: ticks(),
            ..Case::default()
        };
    }

    pub(crate) fn admitting(&self, document: &Value) {
        self.0.lock().unwrap().latest.clone_from(document);
    }

    pub(crate) fn admitted(&self, document: &Value) {
        self.0.lock().unwrap().admitted.push(document.clone());
    }
}

/// Writes past the test harness, which would lose captured output at the exit.
fn fail(case: &Mutex<Case>, why: &str) -> ! {
    let case = case.lock().unwrap_or_else(PoisonError::into_inner);
    for document in case.admitted.iter().chain([&case.latest]) {
        let _ = writeln!(io::stderr(), "{:.SHOWN_CHARS_MAX$}", document.to_string());
    }
    let _ = writeln!(io::stderr(), "{} fails: {why}", case.name);
    process::exit(101)
}

/// User and system time of this process.
fn ticks() -> u64 {
    let stat = fs::read_to_string("/proc/self/stat").unwrap();
    let fields = stat.rsplit_once(')').unwrap().1.split_whitespace();
    fields
        .skip(11)
        .take(2)
        .map(|field| field.parse::<u64>().unwrap())
        .sum()
}

fn resident_kib() -> u64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find(|line| line.starts_with("VmRSS:")).unwrap();
    line.split_whitespace().nth(1).unwrap().parse().unwrap()
}
