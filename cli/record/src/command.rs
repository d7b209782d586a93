//! Runs `shardlab record`: starts the proxy and the user's command, and prints the results at exit.

use crate::child::{self, Ending};
use crate::{Proxy, RecordArgs, Recording, Sink, Upstream, UpstreamError, ValuePolicy};
use shardlab_advisor::export::quote;
use std::fmt::Write;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{fs, io, thread};

/// The result of a run. The number is its exit status; a `RecordError` has the status 2.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RecordOutcome {
    Passed = 0,
    /// The check against the design has failed, or nothing was recorded.
    Failed = 1,
    /// The user's command has failed, so the traffic may be incomplete, whatever the check found.
    CommandFailed = 3,
}

impl From<RecordOutcome> for ExitCode {
    fn from(outcome: RecordOutcome) -> Self {
        Self::from(outcome as u8)
    }
}

/// The proxy could not start, or the recording is incomplete.
#[derive(Debug, thiserror::Error)]
pub enum RecordError {
    #[error(transparent)]
    Upstream(#[from] UpstreamError),
    #[error("cannot listen on port {port}; choose another with --port")]
    Listen { port: u16, source: io::Error },
    #[error("{path} exists already; remove it, or choose another file with --output")]
    OutputExists { path: PathBuf },
    #[error("cannot write {path}")]
    Write { path: PathBuf, source: io::Error },
    #[error("cannot read {path}: {problem}")]
    Read { path: PathBuf, problem: String },
    #[error("cannot run {program}")]
    Command { program: PathBuf, source: io::Error },
}

/// Runs the proxy until the user's command ends or, without one, until SIGINT or SIGTERM.
pub fn record(args: &RecordArgs) -> Result<RecordOutcome, RecordError> {
    let check = args.read_design()?.map(Arc::new);
    let policy = args.read_policy()?;
    let upstream = Upstream::from_url(&args.upstream)?;
    // Probing before listening also keeps the proxy from being its own upstream.
    upstream.probe()?;
    let listen_error = |source| RecordError::Listen { port: args.port, source };
    let proxy = Proxy::bind(args.port).map_err(listen_error)?;
    // While a command runs, a signal must not stop the proxy before the command has ended.
    let signaled = if args.command.is_empty() { proxy.stop_flag() } else { Arc::default() };
    shardlab_server::set_on_signals(&signaled).map_err(listen_error)?;
    let output = args.output().map(|path| Output::create(path, args.values)).transpose()?;
    eprint!("{}", banner(args, proxy.address(), &upstream));

    let schema_url = upstream.url_without_password();
    let mut sinks: Vec<Arc<dyn Sink>> = Vec::new();
    sinks.extend(output.as_ref().map(|output| output.recording.clone() as Arc<dyn Sink>));
    sinks.extend(check.clone().map(|check| check as Arc<dyn Sink>));
    let ending = serve(args, proxy, upstream, Arc::new(sinks), &signaled);
    // The file is finished even if the command could not start, so that no empty one remains.
    let recorded = output.map(|output| output.finish(&schema_url)).transpose();
    let (ending, recorded) = (ending?, recorded?);

    let mut has_passed = true;
    if let Some(Recorded { message, has_calls }) = recorded {
        println!("\n{message}");
        has_passed &= has_calls;
    }
    if let Some(verdict) = check.map(|check| check.verdict(policy)) {
        print!("\n{verdict}");
        has_passed &= verdict.has_passed();
    }
    if let Some(failure) = ending.and_then(|ending| ending.failure()) {
        println!("\n{failure}");
        return Ok(RecordOutcome::CommandFailed);
    }
    Ok(if has_passed { RecordOutcome::Passed } else { RecordOutcome::Failed })
}

/// Serves clients, and returns how the user's command has ended, if there is one.
fn serve(
    args: &RecordArgs,
    proxy: Proxy,
    upstream: Upstream,
    sink: Arc<dyn Sink>,
    signaled: &AtomicBool,
) -> Result<Option<Ending>, RecordError> {
    let (address, upstream_address, stop) =
        (proxy.address(), upstream.address(), proxy.stop_flag());
    thread::scope(|scope| {
        // The scope ends when the proxy has stopped and has disconnected its clients.
        scope.spawn(|| proxy.run(upstream, args.transaction_mode(), sink));
        let Some((program, arguments)) = args.command.split_first() else { return Ok(None) };
        let ending = child::spawn(program, arguments, &upstream_address, address)
            .and_then(|child| child::wait(child, signaled));
        stop.store(true, Ordering::Relaxed);
        ending.map(Some).map_err(|source| RecordError::Command { program: program.into(), source })
    })
}

/// The file that is being recorded.
struct Output<'a> {
    path: &'a Path,
    recording: Arc<Recording>,
}

/// The result of recording to a file.
struct Recorded {
    message: String,
    has_calls: bool,
}

impl<'a> Output<'a> {
    fn create(path: &'a Path, keeps_values: bool) -> Result<Self, RecordError> {
        match Recording::create(path, ValuePolicy::new(keeps_values)) {
            Ok(recording) => Ok(Self { path, recording: Arc::new(recording) }),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                Err(RecordError::OutputExists { path: path.into() })
            }
            Err(source) => Err(RecordError::Write { path: path.into(), source }),
        }
    }

    fn finish(self, schema_url: &str) -> Result<Recorded, RecordError> {
        let write_error = |source| RecordError::Write { path: self.path.into(), source };
        let summary = self.recording.finish().map_err(write_error)?;
        let has_calls = summary.calls > 0;
        let message = if has_calls {
            format!("{summary}\n{}", next_steps(schema_url, self.path))
        } else {
            // An empty recording is of no use, and would block the next attempt.
            fs::remove_file(self.path).map_err(write_error)?;
            format!("{summary}No file was kept. Did the application connect to the proxy's port?")
        };
        Ok(Recorded { message, has_calls })
    }
}

fn banner(args: &RecordArgs, proxy: SocketAddr, upstream: &Upstream) -> String {
    let mut text =
        format!("Listening on postgresql://{proxy} and forwarding to {}\n", upstream.address());
    if let Some(path) = args.output() {
        let values = if args.values { "real values" } else { "pseudonyms in place of values" };
        let _ = writeln!(text, "Recording to {}, with {values}.", path.display());
    }
    if let Some(path) = &args.design {
        let _ = writeln!(text, "Checking the statements against {}.", path.display());
    }
    if args.command.is_empty() {
        text += "Connect with your usual user, password and database, and without requiring TLS.\n\
            Press Ctrl-C to finish.\n";
    }
    text
}

fn next_steps(schema_url: &str, recording: &Path) -> String {
    // The suggested command must not overwrite a file of the user's.
    let numbered = (2..).map(|number| format!("schema-{number}.sql"));
    let mut names = std::iter::once("schema.sql".to_owned()).chain(numbered);
    let schema = names.find(|name| !Path::new(name).exists()).unwrap_or_default();
    format!(
        "To get advice, run:\n  pg_dump --schema-only {} > {schema}\n  shardlab advise {schema} {}",
        quote::shell(schema_url),
        quote::shell(&recording.to_string_lossy()),
    )
}
