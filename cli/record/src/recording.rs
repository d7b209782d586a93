//! Writes events to a file in the format that `shardlab advise` reads.
//!
//! Each line goes to the operating system at once, without a buffer, and before the client gets its
//! response. Even after `kill -9`, the file therefore has every call whose result the client saw,
//! apart from those that `tracker` is holding back to find their transaction.
//!
//! Invariant: only the last line can be incomplete, because nothing is written after an error.

use crate::{Call, Event, Sink, Summary, UnanalyzedReason, ValuePolicy, lock};
use shardlab_advisor::input::{ProxyCall, ProxyLine};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;
use std::sync::Mutex;
use std::time::SystemTime;

/// A call with a longer line is counted as unanalyzed. The limit is half of the length at which the
/// advisor would refuse the whole file.
const MAX_LINE_BYTES: usize = 16 << 20;

/// A recording that is being written.
pub struct Recording {
    policy: ValuePolicy,
    output: Mutex<Output>,
}

struct Output {
    /// `None` after an error, and once the recording has been finished.
    file: Option<File>,
    error: Option<io::Error>,
    summary: Summary,
}

impl Recording {
    /// Creates a file that only its owner can read. Fails if `path` exists, even as a broken link.
    pub fn create(path: &Path, policy: ValuePolicy) -> io::Result<Self> {
        let mut options = File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let mut file = options.write(true).create_new(true).open(path)?;
        file.write_all(&encode(&ProxyLine::header(/* pseudonyms */ !policy.keeps_values())))?;
        let output = Output { file: Some(file), error: None, summary: Summary::default() };
        Ok(Self { policy, output: Mutex::new(output) })
    }

    /// Closes the file. Fails if any write has failed, since the recording is then incomplete.
    pub fn finish(&self) -> io::Result<Summary> {
        let mut output = lock(&self.output);
        if let Some(error) = output.error.take() {
            return Err(error);
        }
        output.file.take().map_or(Ok(()), |file| file.sync_all())?;
        Ok(output.summary.clone())
    }

    fn write_call(&self, session: u64, mut call: Call) {
        self.policy.apply(&mut call);
        let Call { transaction, template: sql, arguments } = call;
        let call = ProxyCall { time: current_time(), session, transaction, sql, arguments };
        let line = encode(&ProxyLine::Call(call));
        if line.len() > MAX_LINE_BYTES {
            return self.write_unanalyzed(UnanalyzedReason::TooLarge);
        }
        let mut output = lock(&self.output);
        output.summary.calls += 1;
        output.write(&line);
    }

    fn write_unanalyzed(&self, reason: UnanalyzedReason) {
        let line = encode(&ProxyLine::Unanalyzed(reason.description().into()));
        let mut output = lock(&self.output);
        *output.summary.unanalyzed.entry(reason).or_default() += 1;
        output.write(&line);
    }
}

impl Sink for Recording {
    fn consume(&self, session: u64, event: Event) {
        match event {
            Event::Call(call) => self.write_call(session, call),
            Event::Unanalyzed(reason) => self.write_unanalyzed(reason),
            Event::TransactionEnd => lock(&self.output).summary.transactions += 1,
            Event::Rejected => lock(&self.output).summary.rejected += 1,
        }
    }
}

impl Output {
    /// Appends a line. A full disk must not break the application, so an error only ends the
    /// recording.
    fn write(&mut self, line: &[u8]) {
        if let Some(Err(error)) = self.file.as_mut().map(|file| file.write_all(line)) {
            let warning = "recording has stopped, but statements are still forwarded";
            let _ = writeln!(io::stderr(), "warning: {warning}: {error}");
            self.file = None;
            self.error = Some(error);
        }
    }
}

fn encode(line: &ProxyLine) -> Vec<u8> {
    let mut bytes = serde_json::to_vec(line).expect("strings and numbers can be serialized");
    bytes.push(b'\n');
    bytes
}

/// The fraction has a fixed width, because the advisor compares times as text.
fn current_time() -> String {
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let millis = i64::try_from(elapsed.as_millis()).unwrap_or_default();
    format!("{:.3}", jiff::Timestamp::from_millisecond(millis).unwrap_or_default())
}
