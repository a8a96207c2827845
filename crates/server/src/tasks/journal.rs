//! The step that the controllers are at, in memory for the watchdog and in a file for the next start.
//!
//! A stack overflow or the OOM killer leaves no time to record anything, so the file is written before each step. It is never
//! synced: the page cache outlives the process. The leader's other tasks run side by side, so only a panic can be attributed
//! to one of them; it is written when it happens.

use std::{
    fs::{self, File, OpenOptions},
    io,
    os::unix::fs::FileExt,
    path::Path,
    sync::{Arc, Mutex, MutexGuard, Once},
};

use skep_api::{Kind, ObjectKey};
use skep_controllers::Step;
use skep_sys::Locked;

/// In the server's directory. It has two lines: the running step at 0, and at [`SUSPECT_AT`] the number of crashes with their step.
const FILE: &str = "reconciling";
const SUSPECT_AT: usize = 2048;

/// One crash may be a power cut or an administrator's `kill`.
const CRASHES_MAX: u32 = 2;

tokio::task_local! {
    /// The step of a task that is being polled, for the panic hook.
    static POLLED: (Arc<Journal>, Line);
}

/// The journal of a server's process.
pub(crate) struct Journal {
    /// Never held during a write: the runtime's threads take it, and a disk that hangs must not stop them.
    inner: Mutex<Inner>,
    /// Taken before `inner`.
    stored: Mutex<Stored>,
}

/// A step as a line of the journal: task, kind, namespace and name, separated by tabs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Line(String);

struct Inner {
    /// Identifies the pass that may write; an abandoned one runs on.
    pass: u64,
    /// False during a pass that is kept off the disk.
    is_durable: bool,
    /// Counts the steps.
    steps: u64,
    running: Line,
    /// The step during which the last processes ended, and their number; until the step has finished once.
    suspect: Option<(u32, Line)>,
}

/// The file, and its content.
struct Stored {
    file: File,
    running: Line,
    suspect: Option<(u32, Line)>,
    /// True once a panic is recorded: the controllers must not overwrite it before the process has ended.
    is_final: bool,
}

impl Journal {
    /// Opens the journal, and charges the step that the last process left in it with a crash.
    pub(crate) fn open(directory: &Path) -> io::Result<Self> {
        let path = directory.join(FILE);
        let before = fs::read(&path).unwrap_or_default();
        let mut suspect = line_at(&before, SUSPECT_AT).and_then(|line| {
            let (crashes, step) = line.split_once('\t')?;
            Some((crashes.parse::<u32>().ok()?, Line::of_text(step)))
        });
        if let Some(left) = line_at(&before, 0).map(Line::of_text) {
            let earlier = suspect
                .filter(|(_, step)| *step == left)
                .map_or(0, |(crashes, _)| crashes);
            suspect = Some((earlier.saturating_add(1), left));
        }
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        let stored = Stored {
            file,
            running: Line::default(),
            suspect: suspect.clone(),
            is_final: false,
        };
        stored.write_running();
        stored.write_suspect();
        let inner = Inner {
            pass: 0,
            is_durable: false,
            steps: 0,
            running: Line::default(),
            suspect,
        };
        Ok(Self {
            inner: Mutex::new(inner),
            stored: Mutex::new(stored),
        })
    }

    /// The step that has ended the process repeatedly.
    pub(super) fn culprit(&self) -> Option<Line> {
        let suspect = self.lock().suspect.clone();
        suspect
            .filter(|(crashes, _)| *crashes >= CRASHES_MAX)
            .map(|(_, step)| step)
    }

    /// Forgets the crashes, once they are recorded in the cluster.
    pub(super) fn forget_crashes(&self) {
        self.lock().suspect = None;
        self.store();
    }

    /// Begins a pass and abandons any earlier one. Passes of an idle cluster are not `durable`, so that they wear no disk.
    pub(super) fn begin_pass(&self, durable: bool) -> u64 {
        let mut inner = self.lock();
        inner.running.0.clear();
        inner.pass += 1;
        inner.is_durable = durable;
        inner.pass
    }

    pub(super) fn begin_step(&self, pass: u64, step: Step<'_>) {
        let mut inner = self.lock();
        if inner.pass == pass {
            inner.finish_step();
            inner.steps += 1;
            inner.running.set(step);
            drop(inner);
            self.store();
        }
    }

