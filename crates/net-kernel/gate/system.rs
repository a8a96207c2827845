//! System calls of Linux on x86_64 and aarch64. Where the two differ, it is in `number`.

/// An error number of the kernel.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Error(pub(crate) i32);

impl Error {
    pub(crate) const NOT_FOUND: Self = Self(2);
    pub(crate) const INTERRUPTED: Self = Self(4);
    pub(crate) const NOT_EXECUTABLE: Self = Self(8);
    pub(crate) const DENIED: Self = Self(13);
    pub(crate) const NOT_A_DIRECTORY: Self = Self(20);
    pub(crate) const EVENTS_LOST: Self = Self(105);
}

#[cfg(target_arch = "x86_64")]
mod number {
    pub(super) const WRITE: usize = 1;
    pub(super) const RT_SIGACTION: usize = 13;
    pub(super) const SOCKET: usize = 41;
    pub(super) const SENDTO: usize = 44;
    pub(super) const RECVFROM: usize = 45;
    pub(super) const BIND: usize = 49;
    pub(super) const EXECVE: usize = 59;
    pub(super) const EXIT_GROUP: usize = 231;
    pub(super) const OPENAT: usize = 257;
    pub(super) const FACCESSAT: usize = 269;
}

#[cfg(target_arch = "aarch64")]
mod number {
    pub(super) const FACCESSAT: usize = 48;
    pub(super) const OPENAT: usize = 56;
    pub(super) const WRITE: usize = 64;
    pub(super) const EXIT_GROUP: usize = 94;
    pub(super) const RT_SIGACTION: usize = 134;
    pub(super) const SOCKET: usize = 198;
    pub(super) const BIND: usize = 200;
    pub(super) const SENDTO: usize = 206;
    pub(super) const RECVFROM: usize = 207;
    pub(super) const EXECVE: usize = 221;
}

/// The current directory, for calls that take the descriptor of one.
const HERE: usize = -100_isize as usize;

/// # Safety
///
/// The arguments have to be what the kernel expects of this call.
unsafe fn call(number: usize, arguments: [usize; 6]) -> Result<usize, Error> {
    let [a, b, c, d, e, f] = arguments;
    let result: isize;
    // SAFETY: the caller vouches for the arguments; the kernel keeps all registers but those named.
    #[cfg(target_arch = "x86_64")]
    unsafe {
        core::arch::asm!(
            "syscall",
            inlateout("rax") number => result,
            in("rdi") a, in("rsi") b, in("rdx") c, in("r10") d, in("r8") e, in("r9") f,
            lateout("rcx") _, lateout("r11") _,
            options(nostack),
        );
    }
    // SAFETY: as above.
    #[cfg(target_arch = "aarch64")]
    unsafe {
        core::arch::asm!(
            "svc 0",
            in("x8") number,
            inlateout("x0") a => result,
            in("x1") b, in("x2") c, in("x3") d, in("x4") e, in("x5") f,
            options(nostack),
        );
    }
    if result < 0 {
        Err(Error(-result as i32))
    } else {
        Ok(result as usize)
    }
}

pub(crate) fn exit(status: i32) -> ! {
    loop {
        // SAFETY: ends the process.
        let _ = unsafe { call(number::EXIT_GROUP, [status as usize, 0, 0, 0, 0, 0]) };
    }
}

/// Signals that ask a program to end, do so: the kernel ignores them for the first process of a container, unless it handles
/// them. The command starts with the kernel's defaults again.
pub(crate) fn end_on_signals() {
    const SIGNALS: [usize; 8] = [1, 2, 3, 10, 12, 15, 30, 37];
    const RESTORER: usize = 0x0400_0000;
    extern "C" fn end(signal: i32) -> ! {
        exit(128 + signal)
    }
    let end = end as extern "C" fn(i32) -> ! as usize;
    // Handler, flags, where the handler returns to (it does not), signals that wait meanwhile.
    let action = [end, RESTORER, end, 0];
    for signal in SIGNALS {
        // SAFETY: the kernel reads the action, whose size of the set of signals is 8 bytes.
        let _ = unsafe {
            call(
                number::RT_SIGACTION,
                [signal, action.as_ptr() as usize, 0, 8, 0, 0],
            )
        };
    }
}

/// Opens a netlink socket that gets the events of the groups.
pub(crate) fn netlink(protocol: usize, groups: u32) -> Result<usize, Error> {
    const FAMILY: u32 = 16;
    const RAW_CLOSE_ON_EXEC: usize = 3 | 0o2_000_000;
    let address = [FAMILY, 0, groups];
    // SAFETY: the kernel reads the address, which has the stated length.
    unsafe {
        let socket = call(
            number::SOCKET,
            [FAMILY as usize, RAW_CLOSE_ON_EXEC, protocol, 0, 0, 0],
        )?;
        call(number::BIND, [socket, address.as_ptr() as usize, 12, 0, 0, 0])?;
        Ok(socket)
    }
}

pub(crate) fn send(socket: usize, bytes: &[u8]) -> Result<usize, Error> {
    // SAFETY: the kernel reads the bytes.
    unsafe {
        call(
            number::SENDTO,
            [socket, bytes.as_ptr() as usize, bytes.len(), 0, 0, 0],
        )
    }
}

pub(crate) fn receive(socket: usize, buffer: &mut [u8]) -> Result<usize, Error> {
    // SAFETY: the kernel writes into the buffer.
    unsafe {
        call(
            number::RECVFROM,
            [socket, buffer.as_mut_ptr() as usize, buffer.len(), 0, 0, 0],
        )
    }
}

pub(crate) fn write(file: usize, bytes: &[u8]) -> Result<usize, Error> {
    // SAFETY: the kernel reads the bytes.
    unsafe {
        call(
            number::WRITE,
            [file, bytes.as_ptr() as usize, bytes.len(), 0, 0, 0],
        )
    }
}

/// Opens a file that is there for writing, without what it has.
///
/// # Safety
///
/// The path has to end with a null byte.
pub(crate) unsafe fn open(path: *const u8) -> Result<usize, Error> {
    const WRITE_EMPTIED_CLOSE_ON_EXEC: usize = 0o1 | 0o1_000 | 0o2_000_000;
    // SAFETY: the caller vouches for the path.
    unsafe {
        call(
            number::OPENAT,
            [HERE, path as usize, WRITE_EMPTIED_CLOSE_ON_EXEC, 0, 0, 0],
        )
    }
}

/// Whether this process may execute the file.
///
/// # Safety
///
/// The path has to end with a null byte.
pub(crate) unsafe fn may_execute(path: *const u8) -> bool {
    const EXECUTE: usize = 1;
    // SAFETY: the caller vouches for the path.
    unsafe { call(number::FACCESSAT, [HERE, path as usize, EXECUTE, 0, 0, 0]) }.is_ok()
}

/// Replaces this program. Comes back only where that fails.
///
/// # Safety
///
/// The path and all texts have to end with a null byte, both lists with a null pointer.
pub(crate) unsafe fn execute(
    path: *const u8,
    arguments: *const *const u8,
    environment: *const *const u8,
) -> Error {
    // SAFETY: the caller vouches for all three.
    let result = unsafe {
        call(
            number::EXECVE,
            [path as usize, arguments as usize, environment as usize, 0, 0, 0],
        )
    };
    result.err().unwrap_or(Error(0))
}
