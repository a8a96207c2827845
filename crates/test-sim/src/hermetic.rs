//! Isolates a thread from the machine's clock, randomness and disk space: they follow from a seed and from simulated time,
//! and disks are always half full.
//!
//! Replaces the C library's `getrandom`, `syscall`, `clock_gettime` and `statvfs`, which everything in the process uses:
//! `rand`, `uuid`, the keys of hash maps, cryptography, the order of branches in `select!`, `SystemTime`. Threads that are
//! not part of a simulation get the real ones.
//!
//! If an isolated thread waits for another one, it waits in real time, and simulated time stands still.

#![expect(
    unsafe_code,
    reason = "functions of the C library can be replaced in no other way"
)]

use std::{
    cell::Cell,
    ffi::CStr,
    mem::transmute,
    ptr,
    sync::atomic::{AtomicBool, AtomicPtr, AtomicU64, Ordering::Relaxed},
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use libc::{c_char, c_int, c_long, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};
use rand::TryRng as _;
use tokio::time::Instant;

/// The wall clock at the beginning of a simulation: 2026-01-01T00:00:00Z.
const EPOCH: Duration = Duration::from_secs(1_767_225_600);

/// The monotonic clock at the beginning.
const UP: Duration = Duration::from_secs(1000);

/// Number of 4 KiB blocks, and of inodes, on a disk; half of them are free.
const DISK_BLOCKS: u64 = 1 << 24;
const DISK_FILES: u64 = 1 << 22;

/// The longest delay of a thread in nanoseconds; one occurs at one of `LAG_ONE_OF` opportunities.
const LAG_NANOS: u64 = 2_000_000;
const LAG_ONE_OF: u64 = 16;

static LAGS: AtomicBool = AtomicBool::new(false);
static LAGGED: AtomicU64 = AtomicU64::new(0);

thread_local! {
    /// State of the thread's random number generator; `None` for the machine's randomness.
    static RNG_STATE: Cell<Option<u64>> = const { Cell::new(None) };
    /// The beginning of simulated time; `None` for the machine's clock.
    static BEGAN: Cell<Option<Instant>> = const { Cell::new(None) };
    /// How far the wall clock is ahead.
    static AHEAD: Cell<Duration> = const { Cell::new(Duration::ZERO) };
    /// Set while the clock is being read.
    static READING: Cell<bool> = const { Cell::new(false) };
    /// The simulated time that was read last.
    static LAST: Cell<Duration> = const { Cell::new(Duration::ZERO) };
}

/// Derives this thread's randomness from `seed`. To be called before anything random is used.
pub(crate) fn seal_randomness(seed: u64) {
    RNG_STATE.set(Some(seed));
}

/// Replaces this thread's clock by that of its runtime.
pub(crate) fn seal_clock() {
    BEGAN.set(Some(Instant::now()));
}

/// Sets this thread's wall clock ahead; the monotonic clock is not affected.
pub(crate) fn set_ahead(ahead: Duration) {
    AHEAD.set(ahead);
}

/// How far this thread's wall clock is ahead.
pub(crate) fn ahead() -> Duration {
    AHEAD.get()
}

/// Delays threads outside of simulations now and then, when they read the clock or wait for another thread.
pub(crate) fn lag() {
    LAGS.store(true, Relaxed);
}

/// Delays the current thread, if it is outside of simulations and delays are enabled.
fn inject_lag() {
    if !LAGS.load(Relaxed) || RNG_STATE.get().is_some() {
        return;
    }
    let random = next(LAGGED.fetch_add(1, Relaxed));
    if !random.is_multiple_of(LAG_ONE_OF) {
        return;
    }
    let long = timespec {
        tv_sec: 0,
        tv_nsec: c_long::try_from(random / LAG_ONE_OF % LAG_NANOS).unwrap_or(0),
    };
    // SAFETY: the duration is readable, and the pointer for the remainder may be null.
    unsafe { libc::nanosleep(&raw const long, ptr::null_mut()) };
}

/// Simulated time since [`seal_clock`].
pub(crate) fn elapsed() -> Duration {
    BEGAN.get().map_or(Duration::ZERO, |began| began.elapsed())
}

/// # Panics
/// If the isolation does not work: results would not be reproducible.
pub(crate) fn check() {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    assert!(
        since >= EPOCH && since < EPOCH + Duration::from_secs(3600),
        "the clock is the machine's"
    );
    assert_eq!(
        Instant::from_std(std::time::Instant::now()),
        Instant::now(),
        "the runtime's clock is the machine's"
    );
    assert_eq!(space(), Some(DISK_BLOCKS / 2), "the disk is the machine's");
    let draws: [&dyn Fn(); 2] = [
        // Randomness through the system call, and through a symbol that is looked up.
        &|| drop(skep_pki::KeyPairFile::generate()),
        &|| assert!(rand::rngs::SysRng.try_next_u64().is_ok()),
    ];
    for (number, draw) in draws.iter().enumerate() {
        let before = RNG_STATE.get();
        draw();
        assert!(
            RNG_STATE.get() != before,
            "the randomness is the machine's: {number}"
        );
    }
}

/// The number of free blocks, as the program sees it.
fn space() -> Option<u64> {
    // SAFETY: zeros are a value of this plain data.
    let mut stats = unsafe { std::mem::zeroed::<libc::statvfs>() };
    // SAFETY: the path ends with zero, and there is room for the answer.
    let answer = unsafe { libc::statvfs(c"/".as_ptr(), &raw mut stats) };
    (answer == 0).then_some(stats.f_bavail)
}

/// The SplitMix64 generator.
fn next(seed: u64) -> u64 {
    let z = (seed ^ (seed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

fn fill(buffer: &mut [u8], mut seed: u64) -> u64 {
    for chunk in buffer.chunks_mut(8) {
        seed = seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
        chunk.copy_from_slice(&next(seed).to_le_bytes()[..chunk.len()]);
    }
    seed
}

/// Simulated time, if this thread has it. It stands still until the thread's runtime exists, whose clock starts at the time
/// of its creation.
fn simulated() -> Option<Duration> {
    RNG_STATE.get()?;
    let Some(began) = BEGAN.get() else {
        return Some(Duration::ZERO);
    };
    if !READING.replace(true) {
        LAST.set(began.elapsed());
        READING.set(false);
    }
    Some(LAST.get())
}

/// The signature of the C library's `syscall`, which takes more arguments than most system calls need.
type Syscall = unsafe extern "C" fn(c_long, c_long, c_long, c_long, c_long, c_long, c_long) -> c_long;

/// Looks up the C library's own function.
fn real(name: &CStr, found: &AtomicPtr<c_void>) -> *mut c_void {
    if found.load(Relaxed).is_null() {
        // SAFETY: the name ends with zero.
        found.store(unsafe { libc::dlsym(libc::RTLD_NEXT, name.as_ptr()) }, Relaxed);
    }
    found.load(Relaxed)
}

fn real_syscall() -> Syscall {
    static FOUND: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
    // SAFETY: this is what the C library calls by that name, and it cannot do without.
    unsafe { transmute::<*mut c_void, Syscall>(real(c"syscall", &FOUND)) }
}

/// Converts the deadline of a wait from simulated to real time; `None` if there is no deadline.
///
/// # Safety
/// The arguments are those of the system call `futex`.
unsafe fn real_deadline(operation: c_long, deadline: c_long) -> Option<timespec> {
    let operation = c_int::try_from(operation).ok()?;
    let is_absolute = operation & libc::FUTEX_CMD_MASK == libc::FUTEX_WAIT_BITSET;
    if !is_absolute || operation & libc::FUTEX_CLOCK_REALTIME != 0 || deadline == 0 {
        return None;
    }
    let now = UP + simulated()?;
    // SAFETY: an operation of this kind has a time here, or zero.
    let deadline = duration(unsafe { *(deadline as *const timespec) });
    let mut clock = timespec {
        tv_sec: 0,
        tv_nsec: 0,
    };
    // SAFETY: there is room for the answer.
    unsafe {
        real_syscall()(
            libc::SYS_clock_gettime,
            c_long::from(libc::CLOCK_MONOTONIC),
            &raw mut clock as c_long,
            0,
            0,
            0,
            0,
        )
    };
    Some(time_of(duration(clock) + deadline.saturating_sub(now)))
}

fn duration(time: timespec) -> Duration {
    Duration::new(
        time.tv_sec.try_into().unwrap_or(0),
        time.tv_nsec.try_into().unwrap_or(0),
    )
}

fn time_of(duration: Duration) -> timespec {
    timespec {
        tv_sec: duration.as_secs().try_into().unwrap_or(0),
        tv_nsec: duration.subsec_nanos().into(),
    }
}

/// Fills the buffer with random bytes; `None` if this thread uses the machine's randomness.
///
/// # Safety
/// `buffer` has `length` bytes.
unsafe fn draw(buffer: *mut u8, length: usize) -> Option<()> {
    let seed = RNG_STATE.get()?;
    if length > 0 {
        // SAFETY: the caller names the buffer's length.
        RNG_STATE.set(Some(fill(
            unsafe { std::slice::from_raw_parts_mut(buffer, length) },
            seed,
        )));
    }
    Some(())
}

/// Replaces the C library's function.
///
/// # Safety
/// As there: `buffer` has `length` bytes.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
    // SAFETY: the arguments are passed on as they are.
    unsafe {
        syscall(
            libc::SYS_getrandom,
            buffer as c_long,
            length as c_long,
            c_long::from(flags),
            0,
            0,
            0,
        ) as ssize_t
    }
}

/// Replaces the C library's function.
///
/// # Safety
/// As there: the arguments are those of the system call.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn syscall(
    number: c_long,
    a: c_long,
    b: c_long,
    c: c_long,
    d: c_long,
    e: c_long,
    f: c_long,
) -> c_long {
    // SAFETY: the first two arguments of this call are a buffer and its length.
    if number == libc::SYS_getrandom && unsafe { draw(a as *mut u8, b as usize) }.is_some() {
        return b;
    }
    if number == libc::SYS_futex {
        inject_lag();
    }
    // SAFETY: the arguments are those of this call.
    if number == libc::SYS_futex
        && let Some(deadline) = unsafe { real_deadline(b, d) }
    {
        // SAFETY: the arguments are passed on as they are, but for the time.
        return unsafe { real_syscall()(number, a, b, c, &raw const deadline as c_long, e, f) };
    }
    // SAFETY: the arguments are passed on as they are.
    unsafe { real_syscall()(number, a, b, c, d, e, f) }
}

/// Replaces the C library's function.
///
/// # Safety
/// As there: `path` is zero-terminated, and `stats` can be written to.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn statvfs(path: *const c_char, stats: *mut libc::statvfs) -> c_int {
    type Statvfs = unsafe extern "C" fn(*const c_char, *mut libc::statvfs) -> c_int;
    static FOUND: AtomicPtr<c_void> = AtomicPtr::new(ptr::null_mut());
    if RNG_STATE.get().is_none() {
        // SAFETY: this is what the C library calls by that name; the arguments are passed on as they are.
        return unsafe { transmute::<*mut c_void, Statvfs>(real(c"statvfs", &FOUND))(path, stats) };
    }
    // SAFETY: zeros are a value of this plain data.
    let mut disk = unsafe { std::mem::zeroed::<libc::statvfs>() };
    (disk.f_bsize, disk.f_frsize) = (4096, 4096);
    (disk.f_blocks, disk.f_bfree, disk.f_bavail) = (DISK_BLOCKS, DISK_BLOCKS / 2, DISK_BLOCKS / 2);
    (disk.f_files, disk.f_ffree, disk.f_favail) = (DISK_FILES, DISK_FILES / 2, DISK_FILES / 2);
    // SAFETY: the caller lets it be written to.
    unsafe { stats.write(disk) };
    0
}

/// Replaces the C library's function.
///
/// # Safety
/// As there: `time` can be written to.
#[unsafe(no_mangle)]
pub(crate) unsafe extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    inject_lag();
    // SAFETY: the arguments are passed on as they are.
    let real = || unsafe {
        real_syscall()(
            libc::SYS_clock_gettime,
            c_long::from(clock),
            time as c_long,
            0,
            0,
            0,
            0,
        ) as c_int
    };
    let Some(elapsed) = simulated() else { return real() };
    let now = match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => EPOCH + elapsed + ahead(),
        libc::CLOCK_MONOTONIC | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_BOOTTIME => UP + elapsed,
        _ => return real(),
    };
    // SAFETY: the caller lets it be written to.
    unsafe { time.write(time_of(now)) };
    0
}

#[cfg(test)]
mod tests {
    use std::{thread, time::Instant as Clock};

    use super::*;

    /// Runs `work` on an isolated thread, in simulated time.
    fn cut_off<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
        let thread = thread::spawn(|| {
            seal_randomness(1);
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_all()
                .start_paused(true)
                .build()
                .unwrap();
            runtime.block_on(async {
                seal_clock();
                check();
                work()
            })
        });
        thread.join().unwrap()
    }

    #[test]
    fn a_wait_for_another_thread_takes_the_machines_time_and_none_that_is_simulated() {
        let began = Clock::now();
        let elapsed = cut_off(|| {
            thread::park_timeout(Duration::from_millis(50));
            elapsed()
        });
        assert_eq!(elapsed, Duration::ZERO);
        let took = began.elapsed();
        assert!(took >= Duration::from_millis(50), "{took:?}");
        assert!(took < Duration::from_secs(30), "{took:?}");
    }

    #[test]
    fn threads_that_are_not_cut_off_see_the_machine() {
        assert!(cut_off(|| thread::spawn(|| RNG_STATE.get()).join().unwrap()).is_none());
        assert_ne!(space(), None);
        let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
        assert_ne!(since, EPOCH);
    }
}
