//! The properties that Shardlab's readers of untrusted input must have, whatever they are given.
//!
//! Each public function is a *target*. It passes arbitrary bytes to one kind of reader, and panics
//! if a property does not hold. Every target requires that the reader ends without a panic, and
//! most also compare two computations that must agree.
//!
//! `cargo xtask fuzz` calls the targets through libFuzzer, from the crate in `tests/fuzz`. This
//! crate's own tests call them on the files in `inputs/<target>`, which are examples of each format
//! and the inputs that have revealed bugs.
//!
//! A target that needs several files or messages divides its input into *parts* at [`SEPARATOR`].

mod advisor;
mod course;
mod history;
mod scenario;
mod sql;
mod wire;

pub use advisor::{advice, log};
pub use course::course;
pub use history::history;
pub use scenario::{link, scenario, simulation};
pub use sql::{dump, sql};
pub use wire::{proxy, server};

/// The line between two parts of an input.
pub const SEPARATOR: &[u8] = b"\n====\n";

/// The parts of an input, of which there is at least one.
fn parts(mut input: &[u8]) -> Vec<&[u8]> {
    let mut parts = Vec::new();
    while let Some(end) = input.windows(SEPARATOR.len()).position(|window| window == SEPARATOR) {
        parts.push(&input[..end]);
        input = &input[end + SEPARATOR.len()..];
    }
    parts.push(input);
    parts
}

/// A part whose first line is the name of a file, and whose other lines are its contents.
struct File<'i> {
    name: &'i str,
    bytes: &'i [u8],
}

/// Reads each part as a file, and skips those without a valid name.
fn files(input: &[u8]) -> Vec<File<'_>> {
    let files = parts(input).into_iter().filter_map(|part| {
        let name_end = part.iter().position(|byte| *byte == b'\n')?;
        Some(File { name: str::from_utf8(&part[..name_end]).ok()?, bytes: &part[name_end + 1..] })
    });
    files.collect()
}
