//! Runs the exported `migrate.sh`, and interrupts it.
//!
//! A step prints a line before each of its parts. The first run is killed after its first line, the
//! second after its second line, and so on, so that the interruptions fall into different parts.
//! Killing the shell would let a server finish its procedure, so the sessions are terminated too.

use super::StepRun;
use crate::Result;
use crate::servers::{Cleanup, Directory};
use crate::verify::postgres::database::{Database, is_free_of_data};
use shardlab_advisor::export::postgres::Endpoint;
use shardlab_advisor::export::quote::{hexadecimal, single_line};
use shardlab_advisor::model::ExportFile;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, PoisonError};
use std::{env, fs};

const INTERRUPTIONS_PER_STEP: usize = 3;
/// The switch demands this long without an INSERT that lacks its key, instead of ten minutes. The
/// source rounds that time up by a second, and both together must fit into `SETTLING_TIME`.
const KEYS_QUIET_SECONDS: &str = "1";
const TERMINATE_SESSIONS: &str = "SELECT pg_terminate_backend(pid) FROM pg_stat_activity \
    WHERE application_name = 'shardlab_migration'";

/// The exported files in a directory, and the databases that they work on.
pub(super) struct Script {
    directory: Directory,
    /// The PATH, with the servers' own `psql` first.
    path: OsString,
    /// The source, the coordinator and the shards.
    databases: Vec<Database>,
}

/// The way in which one run of a step ended.
enum Ending {
    Finished,
    Interrupted,
    Failed(String),
}

impl Script {
    pub(super) fn new(
        files: &[ExportFile],
        bin_dir: &Path,
        databases: Vec<Database>,
    ) -> Result<Self> {
        let directory = Directory::new("migration")?;
        for file in files {
            fs::write(directory.path().join(&file.name), &file.text)?;
        }
        let inherited = env::var_os("PATH").unwrap_or_default();
        let path =
            env::join_paths([bin_dir.into()].into_iter().chain(env::split_paths(&inherited)))?;
        Ok(Self { directory, path, databases })
    }

    /// Interrupts a step several times, completes it, and then repeats it, to check that running a
    /// finished step again does no harm. A step with few parts is interrupted less often.
    pub(super) fn rehearse(&mut self, step: &str) -> Result<StepRun> {
        let mut run = StepRun::start(step);
        let interrupted = (1..=INTERRUPTIONS_PER_STEP).map(Some);
        for last_line in interrupted.chain([None, None]) {
            match self.run(step, last_line)? {
                Ending::Finished => run.completions += 1,
                Ending::Interrupted => run.interruptions += 1,
                Ending::Failed(error) => run.error = Some(error),
            }
            if run.error.is_some() || run.completions == 2 {
                break;
            }
        }
        Ok(run)
    }

    /// Runs a step. With `last_line`, the step is killed once it has printed that many lines of
    /// progress.
    fn run(&mut self, step: &str, last_line: Option<usize>) -> Result<Ending> {
        let (reader, writer) = io::pipe()?;
        let mut command = self.command(step);
        command.stdout(writer.try_clone()?).stderr(writer);
        // The command holds the pipe open, so it must be dropped before the output can end.
        let spawn = move || Ok(Arc::new(Mutex::new(command.spawn()?)));
        let shell = Cleanup::acquire(spawn, |shell| kill_group(&shell))?;
        let mut errors = Vec::new();
        let mut lines = BufReader::new(reader).split(b'\n');
        let mut progress_lines = 0;
        while Some(progress_lines) != last_line {
            let Some(line) = lines.next().transpose()? else {
                let status =
                    shell.resource.lock().unwrap_or_else(PoisonError::into_inner).wait()?;
                let error = errors.into_iter().next().unwrap_or_else(|| status.to_string());
                return Ok(if status.success() { Ending::Finished } else { Ending::Failed(error) });
            };
            let line = String::from_utf8_lossy(&line);
            progress_lines += usize::from(line.contains("INFO: ") || line.starts_with("Creating"));
            errors.extend(describe_error(&line));
        }
        for database in &mut self.databases {
            database.client.batch_execute(TERMINATE_SESSIONS)?;
        }
        drop(shell);
        Ok(Ending::Interrupted)
    }

    fn command(&self, step: &str) -> Command {
        let uris: Vec<_> = self.databases.iter().map(|database| uri(&database.endpoint)).collect();
        let mut command = Command::new("bash");
        command.args(["migrate.sh", step]).current_dir(self.directory.path());
        // The user's own settings, such as REDIRECT or PGHOSTADDR, are meant for real servers.
        command.env_clear().env("PATH", &self.path).env("VERBOSITY", "verbose");
        command.env("SOURCE", &uris[0]).env("TARGET", &uris[1]).env("SHARDS", uris[2..].join(" "));
        command.env("KEYS_QUIET_SECONDS", KEYS_QUIET_SECONDS);
        command.stdin(Stdio::null()).process_group(0);
        command
    }
}

/// Kills a shell and its children, unless it has ended.
fn kill_group(shell: &Mutex<std::process::Child>) {
    let mut shell = shell.lock().unwrap_or_else(PoisonError::into_inner);
    if matches!(shell.try_wait(), Ok(None)) {
        // The standard library cannot signal a process group, and a destructor cannot fail.
        let _ =
            Command::new("bash").args(["-c", &format!("kill -KILL -- -{}", shell.id())]).output();
        let _ = shell.wait();
    }
}

/// The connection URI of a database. Its host is the directory of a Unix socket, so every byte of
/// the host is percent-encoded.
fn uri(Endpoint { host, port, database, user, .. }: &Endpoint) -> String {
    let host: String = host.bytes().map(|byte| String::from("%") + &hexadecimal(&[byte])).collect();
    format!("postgresql://{user}@{host}:{port}/{database}")
}

/// The error in a line of the script's output, without any message that could quote a row.
fn describe_error(line: &str) -> Option<String> {
    let Some((_, error)) = line.split_once("ERROR:  ") else {
        let is_from_client = line.starts_with("migrate.sh: ") || line.starts_with("psql: error");
        return is_from_client.then(|| single_line(line));
    };
    let (code, message) = error.split_once(": ")?;
    let message = if is_free_of_data(code) { message } else { "a server refused a statement" };
    Some(single_line(&format!("{message} (SQLSTATE {code})")))
}

#[cfg(test)]
mod tests {
    use super::describe_error;

    #[test]
    fn an_error_does_not_quote_a_value() {
        let error = describe_error("psql:<stdin>:9: ERROR:  22P02: invalid input: \"secret\"");
        assert_eq!(error.unwrap(), "a server refused a statement (SQLSTATE 22P02)");
        assert_eq!(describe_error("DETAIL:  Key (email)=(secret) already exists."), None);
    }
}