    pub(super) fn end_pass(&self, pass: u64) {
        let mut inner = self.lock();
        if inner.pass == pass {
            inner.finish_step();
            inner.running.0.clear();
            drop(inner);
            self.store();
        }
    }

    /// Runs a step of a task beside the controllers, and records it as the running one if it panics.
    pub(super) async fn attribute<T>(self: &Arc<Self>, step: Step<'_>, work: impl Future<Output = T>) -> T {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let next = std::panic::take_hook();
            std::panic::set_hook(Box::new(move |panic| {
                POLLED
                    .try_with(|(journal, line)| journal.stored.locked().record_panic(line))
                    .ok();
                next(panic);
            }));
        });
        let mut line = Line::default();
        line.set(step);
        let result = POLLED.scope((self.clone(), line.clone()), work).await;
        if self.lock().suspects(&line) {
            self.forget_crashes();
        }
        result
    }

    /// The number of the running step, and the step. There is none while the file is written, as that time is not the step's.
    pub(super) fn running(&self) -> (u64, Line) {
        let is_writing = self.stored.try_lock().is_err();
        let inner = self.lock();
        let step = if is_writing {
            Line::default()
        } else {
            inner.running.clone()
        };
        (inner.steps, step)
    }

    /// Writes the lines that have changed. Blocks.
    fn store(&self) {
        let mut stored = self.stored.locked();
        let inner = self.lock();
        let running = if inner.is_durable {
            inner.running.0.as_str()
        } else {
            ""
        };
        let has_moved = stored.running.0 != running;
        let has_other_suspect = stored.suspect != inner.suspect;
        running.clone_into(&mut stored.running.0);
        stored.suspect.clone_from(&inner.suspect);
        drop(inner);
        if has_moved {
            stored.write_running();
        }
        if has_other_suspect {
            stored.write_suspect();
        }
    }

    fn lock(&self) -> MutexGuard<'_, Inner> {
        self.inner.locked()
    }
}

impl Inner {
    fn finish_step(&mut self) {
        if self.suspects(&self.running) {
            self.suspect = None;
        }
    }

    fn suspects(&self, line: &Line) -> bool {
        self.suspect.as_ref().is_some_and(|(_, step)| step == line)
    }
}

impl Stored {
    fn record_panic(&mut self, line: &Line) {
        self.write(0, &line.0);
        self.is_final = true;
    }

    fn write_running(&self) {
        let line = &self.running.0;
        self.write(0, if line.is_empty() { "\n" } else { line });
    }

    fn write_suspect(&self) {
        match &self.suspect {
            Some((crashes, step)) => self.write(SUSPECT_AT, &format!("{crashes}\t{}", step.0)),
            None => self.write(SUSPECT_AT, "\n"),
        }
    }

    /// A full disk must not stop the controllers.
    fn write(&self, offset: usize, line: &str) {
        if !self.is_final {
            self.file.write_all_at(line.as_bytes(), offset as u64).ok();
        }
    }
}

impl Line {
    fn of_text(text: &str) -> Self {
        Self(format!("{text}\n"))
    }

    fn set(&mut self, step: Step<'_>) {
        self.0.clear();
        self.0.push_str(step.task);
        if let Some(key) = step.key {
            let kind = step.kind.map_or("", Kind::as_str);
            self.0.extend(["\t", kind, "\t", &key.namespace, "\t", &key.name]);
        }
        self.0.push('\n');
    }

