//! Runs the user's command, such as a test suite, and reports how it has ended. `environment`
//! directs the command's connections to the proxy.

use crate::environment::Environment;
use std::ffi::OsString;
use std::net::SocketAddr;
use std::process::{Child, Command, ExitStatus};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};
use std::{env, io, thread};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// The time that the command has to exit after a signal, before it is killed. Ctrl-C reaches the
/// command too, which may then need the proxy to drop its test database.
const GRACE_PERIOD: Duration = Duration::from_secs(5);

/// The way in which the command ended.
pub(crate) enum Ending {
    Exited(ExitStatus),
    /// The proxy received a signal, so the command may not have run all of its tests.
    Interrupted,
}

impl Ending {
    /// A sentence for the user, unless the command has succeeded.
    pub(crate) fn failure(&self) -> Option<String> {
        match self {
            Self::Exited(status) if status.success() => None,
            Self::Exited(status) => Some(format!("The command failed ({status}).")),
            Self::Interrupted => Some("The command was interrupted.".into()),
        }
    }
}

/// Starts `program`. `upstream` is the host and the port of the real server.
pub(crate) fn spawn(
    program: &OsString,
    arguments: &[OsString],
    upstream: &str,
    proxy: SocketAddr,
) -> io::Result<Child> {
    let environment = Environment::new(upstream, proxy, |name| env::var(name).ok());
    if let Some(warning) = environment.warning() {
        eprintln!("warning: {warning}");
    }
    let mut command = Command::new(program);
    environment.apply(command.args(arguments));
    command.spawn()
}

/// Waits for the command to exit. Once `is_interrupted` is set, it has `GRACE_PERIOD` to do so.
pub(crate) fn wait(mut child: Child, is_interrupted: &AtomicBool) -> io::Result<Ending> {
    let mut interrupted_at = None;
    loop {
        let status = child.try_wait()?;
        if is_interrupted.load(Ordering::Relaxed) {
            interrupted_at.get_or_insert_with(Instant::now);
        }
        match (status, interrupted_at) {
            (Some(status), None) => return Ok(Ending::Exited(status)),
            (Some(_), Some(_)) => return Ok(Ending::Interrupted),
            (None, Some(time)) if time.elapsed() > GRACE_PERIOD => child.kill()?,
            (None, _) => {}
        }
        thread::sleep(POLL_INTERVAL);
    }
}
