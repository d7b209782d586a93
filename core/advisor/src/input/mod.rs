//! Reads the user's files into an `Input`: a schema and a workload.
//!
//! A log or a dump may be larger than memory, so each file is streamed and only a bounded summary,
//! its `Contents`, is kept. The modules work in this order:
//!
//! - `file` decompresses a file with `gzip` and passes it to one of the `formats`.
//! - `recorder` counts the statements, which `statement` classifies and `template` separates from
//!   their values. `rows` collects table rows. Both keep a uniform sample with `sampler`.
//! - `assemble` combines the files. `schema` and `column` build the tables, `statistics` describes
//!   their rows, `merge` joins the workloads, and `residue` removes leftover data from templates.
//!
//! Two further steps work on a finished input. `validate` refuses an inconsistent one, and `redact`
//! prepares one for a share link, replacing its values with the help of `pseudonym`.

mod assemble;
mod column;
mod file;
mod formats;
mod gzip;
mod merge;
mod pseudonym;
mod recorder;
mod redact;
mod residue;
mod rows;
mod sampler;
mod schema;
mod statement;
mod statistics;
mod template;
mod validate;

use crate::model::Input;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::mem::take;
use file::OpenFile;
use formats::Contents;
pub use redact::redact;
use shardlab_sql::parse::scanner;
pub use template::instantiate;
pub(crate) use validate::validate;

type Result<T> = core::result::Result<T, String>;

/// Reads files in any order, each in chunks. Errors name the file.
#[derive(Default)]
pub struct Reader {
    name: String,
    open: OpenFile,
    files: Vec<Contents>,
}

impl Reader {
    /// Starts a file. Pass its bytes to `push`, and then call `end_file`.
    pub fn begin_file(&mut self, name: &str) {
        (self.name, self.open) = (name.into(), OpenFile::default());
    }

    pub fn push(&mut self, chunk: &[u8]) -> Result<()> {
        in_file(&self.name, self.open.push(chunk))
    }

    /// Completes the open file. A copy of an earlier file is ignored, unless it holds rows.
    pub fn end_file(&mut self) -> Result<()> {
        let mut contents = in_file(&self.name, take(&mut self.open).finish())?;
        if let Some(original) =
            self.files.iter().find(|it| it.digest == contents.digest && it.rows.is_empty())
        {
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

/// Reads pairs of name and contents.
pub fn read_all(files: &[(&str, &[u8])]) -> Result<Input> {
    let mut reader = Reader::default();
    for (name, bytes) in files {
        reader.begin_file(name);
        reader.push(bytes)?;
        reader.end_file()?;
    }
    reader.finish()
}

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
