//! The rights with which a container's files are accessed: those of a command that `exec` starts in it.

#![expect(
    unsafe_code,
    reason = "the C library changes the ids of all threads, and has no capset"
)]

use std::{io, thread};

use nix::{errno::Errno, libc, sys::prctl, unistd::geteuid};

/// `CAP_CHOWN`, `CAP_DAC_OVERRIDE`, `CAP_DAC_READ_SEARCH`, `CAP_FOWNER` and `CAP_FSETID`.
const FILE_CAPABILITIES: u64 = 0b1_1111;
const CAPABILITY_VERSION_3: u32 = 0x2008_0522;
const UNCHANGED: libc::c_long = -1;

/// Ids as the node sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct User {
    pub(super) uid: u32,
    pub(super) gid: u32,
    groups: Vec<u32>,
    capabilities: u32,
}

impl User {
    /// From the files `status` and `uid_map` of a container's main process. `configured` is the uid in the container's
    /// configuration, if it is known: an entry point may start as root and drop its rights, while `exec` still gives root.
    pub(super) fn parse(status: &str, uid_map: &str, configured: Option<u32>) -> Option<Self> {
        let field = |name: &str| status.lines().find_map(|line| line.strip_prefix(name));
        let mapped = configured.and_then(|inside| {
            uid_map.lines().find_map(|range| match numbers(range)[..] {
                [first, outside, count] => {
                    outside.checked_add(inside.checked_sub(first).filter(|n| *n < count)?)
                }
                _ => None,
            })
        });
        let uid = mapped.or(numbers(field("Uid:")?).first().copied())?;
        let bounding = u64::from_str_radix(field("CapBnd:")?.trim(), 16).ok()?;
        // Capabilities within a user namespace are none on the node.
        let is_root = uid == 0 && numbers(uid_map) == [0, 0, u32::MAX];
        Some(Self {
            uid,
            gid: *numbers(field("Gid:")?).first()?,
            groups: numbers(field("Groups:")?),
            capabilities: if is_root {
                (bounding & FILE_CAPABILITIES) as u32
            } else {
                0
            },
        })
    }

    /// Runs blocking work as this user, on a thread that ends with it.
    pub(super) fn run<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        // An agent without root reaches only the containers of its own user.
        if !geteuid().is_root() {
            return work();
        }
        thread::scope(|scope| {
            let thread = thread::Builder::new().spawn_scoped(scope, || {
                // A change of ids resets this flag of the whole process to `fs.suid_dumpable`.
                let is_dumpable = prctl::get_dumpable()?;
                let assumed = self.assume();
                prctl::set_dumpable(is_dumpable)?;
                assumed
                    .map_err(|error| io::Error::other(format!("cannot act as user {}: {error}", self.uid)))?;
                work()
            })?;
            thread
                .join()
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Changes the calling thread for good. Its real uid stays, so that the user cannot send it signals.
    fn assume(&self) -> nix::Result<()> {
        let mut header = [CAPABILITY_VERSION_3, 0];
        // Effective, permitted and inheritable, for the lower and the upper 32 capabilities.
        let mut sets = [0u32; 6];
        let uid = libc::c_long::from(self.uid);
        let gid = libc::c_long::from(self.gid);
        // SAFETY: the pointers are to live arrays of the lengths that these calls read and write.
        unsafe {
            Errno::result(libc::syscall(
                libc::SYS_setgroups,
                self.groups.len(),
                self.groups.as_ptr(),
            ))?;
            Errno::result(libc::syscall(libc::SYS_setresgid, UNCHANGED, gid, UNCHANGED))?;
            Errno::result(libc::syscall(libc::SYS_setresuid, UNCHANGED, uid, UNCHANGED))?;
            Errno::result(libc::syscall(
                libc::SYS_capget,
                header.as_mut_ptr(),
                sets.as_mut_ptr(),
            ))?;
            let kept = self.capabilities & sets[1];
            sets = [kept, kept, 0, 0, 0, 0];
            Errno::result(libc::syscall(
                libc::SYS_capset,
                header.as_mut_ptr(),
                sets.as_ptr(),
            ))
            .map(drop)
        }
    }
}

fn numbers(text: &str) -> Vec<u32> {
    text.split_whitespace()
        .filter_map(|word| word.parse().ok())
        .collect()
}

#[cfg(test)]
mod tests {
    use std::{
        fs::{self, Permissions},
        os::unix::fs::{PermissionsExt, chown},
    };

    use super::*;

    const UNMAPPED: &str = "0 0 4294967295\n";

    /// The user of a container whose main process has the uid 1000.
    fn user(configured: Option<u32>, bounding: &str, uid_map: &str) -> User {
        let status = format!("Uid:\t1000\t1000\nGid:\t1000\t1000\nGroups:\t77 \nCapBnd:\t{bounding}\n");
        User::parse(&status, uid_map, configured).unwrap()
    }

    #[test]
    fn files_are_read_with_the_ids_and_capabilities_of_the_container() {
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), Permissions::from_mode(0o755)).unwrap();
        let files = [
            ("root", 0, 0),
            ("own", 1000, 0),
            ("group", 5, 77),
            ("other", 5, 5),
        ];
        for (name, uid, gid) in files {
            let path = dir.path().join(name);
            fs::write(&path, "").unwrap();
            fs::set_permissions(&path, Permissions::from_mode(0o660)).unwrap();
            chown(&path, Some(uid), Some(gid)).unwrap();
        }
        let readable = |user: User| {
            let may_read = |name: &&str| user.run(|| fs::read(dir.path().join(name))).is_ok();
            Vec::from_iter(files.map(|file| file.0).into_iter().filter(may_read)).join(" ")
        };
        assert_eq!(readable(user(None, "a80425fb", UNMAPPED)), "own group");
        assert_eq!(readable(user(Some(0), "0", UNMAPPED)), "root group");
        assert_eq!(
            readable(user(Some(0), "a80425fb", UNMAPPED)),
            "root own group other"
        );
        assert_eq!(readable(user(Some(0), "a80425fb", "0 100000 65536\n")), "group");
        assert!(
            fs::read(dir.path().join("other")).is_ok(),
            "other threads keep their rights"
        );
    }
}
