//! [`Site`]: machines that are used as a person would, by shell commands with skep's default paths.
//!
//! Each has its own network, processes, host name, engine, `/var/lib` and `/srv`. All share `/mnt`, as they would a NAS.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    env, fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tempfile::TempDir;

use crate::{Background, Engine, Host, Lan, Outcome, SLEEPER, eventually, log_file, skep_binary};

/// The first process of a machine; its arguments are the host name, its disk, and the shared directory.
const INIT: &str = r#"hostname "$1"; mkdir -p "$2/lib" "$2/srv/home"
mount --bind "$2/lib" /var/lib; mount --bind "$2/srv" /srv; mount --bind "$3" /mnt; mount -t tmpfs none /run
mount -t tmpfs none /dev/shm; mount --make-rshared /
ip link set lo up; touch /run/booted
while :; do sleep 3600 & wait; done"#;

/// No command of a test takes this long.
const COMMAND_SECONDS_MAX: &str = "200";
const SOON: Duration = Duration::from_secs(120);

/// Machines `m1`, `m2` and so on, at 192.168.99.1, 192.168.99.2 and so on. The fields are dropped in this order.
pub struct Site {
    running: BTreeMap<u8, Running>,
    boots: u32,
    lan: Lan,
    dir: TempDir,
    script: RefCell<Vec<String>>,
}

struct Running {
    unshare: Background,
    init: i32,
    wire: String,
}

impl Site {
    /// The command that starts a machine's engine. It may use a registry at the switch.
    pub const START_ENGINE: &str =
        "setsid dockerd --insecure-registry 192.168.99.254:5000 >>/srv/dockerd.log 2>&1 &";

    /// No machine runs yet.
    pub fn new() -> Self {
        let dir = TempDir::with_prefix("skep-site-").expect("a directory");
        for name in ["bin", "mnt/backup"] {
            fs::create_dir_all(dir.path().join(name)).expect("a writable directory");
        }
        let helm = Path::new(env!("CARGO_MANIFEST_DIR")).join("../target/clients/bin/helm-4");
        place(&skep_binary(), &dir.path().join("bin/skep"));
        place(&helm, &dir.path().join("bin/helm"));
        Engine::shared().docker_lines(&[
            "save",
            "-o",
            &dir.path().join("mnt/image.tar").display().to_string(),
            SLEEPER,
        ]);
        Self {
            running: BTreeMap::new(),
            boots: 0,
            lan: Lan::new(),
            dir,
            script: RefCell::default(),
        }
    }

    /// Replaces the program `skep` of all machines. Daemons keep theirs until they restart.
    pub fn install(&self, program: &Path) {
        self.note(&format!("install {}", program.display()));
        let installed = self.dir.path().join("bin/skep");
        fs::remove_file(&installed).expect("it is installed");
        place(program, &installed);
    }

    /// Puts a program from below `target/` on the `PATH` of all machines.
    pub fn provide(&self, program: &str) {
        let program = crate::kubernetes::in_repository("target").join(program);
        let name = program.file_name().expect("a file");
        place(&program, &self.dir.path().join("bin").join(name));
    }

    /// Switches a machine on, with its disk as it was left, and waits for its engine.
    pub fn boot(&mut self, machine: u8) {
        self.switch_on(machine);
        self.until(machine, "docker load -qi /mnt/image.tar");
    }

