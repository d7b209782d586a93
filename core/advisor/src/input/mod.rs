//! Reads the user's files into an `Input`: a schema and a workload.
//!
//! A log or a dump may be larger than memory, so each file is streamed and only a bounded summary,
//! its `Contents`, is kept. The modules work in this order:
//!
//! - `file` decompresses a file with `gzip` and passes it to one of the `formats`.
//! - `recorder` counts the statements, which `statement` classifies and `template` separates from
//!   their values. `table_names` helps to leave out the queries on the catalog. `rows` collects
//!   table rows. Both `recorder` and `rows` keep a uniform sample with `sampler`.
//! - `assemble` combines the files. `schema` and `column` build the tables, or `type_inference` if
//!   there is no DDL, and `statistics` describes their rows. `merge` joins the workloads with the
//!   help of `matching` and `timeline`. `residue` removes leftover data from templates, with the
//!   help of `syntax_numbers`.
//!
//! Three further steps work on a finished input. `validate` refuses an inconsistent one, `order`
//! sorts it, and `redact` prepares one for a share link, replacing its values with the help of
//! `pseudonym`.
//!
//! `shardlab record` writes one of the formats, and must remove values before they reach a file. It
//! shares `statement` and `template` for that purpose, and replaces values with `keyed_pseudonym`.
//!
//! The crate's documentation defines *template*, *call* and *traced*. These terms are local:
//!
//! - A *report* is a CSV export that describes the database, such as `pg_stats` or a list of table
//!   sizes. *Counters* are a report of statements with their numbers of calls.
//! - A *recording* is the workload of one file: its templates and a sample of its transactions.
//! - A *placeholder* is a driver's marker for a value, such as `?` or `:name`. A call's *bindings*
//!   are the values of its placeholders.
//! - A *draft* is a table, column or index as `shardlab_sql_import` has parsed it from DDL.
//! - A *share link* is a URL that contains a whole input, so that someone else can open it.

mod assemble;
mod column;
mod exclusions;
mod file;
mod formats;
mod gzip;
mod keyed_pseudonym;
mod matching;
mod merge;
mod mysql_types;
mod order;
mod pseudonym;
mod recorder;
mod redact;
mod residue;
mod rows;
mod sampler;
mod schema;
mod sequences;
mod statement;
mod statistics;
mod syntax_numbers;
mod table_names;
mod template;
#[cfg(test)]
mod tests;
mod timeline;
mod type_inference;
mod unexported;
mod validate;

use crate::model::Input;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;
use file::OpenFile;
use formats::Contents;
pub use formats::proxy::{ProxyCall, ProxyLine};
pub use keyed_pseudonym::keyed_pseudonym;
pub(crate) use order::sort;
pub use redact::redact;
pub use residue::extract_residual_values;
use shardlab_sql::parse::scanner;
pub use statement::{Statement, classify, has_unbalanced_brackets, is_application_query};
pub use template::{Parameterized, Slot, inserted_bytes, instantiate, parameterize};
pub(crate) use validate::validate;

/// Errors are messages for the user.
type Result<T> = core::result::Result<T, String>;

/// Reads files in any order, each in chunks. Errors name the file.
#[derive(Default)]
pub struct Reader {
    /// The name of the open file.
    name: String,
    open: OpenFile,
    /// The files that have been read to their end.
    files: Vec<Contents>,
}

impl Reader {
    /// Starts a file. Pass its bytes to `push`, and then call `end_file`.
    pub fn begin_file(&mut self, name: &str) {
        self.name = name.into();
        self.open = OpenFile::default();
    }

    /// Reads the next bytes of the open file. A chunk may end anywhere, even within a character.
    pub fn push(&mut self, chunk: &[u8]) -> Result<()> {
        in_file(&self.name, self.open.push(chunk))
    }

    /// Completes the open file. A copy of an earlier file is ignored, so that its calls do not
    /// count twice. CSV rows are exempt, since equal CSV files may belong to different tables.
    pub fn end_file(&mut self) -> Result<()> {
        let mut contents = in_file(&self.name, take(&mut self.open).finish())?;
        let has_csv_rows = contents.rows.by_source.keys().any(|source| source.table.is_none());
        let is_same_file = |earlier: &&Contents| earlier.digest == contents.digest && !has_csv_rows;
        if let Some(original) = self.files.iter().find(is_same_file) {
            contents = Contents::default();
            contents.source.format.clone_from(&original.source.format);
            contents.summarize(&format!("ignored: a copy of {}", original.source.name));
        }
        contents.source.name = take(&mut self.name);
        self.files.push(contents);
        Ok(())
    }

    /// Combines all files into one input.
    pub fn finish(self) -> Result<Input> {
        assemble::assemble(self.files)
    }
}

/// A whole file that is already in memory.
#[derive(Clone, Copy)]
pub struct InMemoryFile<'a> {
    pub name: &'a str,
    pub bytes: &'a [u8],
}

/// Reads files that need no streaming.
pub fn read_all(files: &[InMemoryFile<'_>]) -> Result<Input> {
    let mut reader = Reader::default();
    for InMemoryFile { name, bytes } in files {
        reader.begin_file(name);
        reader.push(bytes)?;
        reader.end_file()?;
    }
    reader.finish()
}

/// Prefixes an error with the name of the file that caused it.
fn in_file<T>(name: &str, result: Result<T>) -> Result<T> {
    result.map_err(|error| format!("{name}: {error}"))
}

fn truncated<T>(evidence: &str) -> Result<T> {
    Err(format!("the file is truncated: {evidence}"))
}

/// Formats a number with its noun, as in `1 table` and `2 tables`.
fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
