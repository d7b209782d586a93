//! The arguments of `shardlab record`, and the files that they name.

use crate::{AcceptedFindings, DesignCheck, Policy, RecordError, TransactionMode};
use clap::builder::{PossibleValuesParser, TypedValueParser};
use shardlab_advisor::SavedDesign;
use shardlab_advisor::export::quote::single_line;
use shardlab_routing::Category;
use std::error::Error;
use std::ffi::OsString;
use std::fs;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};

/// The arguments of `shardlab record`.
#[derive(Clone, clap::Args)]
pub struct RecordArgs {
    /// The real server, such as `postgresql://db.example.org:5432/shop?sslmode=require`.
    ///
    /// `sslmode` and `sslrootcert` work as in libpq. Each client logs in with its own user,
    /// password and database, so the URL needs no credentials.
    // The URL is parsed later, because clap would print it, with any password, in an error.
    #[arg(long, value_name = "URL")]
    pub(crate) upstream: String,
    /// The port on 127.0.0.1 to which the application connects. 0 picks a free one.
    #[arg(long, default_value_t = 6543)]
    pub(crate) port: u16,
    /// The file to create. It must not exist. The default is recording.jsonl, or no file with
    /// --design.
    #[arg(long, short, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Store real values instead of pseudonyms, except those that may be passwords.
    #[arg(long)]
    pub(crate) values: bool,
    /// Treat savepoints as transactions, for frameworks that wrap each test in a transaction.
    ///
    /// DEPTH is the nesting level of the application's savepoints. It is 1 by default, and 2 for
    /// Django's TestCase, which opens a savepoint of its own for each test. A transaction that
    /// commits always stays whole.
    #[arg(long, value_name = "DEPTH", num_args = 0..=1, default_missing_value = "1")]
    savepoints: Option<NonZeroUsize>,
    /// Check the statements against the design.json that `advise --export` wrote, and print a
    /// report without values.
    #[arg(long, value_name = "FILE")]
    pub(crate) design: Option<PathBuf>,
    /// The categories of findings that fail the check, separated by commas. `not-analyzed` always
    /// does.
    #[arg(
        long,
        value_name = "CATEGORIES",
        requires = "design",
        value_delimiter = ',',
        default_value = "refused,scatter,cross-shard-write",
        value_parser = category_parser(),
    )]
    fail_on: Vec<Category>,
    /// Tolerate the findings in this file, whose lines are copied from the report.
    #[arg(long, value_name = "FILE", requires = "design")]
    accept: Option<PathBuf>,
    /// A command to run, such as the tests. The proxy ends when the command does.
    ///
    /// PGHOST and PGPORT are set to the proxy's address. DATABASE_URL is changed likewise, if it
    /// names the upstream.
    #[arg(last = true)]
    pub(crate) command: Vec<OsString>,
}

fn category_parser() -> impl TypedValueParser<Value = Category> {
    PossibleValuesParser::new(Category::ALL.map(Category::keyword))
        .try_map(|keyword| Category::from_keyword(&keyword).ok_or("unknown category"))
}

impl RecordArgs {
    /// The path of the recording, if one is wanted.
    pub(crate) fn output(&self) -> Option<&Path> {
        let default = self.design.is_none().then_some(Path::new("recording.jsonl"));
        self.output.as_deref().or(default)
    }

    pub(crate) fn transaction_mode(&self) -> TransactionMode {
        self.savepoints
            .map_or(TransactionMode::Server, |depth| TransactionMode::Savepoints { depth })
    }

    pub(crate) fn read_design(&self) -> Result<Option<DesignCheck>, RecordError> {
        read_file(self.design.as_deref(), |json| {
            let saved: SavedDesign = serde_json::from_str(json).map_err(|error| {
                format!("expected the design.json of `shardlab advise`: {error}")
            })?;
            DesignCheck::start(saved)
        })
    }

    pub(crate) fn read_policy(&self) -> Result<Policy, RecordError> {
        let accepted = read_file(self.accept.as_deref(), AcceptedFindings::parse)?;
        Ok(Policy { fail_on: self.fail_on.clone(), accepted: accepted.unwrap_or_default() })
    }
}

/// Reads the file of an optional argument.
fn read_file<T>(
    path: Option<&Path>,
    parse: impl FnOnce(&str) -> Result<T, String>,
) -> Result<Option<T>, RecordError> {
    let Some(path) = path else { return Ok(None) };
    let read = || -> Result<T, Box<dyn Error>> { Ok(parse(&fs::read_to_string(path)?)?) };
    // The error may quote the file, which must not be able to command the terminal.
    read().map(Some).map_err(|error| RecordError::Read {
        path: path.into(),
        problem: single_line(&error.to_string()),
    })
}