    /// As [`Self::boot`], but returns while the engine starts.
    pub fn switch_on(&mut self, machine: u8) {
        self.note(&format!("switch m{machine} on"));
        let mut command = Command::new("setpriv");
        command.args([
            "--pdeathsig=KILL",
            "unshare",
            "--net",
            "--mount",
            "--propagation=slave",
            "--uts",
            "--ipc",
            "--pid",
            "--kill-child",
            "--mount-proc",
        ]);
        command
            .args(["sh", "-ec", INIT, "init", &format!("m{machine}")])
            .arg(self.disk(machine))
            .arg(self.shared(""));
        command
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log_file(self.shared("init.log")));
        let unshare = Background(command.spawn().expect("util-linux is installed"));
        let init = eventually("the machine boots", SOON, || {
            let children = Command::new("pgrep")
                .arg(format!("--parent={}", unshare.0.id()))
                .output()
                .ok()?;
            let init: i32 = String::from_utf8_lossy(&children.stdout).trim().parse().ok()?;
            Path::new(&format!("/proc/{init}/root/run/booted"))
                .exists()
                .then_some(init)
        });
        self.boots += 1;
        let wire = format!("wire{}", self.boots);
        self.lan.ip(&[
            "link",
            "add",
            &wire,
            "type",
            "veth",
            "peer",
            "name",
            "eth0",
            "netns",
            &init.to_string(),
        ]);
        self.lan.ip(&["link", "set", &wire, "master", "switch", "up"]);
        self.running.insert(machine, Running { unshare, init, wire });
        let started = self.query(machine, &format!(
            "ip link set eth0 address 02:00:00:00:00:{machine:02} up; ip addr add 192.168.99.{machine}/24 dev eth0
             ip route add default via 192.168.99.254; {}",
            Self::START_ENGINE
        ));
        assert_eq!(started.code, 0, "{started:?}");
    }

    /// Ends all its processes at once.
    pub fn cut_power(&mut self, machine: u8) {
        if let Some(running) = self.running.remove(&machine) {
            self.note(&format!("cut the power of m{machine}"));
            self.lan.ip(&["link", "delete", &running.wire]);
        }
    }

    /// Cuts its power, and erases its disk.
    pub fn destroy(&mut self, machine: u8) {
        self.cut_power(machine);
        if self.disk(machine).exists() {
            self.note(&format!("erase the disk of m{machine}"));
            fs::remove_dir_all(self.disk(machine)).expect("nothing is mounted there");
        }
    }

    /// Starts a line of `skep up` in the background, and waits for its agent's first attempt. False if skep has ended.
    pub fn up(&self, machine: u8, line: &str) -> bool {
        self.ok(machine, &format!("rm -f /run/ended; : >/srv/skep.log; setsid sh -c 'echo $$ >/run/shell.pid; {}; touch /run/ended' >>/srv/skep.log 2>&1 &", line.trim()));
        self.until(
            machine,
            "[ -e /run/ended ] || grep -qE 'session with the server established|node cannot start' /srv/skep.log",
        );
        self.query(machine, "[ -e /run/ended ]").code != 0
    }

    /// Ends the daemon that [`Self::up`] has started.
    pub fn stop(&self, machine: u8) {
        self.ok(machine, "kill $(pgrep --parent $(cat /run/shell.pid))");
        self.until(machine, "[ -e /run/ended ]");
    }

    /// Boots a machine, and founds a cluster on it.
    pub fn found(&mut self, machine: u8) {
        self.boot(machine);
        assert!(self.up(machine, &format!("skep up --advertise 192.168.99.{machine}")));
        self.until(machine, &format!("skep get node m{machine} | grep -w Ready"));
    }

    /// Runs commands in `/srv`, up to the first that fails, without adding them to the [`Self::script`].
    pub fn query(&self, machine: u8, commands: &str) -> Outcome {
        let path = self.path();
        let mut command = Command::new("nsenter");
        command
            .arg(format!("--target={}", self.running[&machine].init))
            .args(["--net", "--mount", "--uts", "--ipc", "--pid"]);
        command.args([
            "timeout",
            COMMAND_SECONDS_MAX,
            "bash",
            "-ec",
            &format!("cd /srv\n{commands}"),
        ]);
        command.env_clear().envs([
            ("PATH", path.as_str()),
            ("HOME", "/srv/home"),
            ("KUBECONFIG", "/srv/home/.skep/config"),
            ("RESTIC_PASSWORD", "a long password"),
            ("IMAGE", SLEEPER),
        ]);
        command
            .stdin(Stdio::null())
            .output()
            .expect("util-linux is installed")
            .into()
    }

    /// As [`Self::query`], as a part of the script.
    pub fn run(&self, machine: u8, commands: &str) -> Outcome {
        let began = Instant::now();
        let outcome = self.query(machine, commands);
        let entry = format!(
            "ssh m{machine} 'cd /srv; bash -e' <<'STEP' # ends with {}\n{}\nSTEP",
            outcome.code,
            commands.trim()
        );
        eprintln!(
            "{entry}\n{}{}({:.1?})",
            outcome.stdout,
            outcome.stderr,
            began.elapsed()
        );
        self.script.borrow_mut().push(entry);
        outcome
    }

    /// Returns the standard output.
    ///
    /// # Panics
    /// If a command fails.
    #[track_caller]
    pub fn ok(&self, machine: u8, commands: &str) -> String {
        let outcome = self.run(machine, commands);
        assert_eq!(outcome.code, 0, "{commands}");
        outcome.stdout
    }

    /// Repeats commands until they succeed, and returns their standard output.
    pub fn until(&self, machine: u8, commands: &str) -> String {
        eventually(commands, SOON, || {
            Some(self.query(machine, commands)).filter(|outcome| outcome.code == 0)
        })
        .stdout
    }

    /// Runs commands at the switch, 192.168.99.254, in the machines' `/mnt`. `$WIRE1` is the switch's port for `m1`.
    pub fn outside(&self, commands: &str) -> Outcome {
        let output = self.outside_command(commands).output();
        output.expect("util-linux is installed").into()
    }

    /// As [`Self::outside`], for one program that runs until the result is dropped.
    pub fn serve_outside(&self, command: &str) -> Background {
        let mut command = self.outside_command(&format!("exec {command} >>outside.log 2>&1"));
        Background(command.spawn().expect("util-linux is installed"))
    }

    fn outside_command(&self, commands: &str) -> Command {
        let mut command = self.lan.command(Path::new("bash"));
        let wires = self
            .running
            .iter()
            .map(|(machine, running)| (format!("WIRE{machine}"), &running.wire));
        command
            .args(["-ec", commands])
            .current_dir(self.shared(""))
            .stdin(Stdio::null());
        command.env_clear().env("PATH", self.path()).envs(wires);
        command
    }

    fn path(&self) -> String {
        format!(
            "{}:{}",
            self.dir.path().join("bin").display(),
            env::var("PATH").unwrap_or_default()
        )
    }

    /// A file in the machines' `/mnt`.
    pub fn shared(&self, name: &str) -> PathBuf {
        self.dir.path().join("mnt").join(name)
    }

    /// The commands run so far, as a shell script with comments.
    pub fn script(&self) -> String {
        self.script.borrow().join("\n")
    }

    /// Adds a comment to the script.
    pub fn note(&self, text: &str) {
        eprintln!("# {text}");
        self.script.borrow_mut().push(format!("# {text}"));
    }

    fn disk(&self, machine: u8) -> PathBuf {
        self.dir.path().join(format!("m{machine}"))
    }
}

impl Default for Site {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for machine in self.running.keys().filter(|_| std::thread::panicking()) {
            let report = self.query(*machine, "tail -n 12 skep.log; timeout 10 skep status | sed '/^Nodes/Q'; timeout 10 skep get pods,pvc -A -o wide");
            eprintln!("--- m{machine}\n{}{}", report.stdout, report.stderr);
        }
    }
}

impl Drop for Running {
    /// The kernel ends all processes of the machine before `unshare` learns of the end of the first.
    fn drop(&mut self) {
        let _ = kill(Pid::from_raw(self.init), Signal::SIGKILL);
        drop(self.unshare.0.wait());
    }
}

/// No symlink: the repository may be in a directory that the machines cover with their own.
fn place(program: &Path, copy: &Path) {
    let program = program.canonicalize().expect("it is installed");
    fs::hard_link(&program, copy)
        .or_else(|_| fs::copy(&program, copy).map(drop))
        .expect("room for a copy");
}