    /// Calls `use_step` with the step.
    pub(super) fn with_step<T>(&self, use_step: impl FnOnce(Step<'_>) -> T) -> T {
        let mut fields = self.0.trim_end_matches('\n').splitn(4, '\t');
        let task = fields.next().unwrap_or_default();
        let kind = fields.next().and_then(Kind::from_name);
        let key = fields.next().zip(fields.next());
        let key = key.map(|(namespace, name)| ObjectKey::new(namespace, name));
        use_step(Step {
            task,
            kind,
            key: key.as_ref(),
        })
    }
}

/// The text from `offset` to the next line feed, unless it is empty.
fn line_at(bytes: &[u8], offset: usize) -> Option<&str> {
    let rest = bytes.get(offset..)?;
    let end = rest
        .iter()
        .position(|byte| *byte == b'\n')
        .filter(|end| *end > 0)?;
    std::str::from_utf8(&rest[..end]).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A process that reconciles these deployments, and dies during the last one unless it `finishes`. Returns the name that
    /// its start has found guilty.
    fn process(directory: &Path, names: &[&str], finishes: bool) -> Option<String> {
        let journal = Journal::open(directory).unwrap();
        let culprit = journal.culprit();
        let pass = journal.begin_pass(true);
        for name in names {
            let step = Step {
                task: "deployment-controller",
                kind: Some(Kind::Deployment),
                key: Some(&ObjectKey::new("shop", *name)),
            };
            journal.begin_step(pass, step);
        }
        if finishes {
            journal.end_pass(pass);
        }
        culprit?.with_step(|step| Some(format!("{} {}", step.kind?, step.key?)))
    }

    #[test]
    fn the_step_of_two_crashes_is_the_culprit_also_after_a_start_that_did_not_reach_it() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(process(directory.path(), &["a-longer-name", "web"], false), None);
        assert_eq!(process(directory.path(), &[], true), None);
        assert_eq!(process(directory.path(), &["a-longer-name", "web"], false), None);
        assert_eq!(
            process(directory.path(), &[], true).unwrap(),
            "Deployment shop/web"
        );
    }

    #[test]
    fn a_step_that_has_finished_since_its_last_crash_is_no_culprit() {
        let directory = tempfile::tempdir().unwrap();
        for _ in 0..4 {
            assert_eq!(process(directory.path(), &["web", "db", "web"], false), None);
        }
    }

    /// A process whose task runs one step; the controllers go on until it ends.
    async fn process_with_task(directory: &Path, panics: bool) {
        let journal = Arc::new(Journal::open(directory).unwrap());
        let own = journal.clone();
        let task = tokio::spawn(async move {
            let uid = ObjectKey::cluster("uid");
            let work = async { assert!(!panics, "a defect") };
            own.attribute(Step::of_uid("pod-autoscaler", &uid), work).await;
        });
        assert_eq!(task.await.is_err(), panics);
        let pass = journal.begin_pass(true);
        journal.begin_step(pass, Step::whole("innocent"));
        journal.end_pass(pass);
    }

    #[tokio::test]
    async fn a_task_that_panicked_twice_without_finishing_in_between_is_the_culprit() {
        let directory = tempfile::tempdir().unwrap();
        let culprit = || Journal::open(directory.path()).unwrap().culprit();
        for panics in [true, false, true] {
            process_with_task(directory.path(), panics).await;
            assert_eq!(culprit(), None);
        }
        process_with_task(directory.path(), true).await;
        assert_eq!(culprit(), Some(Line::of_text("pod-autoscaler\t\t\tuid")));
    }

    #[tokio::test]
    async fn a_disk_that_hangs_holds_up_only_the_step_and_is_not_charged_to_it() {
        let directory = tempfile::tempdir().unwrap();
        let journal = Arc::new(Journal::open(directory.path()).unwrap());
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (hang, hung) = std::sync::mpsc::channel();
        let disk = journal.clone();
        std::thread::spawn(move || {
            let _write = disk.stored.locked();
            hang.send(()).unwrap();
            released.recv().ok();
        });
        hung.recv().unwrap();

        let pass = journal.begin_pass(true);
        let own = journal.clone();
        let step = std::thread::spawn(move || own.begin_step(pass, Step::whole("innocent")));
        while journal.running().0 == 0 {
            std::thread::yield_now();
        }
        assert_eq!(journal.running(), (1, Line::default()));
        journal.attribute(Step::whole("task"), async {}).await;

        drop(release);
        step.join().unwrap();
        assert_eq!(journal.running(), (1, Line::of_text("innocent")));
    }

    #[test]
    fn an_abandoned_pass_writes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let journal = Journal::open(directory.path()).unwrap();
        let abandoned = journal.begin_pass(true);
        let _ = journal.begin_pass(true);
        journal.begin_step(abandoned, Step::whole("late"));
        assert_eq!(journal.running(), (0, Line::default()));
    }
}
