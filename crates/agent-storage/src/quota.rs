//! Project quotas of ext4 and XFS, which limit a directory. Needs the mount option `prjquota` and Linux 5.14 (`quotactl_fd`).

#![expect(unsafe_code, reason = "no library wraps project ids or quotactl_fd")]

use std::{fs::File, os::fd::AsRawFd, path::Path};

use nix::{errno::Errno, libc, sys::statvfs::fstatvfs};

/// Projects of skep; administrators number theirs from 1.
const PROJECTS: std::ops::Range<u32> = 1 << 24..1 << 31;

const PRJQUOTA: libc::c_int = 2;
const FS_XFLAG_PROJINHERIT: u32 = 0x200;

/// Limits are counted in KiB, and rounded up to blocks, which are at most 64 KiB.
const KIB: u64 = 1024;
const BLOCK_BYTES_MAX: u64 = 64 * KIB;

/// `struct fsxattr` of `linux/fs.h`.
#[repr(C)]
#[derive(Default)]
struct Attributes {
    flags: u32,
    extents: [u32; 2],
    project: u32,
    rest: [u32; 3],
}

/// `struct if_dqblk` of `linux/quota.h`.
#[repr(C)]
#[derive(Default)]
struct Quota {
    hard_limit_kib: u64,
    soft_limit_kib: u64,
    used_bytes: u64,
    inodes_and_times: [u64; 5],
    valid: u32,
}

/// Makes an empty directory a project of its own; `None` if the file system has no project quotas.
pub(super) fn begin(directory: &Path) -> Option<()> {
    let file = File::open(directory).ok()?;
    let project = loop {
        let project = rand::random_range(PROJECTS);
        let mut quota = Quota::default();
        match control(&file, libc::Q_GETQUOTA, project, &mut quota) {
            Ok(()) if quota.hard_limit_kib > 0 || quota.used_bytes > 0 => {}
            // XFS has no record of an unused project.
            Ok(()) | Err(Errno::ENOENT) => break project,
            Err(_) => return None,
        }
    };
    let mut changed = attributes(&file)?;
    (changed.project, changed.flags) = (project, changed.flags | FS_XFLAG_PROJINHERIT);
    let request = nix::request_code_write!(b'X', 32, size_of::<Attributes>());
    // SAFETY: FS_IOC_FSSETXATTR reads one `fsxattr`.
    (unsafe { libc::ioctl(file.as_raw_fd(), request, &raw const changed) } == 0).then_some(())
}

/// Limits the directory's project, or with 0 frees it; `Some` if the limit is in force.
pub(super) fn limit(directory: &Path, bytes: u64) -> Option<()> {
    let file = File::open(directory).ok()?;
    let project = Some(attributes(&file)?.project).filter(|project| PROJECTS.contains(project))?;
    let mut quota = Quota {
        hard_limit_kib: bytes.div_ceil(KIB),
        valid: libc::QIF_BLIMITS,
        ..Quota::default()
    };
    control(&file, libc::Q_SETQUOTA, project, &mut quota).ok()?;
    // A file system may count without enforcing; it reports the limit as its size only if it enforces.
    let seen = fstatvfs(&file).ok()?;
    (seen.blocks() * seen.fragment_size() <= bytes + BLOCK_BYTES_MAX).then_some(())
}

fn attributes(file: &File) -> Option<Attributes> {
    let mut found = Attributes::default();
    let request = nix::request_code_read!(b'X', 31, size_of::<Attributes>());
    // SAFETY: FS_IOC_FSGETXATTR writes one `fsxattr`.
    (unsafe { libc::ioctl(file.as_raw_fd(), request, &raw mut found) } == 0).then_some(found)
}

fn control(file: &File, operation: libc::c_int, project: u32, quota: &mut Quota) -> nix::Result<()> {
    let command = libc::QCMD(operation, PRJQUOTA);
    // SAFETY: Q_GETQUOTA and Q_SETQUOTA write or read one `if_dqblk`.
    let code = unsafe {
        libc::syscall(
            libc::SYS_quotactl_fd,
            file.as_raw_fd(),
            command,
            project,
            std::ptr::from_mut(quota),
        )
    };
    Errno::result(code).map(drop)
}
