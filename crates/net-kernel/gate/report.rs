//! The error report: one line.

use crate::system::{self, Error};

const STANDARD_ERROR: usize = 2;

/// A line under construction; what is too long for it is cut off.
pub(crate) struct Line {
    bytes: [u8; 1024],
    length: usize,
}

impl Line {
    pub(crate) fn new() -> Self {
        let mut line = Self {
            bytes: [0; 1024],
            length: 0,
        };
        line.add(b"skep-gate: ");
        line
    }

    pub(crate) fn add(&mut self, text: &[u8]) -> &mut Self {
        // The last byte is left for the line's end.
        let free = self.bytes.iter_mut().take(1023).skip(self.length);
        for (to, from) in free.zip(text) {
            *to = *from;
            self.length += 1;
        }
        self
    }

    pub(crate) fn add_error(&mut self, error: Error) -> &mut Self {
        match error {
            Error::NOT_FOUND => self.add(b"no such file or directory"),
            Error::DENIED => self.add(b"permission denied"),
            Error::NOT_EXECUTABLE => self.add(b"exec format error"),
            Error(number) => self.add(b"error ").add_number(number),
        }
    }

    fn add_number(&mut self, number: i32) -> &mut Self {
        if number > 9 {
            self.add_number(number / 10);
        }
        self.add(&[b'0' + (number % 10) as u8])
    }

    /// Writes it to standard error, and to the file, unless that is empty.
    pub(crate) fn write(&mut self, file: *const u8) {
        if let Some(end) = self.bytes.get_mut(self.length) {
            *end = b'\n';
        }
        let line = self.bytes.get(..=self.length).unwrap_or_default();
        let _ = system::write(STANDARD_ERROR, line);
        // SAFETY: the file's name is an argument of the process, or empty: both end with a null byte.
        if let Ok(file) = unsafe { system::open(file) } {
            let _ = system::write(file, line);
        }
    }
}
