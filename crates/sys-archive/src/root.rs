//! The file system in which a path is resolved: this machine's, or a container's.

use std::{
    fs::{self, File},
    io,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, open, openat2},
    sys::stat::Mode,
};

use super::user::User;

/// The kernel gives up resolving `..` when any mount or rename happens meanwhile.
const RESOLVE_TRIES: usize = 32;

/// Where paths are resolved.
#[derive(Debug)]
pub struct Root(Option<Confined>);

#[derive(Debug)]
struct Confined {
    root: File,
    working_dir: PathBuf,
    /// Uid and gid of the container's main process.
    owner: (u32, u32),
    user: User,
}

impl Root {
    /// The files of this process.
    pub const LOCAL: Self = Self(None);

    /// The files of the container with this id and main process, with all its mounts. `uid` is its configured user, if known.
    ///
    /// # Errors
    /// If the process has ended, or the engine is on another machine.
    pub fn of_container(id: &str, pid: i32, uid: Option<u32>) -> io::Result<Self> {
        // The open directory stays that of one process, even if its number is reused.
        let process = File::open(format!("/proc/{pid}"))?;
        let directory = path_of(&process);
        if !fs::read_to_string(directory.join("cgroup"))?.contains(id) {
            return Err(io::Error::other(format!(
                "process {pid} of the agent's machine is not the container's"
            )));
        }
        let status = fs::read(directory.join("status"))?;
        let status = String::from_utf8_lossy(&status);
        // A kernel without user namespaces has no such file.
        let uid_map =
            fs::read_to_string(directory.join("uid_map")).unwrap_or_else(|_| format!("0 0 {}", u32::MAX));
        let (main, user) = User::parse(&status, &uid_map, None)
            .zip(User::parse(&status, &uid_map, uid))
            .ok_or_else(|| io::Error::other("its user is unknown"))?;
        Ok(Self(Some(Confined {
            root: File::open(directory.join("root"))?,
            working_dir: fs::read_link(directory.join("cwd"))?,
            owner: (main.uid, main.gid),
            user,
        })))
    }

    /// Runs blocking work with the rights of the container's user.
    pub(super) fn as_user<T: Send>(&self, work: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        match &self.0 {
            Some(confined) => confined.user.run(work),
            None => work(),
        }
    }

    /// A handle (`O_PATH`) of the file that a path leads to.
    pub(super) fn resolve(&self, path: &Path) -> io::Result<File> {
        let flags = OFlag::O_PATH | OFlag::O_CLOEXEC;
        let Some(Confined {
            root, working_dir, ..
        }) = &self.0
        else {
            return Ok(open(&Path::new(".").join(path), flags, Mode::empty())?.into());
        };
        let how = OpenHow::new()
            .flags(flags)
            .resolve(ResolveFlag::RESOLVE_IN_ROOT | ResolveFlag::RESOLVE_NO_MAGICLINKS);
        let mut tries = (0..RESOLVE_TRIES).map(|_| openat2(root, &working_dir.join(path), how));
        let opened = tries.find(|opened| !matches!(opened, Err(Errno::EAGAIN)));
        Ok(opened.unwrap_or(Err(Errno::EAGAIN))?.into())
    }

    /// Uid and gid for new files; `None` for those of this process.
    pub(super) fn owner(&self) -> Option<(u32, u32)> {
        self.0.as_ref().map(|confined| confined.owner)
    }
}

/// A path that leads to this very file while it is open, whatever happens to its name.
pub(super) fn path_of(file: &File) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()))
}
