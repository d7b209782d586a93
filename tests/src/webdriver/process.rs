//! Child processes that terminate on drop.

use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

/// Sends SIGTERM on drop, then SIGKILL after three seconds.
#[derive(Debug)]
pub(super) struct Process(pub(super) Child);

impl Process {
    /// Starts a program without input and output.
    pub(super) fn start(command: &mut Command) -> Result<Self, String> {
        let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
        let program = command.get_program().to_owned();
        command.spawn().map(Self).map_err(|error| format!("{}: {error}", program.display()))
    }

    pub(super) fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // SIGTERM lets a driver close its browser.
        let mut sigterm = Command::new("kill");
        drop(sigterm.arg(self.0.id().to_string()).stderr(Stdio::null()).status());
        let signalled = Instant::now();
        while signalled.elapsed() < Duration::from_secs(3) {
            if !self.is_running() {
                return;
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        drop(self.0.kill());
        drop(self.0.wait());
    }
}
