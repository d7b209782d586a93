//! Runs Porcupine, the Go linearizability checker, as a long-lived child process.
//!
//! Its Go module comes from the Go proxy or from `PORCUPINE_SOURCE`. Our driver in
//! `tests/peers/porcupine` times only the call to `CheckEvents`.

use std::fmt::Write as _;
use std::io::{BufRead, BufReader, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use serde::Deserialize;
use shardlab::check::{ABSENT, History, Input, OPEN, Output, Symbol, Verdict};
use shardlab_bench_report::Peer;

use crate::check::TimedVerdict;

/// Environment variable for a local Porcupine checkout.
const SOURCE_ENV_VAR: &str = "PORCUPINE_SOURCE";
const MODULE: &str = "github.com/anishathalye/porcupine";

/// Porcupine, built and waiting for histories.
pub(crate) struct Porcupine {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
}

#[derive(Deserialize)]
struct Response {
    verdict: String,
    seconds: f64,
}

impl Porcupine {
    pub(crate) fn open() -> Result<Self, String> {
        let package = Path::new(env!("CARGO_MANIFEST_DIR"));
        let scratch = package.join("target/porcupine");
        let program = build(&package.join("porcupine"), &scratch)?;
        let mut child = Command::new(program)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .map_err(|error| error.to_string())?;
        let (Some(stdin), Some(stdout)) = (child.stdin.take(), child.stdout.take()) else {
            return Err("the child process has no stdin or stdout".to_owned());
        };
        Ok(Self { child, stdin, stdout: BufReader::new(stdout) })
    }

    /// Returns CPU seconds and the verdict, which is unknown if the check times out.
    pub(crate) fn check(
        &mut self,
        history: &History,
        timeout_seconds: f64,
    ) -> Result<TimedVerdict, String> {
        let io_error = |error: std::io::Error| format!("Porcupine: {error}");
        self.stdin
            .write_all(serialize_history(history, timeout_seconds)?.as_bytes())
            .map_err(io_error)?;
        let mut line = String::new();
        self.stdout.read_line(&mut line).map_err(io_error)?;
        let response: Response =
            serde_json::from_str(&line).map_err(|error| format!("{line}: {error}"))?;
        let verdict = match response.verdict.as_str() {
            "yes" => Verdict::Linearizable,
            "no" => Verdict::NotLinearizable,
            _ => Verdict::Unknown,
        };
        Ok(TimedVerdict { seconds: response.seconds, verdict })
    }
}

impl Drop for Porcupine {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Porcupine, at the version that the driver is built with.
pub(crate) fn peer() -> Peer {
    let (_, requirement) =
        include_str!("../porcupine/go.mod").split_once(MODULE).expect("go.mod names Porcupine");
    let pinned_version = requirement.trim().trim_start_matches('v');
    let version = if local_checkout().is_some() { "(local checkout)" } else { pinned_version };
    Peer::project("Porcupine", version)
}

fn local_checkout() -> Option<PathBuf> {
    std::env::var_os(SOURCE_ENV_VAR).map(PathBuf::from)
}

/// Builds the driver in `scratch` and returns the executable's path.
fn build(driver: &Path, scratch: &Path) -> Result<PathBuf, String> {
    std::fs::create_dir_all(scratch).map_err(|error| error.to_string())?;
    let go_mod = driver.join("go.mod");
    let mut go_mod_text = std::fs::read_to_string(go_mod).map_err(|error| error.to_string())?;
    if let Some(source) = local_checkout() {
        let source = source.canonicalize();
        let source = source.map_err(|error| format!("invalid {SOURCE_ENV_VAR}: {error}"))?;
        let _ = write!(go_mod_text, "\nreplace {MODULE} => {}\n", source.display());
    }
    let scratch_go_mod = scratch.join("go.mod");
    let program = scratch.join("porcupine");
    std::fs::write(&scratch_go_mod, go_mod_text).map_err(|error| error.to_string())?;
    let mut go = Command::new("go");
    go.args(["build", "-mod=mod", "-modfile"])
        .arg(&scratch_go_mod)
        .arg("-o")
        .arg(&program)
        .arg(".");
    let built = go.current_dir(driver).output().map_err(|error| format!("go: {error}"))?;
    if built.status.success() {
        return Ok(program);
    }
    let stderr = String::from_utf8_lossy(&built.stderr);
    Err(stderr.trim().lines().last().unwrap_or("go build failed without output").to_owned())
}

/// Serializes a history for the driver: a header, one hex line for each symbol (an interned key or
/// value), and a `call` line and a `back` (return) line for each operation.
///
/// Omits failed operations and unanswered reads, which neither change nor reveal any state. Pending
/// operations, whose return time is `OPEN`, return at the end, because Porcupine needs a return for
/// every call. `ABSENT`, the symbol for "no value", fills unused operands.
fn serialize_history(history: &History, timeout_seconds: f64) -> Result<String, String> {
    let mut events: Vec<(u32, String)> = Vec::new();
    // Without appends, the driver can model a key's state as a symbol number instead of a string.
    let mut has_appends = false;
    for (id, operation) in history.operations.iter().enumerate() {
        let (opcode, operand, cas_new_value) = match operation.input {
            Input::Get if operation.output == Output::Unknown => continue,
            _ if operation.output == Output::Failed => continue,
            Input::Get => ('g', ABSENT, ABSENT),
            Input::Put(symbol) => ('p', symbol, ABSENT),
            Input::Append(symbol) => ('a', symbol, ABSENT),
            Input::Delete => ('d', ABSENT, ABSENT),
            Input::Cas { expected: from, new: to } => ('c', from, to),
            Input::PutIfVersion { .. } | Input::Transaction(_) | Input::Batch { .. } => {
                return Err("the Porcupine driver supports only single-key operations".to_owned());
            }
        };
        has_appends |= opcode == 'a';
        // The driver's codes: done, found, compare-and-set did not match, unknown.
        let (result_code, value_read) = match operation.output {
            Output::Done => ('d', ABSENT),
            Output::Found(symbol) | Output::FoundVersioned { value: symbol, .. } => ('f', symbol),
            Output::Mismatch => ('n', ABSENT),
            Output::Unknown | Output::Failed => ('u', ABSENT),
        };
        let Symbol(key) = operation.key;
        let call = format!("call {id} {key} {opcode} {} {}\n", operand.0, cas_new_value.0);
        events.push((operation.call_time, call));
        events.push((operation.return_time, format!("back {id} {result_code} {}\n", value_read.0)));
    }
    // Pending returns sort last. All other timestamps are unique, so no tie can affect the verdict.
    events.sort_by_key(|(time, _)| (*time == OPEN, *time));
    let (symbol_count, initial_value) = (history.symbols.len() as u32, history.initial_value.0);
    let (event_count, has_appends) = (events.len(), u8::from(has_appends));
    let limit_ms = (timeout_seconds * 1e3) as u64;
    let mut text =
        format!("history {limit_ms} {symbol_count} {event_count} {initial_value} {has_appends}\n");
    for symbol in (0..symbol_count).map(Symbol) {
        for byte in history.symbols.text(symbol).bytes() {
            let _ = write!(text, "{byte:02x}");
        }
        text.push('\n');
    }
    text.extend(events.into_iter().map(|(_, event)| event));
    Ok(text)
}
