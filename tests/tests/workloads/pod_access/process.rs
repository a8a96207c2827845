//! A client command that runs on a terminal of its own while the test goes on.

use std::{
    fs::File,
    io::{Read, Write},
    process::Command,
    sync::mpsc,
    thread,
};

use nix::pty::{Winsize, openpty};
use skep_tests::{Background, eventually};

use super::SOON;

/// Killed when dropped.
pub(crate) struct Process {
    child: Background,
    terminal: File,
    output: mpsc::Receiver<Vec<u8>>,
    unread: String,
}

impl Process {
    /// On a terminal of 31 rows and 97 columns.
    pub(crate) fn start(mut command: Command) -> Self {
        let size = Winsize {
            ws_row: 31,
            ws_col: 97,
            ws_xpixel: 0,
            ws_ypixel: 0,
        };
        let pty = openpty(&size, None).expect("a terminal");
        let end = || pty.slave.try_clone().expect("a descriptor");
        let child = command
            .stdin(end())
            .stdout(end())
            .stderr(end())
            .spawn()
            .expect("skep is built");
        let terminal = File::from(pty.master);
        let (sender, output) = mpsc::channel();
        let mut reader = terminal.try_clone().expect("a descriptor");
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut buffer) {
                drop(sender.send(buffer[..count].to_vec()));
            }
        });
        Self {
            child: Background(child),
            terminal,
            output,
            unread: String::new(),
        }
    }

    /// Waits for a text; returns the output between the previous text and this one.
    pub(crate) fn read_until(&mut self, text: &str) -> String {
        loop {
            if let Some((before, after)) = self.unread.clone().split_once(text) {
                after.clone_into(&mut self.unread);
                return before.to_owned();
            }
            let more = self
                .output
                .recv_timeout(SOON)
                .unwrap_or_else(|_| panic!("no {text:?} in {:?}", self.unread));
            self.unread += &String::from_utf8_lossy(&more);
        }
    }

    pub(crate) fn type_in(&mut self, keys: &str) {
        self.terminal
            .write_all(keys.as_bytes())
            .expect("the terminal is open");
    }

    pub(crate) fn exit_code(&mut self) -> Option<i32> {
        eventually("the command ends", SOON, || {
            self.child.0.try_wait().expect("its state")
        })
        .code()
    }
}
