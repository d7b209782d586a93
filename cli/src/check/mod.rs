//! `shardlab check`: checks recorded histories for linearizability or isolation.
//!
//! The histories may come from any system, typically by way of Jepsen. The format decides which of
//! two checkers applies. Transactions in Elle's formats are searched for dependency cycles (see
//! [`elle`]). All other formats are checked for linearizability, through [`oracle`], which returns
//! JSON so that browser tests can run the same code. The algorithms are in `core/check`.

pub mod elle;
mod linearizability;

use std::path::PathBuf;

pub use linearizability::LinearizabilityReport;

use clap::builder::PossibleValuesParser;
use shardlab::check::isolation::LEVELS;
use shardlab_conformance::oracle;

use self::elle::ElleFormat;
use crate::error::{BatchError, check_all};
use crate::fs;

/// A history could not be checked.
#[derive(Debug, thiserror::Error)]
pub enum CheckError {
    #[error(transparent)]
    File(#[from] fs::FileError),
    #[error("{file}:{line}: {reason}")]
    InvalidHistory { file: String, line: u64, reason: String },
    #[error("{file}: the checker returned invalid JSON")]
    InvalidVerdict { file: String, source: serde_json::Error },
}

/// The file formats, as described by `--help`.
const FORMATS: &str = concat!(
    "\
A file lists the events of one history in order. Each operation has an invocation (invoke) and a \
completion: ok, fail (no effect) or info (outcome unknown). A process runs one operation at a time. \
A failed operation is ignored, as in Knossos. Only the etcd format takes a cas that fails without an \
error to have compared and found another value, so use it only if the client guarantees that. \
Events of the nemesis process are ignored. Every format accepts Jepsen's history.edn, history.txt and \
jepsen.log, and JSON. If every value is a [key value] pair, the keys are independent. Values of \
different types, such as 1 and \"1\", are different.

  etcd          Jepsen's test of etcd:      INFO  jepsen.util - 4<tab>:invoke<tab>:cas<tab>[2 4]
  porcupine-kv  strings that start empty:  {:process 0, :type :invoke, :f :put, :key \"a\", :value \"p\"}
  knossos-cas   compare-and-set registers:  {:process 0, :type :invoke, :f :cas, :value [nil 1]}
  jepsen        all of the functions below; a key that was never written reads as nil
  elle          like jepsen, with transactions; parsed but not checked
  elle-append   list-append transactions: [[\"append\", 1, 2], [\"r\", 3, [4, 5]]]
  elle-register read-write register transactions: [[\"w\", 1, 2], [\"r\", 3, 4]]

The functions are read (get), write (put), append, delete (del, remove), cas, txn and batch. A batch \
applies several keyed operations atomically; its ok event lists the values read, in the same order. \
A cas in a batch compares the state before the batch, as in etcd. \
For example, in the jepsen format:

",
    include_str!("batch.jsonl")
);

/// Arguments of `shardlab check`.
#[derive(Debug, Clone, clap::Args)]
#[command(after_long_help = FORMATS, after_help = "See `shardlab check --help` for the file formats.")]
pub struct CheckArgs {
    /// File format.
    #[arg(value_parser = formats())]
    format: String,
    /// History files.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// Expected verdict: `yes` (the default) if every history should be valid, `no` if none should.
    #[arg(long, value_parser = ["yes", "no"])]
    expect: Option<String>,
    /// Isolation level that transaction histories must satisfy.
    #[arg(long, default_value = "strict-serializable", value_parser = LEVELS)]
    level: String,
    /// Print one line of JSON per file.
    #[arg(long)]
    json: bool,
    /// Maximum search steps per file before the verdict is unknown.
    #[arg(long, default_value_t = shardlab::check::Budget::default().work)]
    budget: u64,
    /// Print a minimal counterexample.
    #[arg(long, alias = "why")]
    explain: bool,
}

fn formats() -> PossibleValuesParser {
    PossibleValuesParser::new(
        oracle::history_formats().chain(ElleFormat::ALL.map(ElleFormat::name)),
    )
}

/// Returns whether every history has the expected verdict. An unknown verdict counts as a failure.
pub fn check(args: &CheckArgs) -> Result<bool, BatchError<CheckError>> {
    let expected = args.expect.as_deref() != Some("no");
    check_all(&args.files, |file| {
        let (name, bytes) = (file.display().to_string(), fs::read_bytes(file)?);
        let print = |text: String, json: &serde_json::Value| {
            if args.json { println!("{json}") } else { print!("{text}") }
        };
        let elle_format = ElleFormat::ALL.into_iter().find(|format| format.name() == args.format);
        let verdict = if let Some(format) = elle_format {
            let report = elle::check_history(name, &bytes, format)?;
            print(report.render(args.explain), &report.json());
            report.allows(&args.level)
        } else {
            let output = oracle::check_history(&args.format, &bytes, args.budget);
            let report = LinearizabilityReport::parse(&name, &output)?;
            print(report.render(args.explain), &report.json);
            report.linearizable
        };
        Ok(verdict == Some(expected))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_example_is_linearizable_and_a_partial_batch_is_not() {
        let batch = include_str!("batch.jsonl");
        let linearizable = |text: &str| {
            let budget = shardlab::check::Budget::default().work;
            let output = oracle::check_history("jepsen", text.as_bytes(), budget);
            LinearizabilityReport::parse("batch", &output).unwrap().linearizable
        };
        assert_eq!(linearizable(batch), Some(true));
        let partial_batch = batch.replace(r#"["get", "y", 1]"#, r#"["get", "y", null]"#);
        assert!(partial_batch != batch);
        assert_eq!(
            linearizable(&partial_batch),
            Some(false),
            "a read observed only part of a batch"
        );
        assert!(
            FORMATS.ends_with(batch)
                && oracle::history_formats().all(|format| FORMATS.contains(format))
        );
    }
}
