//! [`Reporter`]: where results, progress and warnings go.

use std::{fmt::Debug, pin::pin, time::Duration};

const METER_INTERVAL: Duration = Duration::from_millis(200);

/// Receives what operations have to say: a terminal, or a log. Texts quote objects, and may contain control characters.
pub trait Reporter: Debug + Send + Sync {
    /// A result: whole lines.
    ///
    /// # Errors
    /// If they cannot be written; that ends most operations.
    fn print(&self, text: &str) -> anyhow::Result<()>;

    /// A plan, for people and as JSON.
    ///
    /// # Errors
    /// As [`Self::print`].
    fn plan(&self, text: &str, _json: &dyn Fn() -> String) -> anyhow::Result<()> {
        self.print(text)
    }

    /// A line of progress, advice or warning, without its end.
    fn note(&self, line: &str);

    /// True if the reader can repeat the command with other flags.
    fn takes_flags(&self) -> bool {
        true
    }

    /// The start of a transfer.
    fn meter(&self, label: &str) -> Meter;

    /// The start of work of unknown length; the returned guard is dropped at its end.
    fn spinner(&self, _label: &str) -> Box<dyn Send> {
        Box::new(())
    }

    /// A message that is to be stored, without the secret values that this program was given.
    fn redact(&self, message: &str) -> String {
        message.to_owned()
    }
}

/// Takes the transferred and the total bytes of a transfer; dropped at its end.
pub type Meter = Box<dyn FnMut(u64, u64) + Send + Sync>;

/// Feeds a meter with the transferred and the total bytes until the work has ended.
pub async fn metered<T>(
    mut meter: Meter,
    bytes: impl Fn() -> (u64, u64),
    work: impl Future<Output = T>,
) -> T {
    let mut work = pin!(work);
    loop {
        if let Ok(result) = tokio::time::timeout(METER_INTERVAL, &mut work).await {
            return result;
        }
        let (done, total) = bytes();
        meter(done, total);
    }
}
