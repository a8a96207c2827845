//! The first step of every daemon: the installed program hands over to the one that an upgrade has brought.

use std::{
    env,
    fs::File,
    io,
    os::unix::process::CommandExt,
    path::Path,
    process::{self, Command},
    time::Duration,
};

use crate::handover::{HANDOVER, Handover, RESTART, relaunch};

use crate::{
    Host,
    programs::{Programs, own_digest},
    record::{Record, Trial},
    supervise::{Termination, supervise},
    watchdog,
};

/// Returns only if this process is to be the daemon of `data_dir`. Otherwise it becomes another program or supervises one,
/// with the same arguments; `on_trial` is called before the latter.
///
/// # Errors
/// If the directory's trial is supervised by another process, or the installed program is unreadable.
pub async fn launch(data_dir: &Path, on_trial: impl FnOnce()) -> io::Result<Host> {
    let directory = data_dir.join("programs");
    let inherited = env::var(HANDOVER)
        .ok()
        .and_then(|text| serde_json::from_str::<Handover>(&text).ok());
    // Daemons of other directories inherit the variable through hooks.
    if let Some(handover) = inherited.filter(|handover| handover.programs.directory == directory) {
        let record = handover.programs.load()?;
        repair_modes(&handover.programs);
        return Ok(Host::new(handover, record));
    }
    let programs = Programs {
        directory,
        installed: env::current_exe()?,
    };
    let mut record = programs.load().unwrap_or_else(|error| {
        tracing::warn!(%error, directory = %programs.directory.display(), "ignoring upgrades: the installed program runs");
        None
    });
    if let Some(record) = &mut record {
        repair_modes(&programs);
        Launcher {
            programs: &programs,
            record,
        }
        .run(on_trial)
        .await?;
    }
    Ok(Host::new(
        Handover {
            programs,
            supervised: false,
        },
        record,
    ))
}

/// A read-only disk must not keep the daemon from starting.
fn repair_modes(programs: &Programs) {
    if let Err(error) = programs.repair_modes() {
        tracing::warn!(%error, directory = %programs.directory.display(), "cannot make the stored programs executable for all users");
    }
}

struct Launcher<'a> {
    programs: &'a Programs,
    record: &'a mut Record,
}

impl Launcher<'_> {
    /// Returns if the installed program is the one to run.
    async fn run(&mut self, on_trial: impl FnOnce()) -> io::Result<()> {
        let lock = File::open(&self.programs.directory)?;
        lock.try_lock()
            .map_err(|_| io::Error::other("another skep uses this data directory"))?;
        // A `WatchdogSec` that a user has added must not end an older program.
        watchdog::disarm();
        let installed = own_digest()?;
        self.change(|record| record.adopt(&installed));
        // Starts that cannot be counted could go on for ever.
        if self.change(Record::count_start)
            && let Some(trial) = self.record.trial.clone()
        {
            on_trial();
            return Err(self.hold_trial(&trial).await);
        }
        while self.record.current != installed {
            let command = self.command(&self.record.current, false);
            let error = command.map_or_else(|error| error, |mut command| command.exec());
            tracing::warn!(%error, "the upgraded program cannot start: falling back to the one before");
            self.change(|record| record.fall_back(&error.to_string()));
        }
        Ok(())
    }

    /// Supervises the program for as long as it runs, then exits or starts over.
    async fn hold_trial(&mut self, trial: &Trial) -> io::Error {
        tracing::info!(
            program = trial.program,
            start = trial.starts,
            "starting a program on trial"
        );
        let programs = self.programs;
        let stored = || programs.load().ok().flatten();
        let has_passed = || stored().is_some_and(|record| record.current == trial.program);
        let timeout = Duration::from_secs(trial.timeout_seconds.into());
        let ending =
            async { supervise(self.command(&trial.program, true)?, timeout, has_passed).await }.await;
        if let Some(record) = stored() {
            *self.record = record;
        }
        self.change(|record| match ending {
            Ok(Termination::Stopped(RESTART)) => process::exit(0),
            Ok(Termination::Stopped(code)) => process::exit(code),
            Ok(Termination::Exited(RESTART)) => {}
            Ok(Termination::Exited(code)) if has_passed() => process::exit(code),
            Ok(Termination::Exited(code)) => record.note_exit(&format!("the last exit code was {code}")),
            Ok(Termination::TimedOut) => {
                record.fail_trial(&format!("was not ready within {} s", trial.timeout_seconds));
            }
            Err(error) => record.fail_trial(&format!("cannot start: {error}")),
        });
        relaunch(programs)
    }

    fn command(&self, program: &str, supervised: bool) -> io::Result<Command> {
        let handover = Handover {
            programs: self.programs.clone(),
            supervised,
        };
        let mut command = Command::new(self.programs.verified(self.record, program)?);
        command
            .args(env::args_os().skip(1))
            .env(HANDOVER, serde_json::to_string(&handover)?);
        Ok(command)
    }

    /// False if the change cannot be saved: a full disk must not keep the daemon from starting.
    fn change(&mut self, change: impl FnOnce(&mut Record)) -> bool {
        let before = self.record.clone();
        change(self.record);
        let saved = if *self.record == before {
            Ok(())
        } else {
            self.programs.save(self.record)
        };
        saved
            .inspect_err(|error| tracing::warn!(%error, "cannot record the state of the upgrade"))
            .is_ok()
    }
}
