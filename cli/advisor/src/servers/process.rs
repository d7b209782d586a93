//! The resources from which test servers are built: child processes, temporary directories and
//! ports. Processes and directories are released through `Cleanup`.

use super::{Acquired, Cleanup};
use crate::Result;
use std::fs::{self, Permissions};
use std::io::{self, Read, Seek};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(30);
const STARTUP_TIMEOUT: Duration = Duration::from_secs(180);
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_LINES_IN_ERRORS: usize = 5;

/// A temporary directory that only its owner can enter. Drop it after the processes that use it.
#[derive(Debug)]
pub struct Directory {
    path: PathBuf,
    _cleanup: Cleanup,
}

impl Directory {
    pub fn new(name: &str) -> Result<Self> {
        let prefix = format!("shardlab-{name}-");
        let mut builder = tempfile::Builder::new();
        builder.prefix(&prefix).permissions(Permissions::from_mode(0o700));
        let remove = |path: PathBuf| {
            if let Err(error) = fs::remove_dir_all(&path) {
                eprintln!("warning: could not remove {}: {error}", path.display());
            }
        };
        let Acquired { resource: path, cleanup } =
            Cleanup::acquire(|| Ok(builder.tempdir()?.keep()), remove)?;
        Ok(Self { path, _cleanup: cleanup })
    }

    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

/// A child process, which is stopped on drop. Its output is kept for error messages.
#[derive(Debug)]
pub struct Process {
    program: String,
    child: Arc<Mutex<Child>>,
    log: fs::File,
    _cleanup: Cleanup,
}

impl Process {
    /// Starts a process that SIGKILL will stop.
    pub fn spawn(command: &mut Command) -> Result<Self> {
        Self::spawn_with_stop_signal(command, /* signal */ None)
    }

    /// Starts a process that first gets `signal`, such as `QUIT`, to stop its own children.
    pub(super) fn spawn_with_stop_signal(
        command: &mut Command,
        signal: Option<&'static str>,
    ) -> Result<Self> {
        let program = command.get_program().to_string_lossy().into_owned();
        let log = tempfile::tempfile()?;
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log.try_clone()?);
        let spawn = || match command.spawn() {
            Ok(child) => Ok(Arc::new(Mutex::new(child))),
            Err(error) => Err(format!("could not start {program}: {error}").into()),
        };
        let Acquired { resource: child, cleanup } =
            Cleanup::acquire(spawn, move |child| stop(&child, signal))?;
        Ok(Self { program, child, log, _cleanup: cleanup })
    }

    /// Retries `probe` until it succeeds. Fails if the process exits or takes too long.
    pub fn wait_until<T>(&self, probe: impl FnMut() -> Result<T>) -> Result<T> {
        self.wait_until_with(&[], probe)
    }

    /// Like `wait_until`, but also fails if one of the `others` that the probe needs exits.
    pub fn wait_until_with<T>(
        &self,
        others: &[&Self],
        mut probe: impl FnMut() -> Result<T>,
    ) -> Result<T> {
        let started = Instant::now();
        loop {
            let outcome = probe();
            // If the process has ended, even a successful probe must have reached some other
            // server.
            for process in [self].iter().chain(others) {
                if let Some(status) = process.exit_status()? {
                    return process.failure(&format!("ended ({status})"));
                }
            }
            match outcome {
                Ok(value) => return Ok(value),
                Err(error) if started.elapsed() > STARTUP_TIMEOUT => {
                    return self.failure(&format!("did not become ready ({error})"));
                }
                Err(_) => thread::sleep(POLL_INTERVAL),
            }
        }
    }

    fn exit_status(&self) -> io::Result<Option<ExitStatus>> {
        self.child.lock().unwrap_or_else(PoisonError::into_inner).try_wait()
    }

    fn output(&self) -> Result<String> {
        let mut log = &self.log;
        let mut bytes = Vec::new();
        log.rewind()?;
        log.read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy_owned(bytes))
    }

    /// An error that ends with the last lines of the process's output.
    fn failure<T>(&self, problem: &str) -> Result<T> {
        let output = self.output()?;
        let lines: Vec<&str> = output.lines().collect();
        let tail = &lines[lines.len().saturating_sub(LOG_LINES_IN_ERRORS)..];
        Err(format!("{} {problem}:\n{}", self.program, tail.join("\n")).into())
    }
}

/// Sends `signal`, if any, and waits for the process to end. Kills it if it does not.
fn stop(child: &Mutex<Child>, signal: Option<&str>) {
    let mut child = child.lock().unwrap_or_else(PoisonError::into_inner);
    // The ID of a process that has been reaped may already belong to another.
    if let (Some(signal), Ok(None)) = (signal, child.try_wait()) {
        // The standard library can only send SIGKILL. If this command fails, the process is still
        // killed after the timeout.
        let _ = Command::new("/bin/sh")
            .args(["-c", &format!("kill -{signal} {}", child.id())])
            .output();
        let started = Instant::now();
        while matches!(child.try_wait(), Ok(None)) && started.elapsed() < SHUTDOWN_TIMEOUT {
            thread::sleep(POLL_INTERVAL);
        }
    }
    // A destructor cannot report a failure. Waiting reaps the process, so that no zombie remains.
    let _ = child.kill();
    let _ = child.wait();
}

/// Runs a command to completion and returns its output.
pub fn run(command: &mut Command) -> Result<String> {
    let process = Process::spawn_with_stop_signal(command, Some("TERM"))?;
    loop {
        match process.exit_status()? {
            Some(status) if status.success() => return process.output(),
            Some(status) => return process.failure(&format!("failed ({status})")),
            None => thread::sleep(POLL_INTERVAL),
        }
    }
}

/// Distinct loopback ports that were free a moment ago.
pub fn free_ports(count: usize) -> Result<Vec<u16>> {
    // Port 0 asks the system to choose. All listeners stay open together, so the ports differ.
    let listeners = (0..count).map(|_| TcpListener::bind((Ipv4Addr::LOCALHOST, 0)));
    let listeners = listeners.collect::<io::Result<Vec<_>>>()?;
    listeners.iter().map(|listener| Ok(listener.local_addr()?.port())).collect()
}
