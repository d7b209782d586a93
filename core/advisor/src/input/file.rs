//! Turns chunks of bytes into batches of whole lines.
//!
//! A log may be too large to hold in memory, so it is read as a stream. `OpenFile` decompresses the
//! chunks if they start with gzip's magic number. `TextFile` cuts the text into batches at line
//! breaks, detects the format from the first batch, and passes each batch to that format's parser.

use super::Result;
use super::formats::{self, Contents, Format, MAX_RECORD_BYTES};
use super::gzip::{self, Gzip};
use alloc::boxed::Box;
use alloc::vec::Vec;
use core::mem::take;
use shardlab_base::hash::xxh3;

/// A batch ends at the first line break after this many bytes, so batches do not depend on how the
/// caller divides the file into chunks.
const BATCH_BYTES: usize = 1 << 18;
/// The number of leading bytes that are searched for the control characters of a binary file.
const BINARY_PROBE_BYTES: usize = 512;
const BYTE_ORDER_MARK: char = '\u{feff}';

/// A file that is being read, and that may be compressed.
#[derive(Default)]
pub(super) struct OpenFile {
    /// Bytes that cannot be processed yet: a part of the magic number, or of a gzip header or
    /// trailer.
    pending: Vec<u8>,
    compression: Compression,
    text: TextFile,
}

/// Whether a file is gzipped, as its first two bytes show.
#[derive(Default)]
enum Compression {
    /// Fewer than two bytes have arrived.
    #[default]
    Undetected,
    Plain,
    Gzip(Gzip),
}

impl OpenFile {
    pub(super) fn push(&mut self, chunk: &[u8]) -> Result<()> {
        chunk.chunks(BATCH_BYTES).try_for_each(|part| self.decompress(part))
    }

    fn decompress(&mut self, chunk: &[u8]) -> Result<()> {
        self.pending.extend_from_slice(chunk);
        if matches!(self.compression, Compression::Undetected)
            && self.pending.len() >= gzip::MAGIC.len()
        {
            self.compression = if self.pending.starts_with(&gzip::MAGIC) {
                Compression::Gzip(Gzip::default())
            } else {
                Compression::Plain
            };
        }
        let mut rest = &self.pending[..];
        match &mut self.compression {
            Compression::Undetected => return Ok(()),
            Compression::Gzip(gzip) => gzip.push(&mut rest, &mut |bytes| self.text.push(bytes))?,
            Compression::Plain => self.text.push(take(&mut rest))?,
        }
        self.pending = rest.into();
        Ok(())
    }

    pub(super) fn finish(mut self) -> Result<Contents> {
        match &self.compression {
            Compression::Gzip(gzip) => gzip.finish(&self.pending)?,
            Compression::Undetected | Compression::Plain => self.text.push(&self.pending)?,
        }
        self.text.finish()
    }
}

/// The decompressed text of a file, on its way to the parser of its format.
#[derive(Default)]
struct TextFile {
    /// The text of the next batch, as far as it has arrived.
    pending: Vec<u8>,
    /// The parser; `None` until the first batch is complete.
    format: Option<Box<dyn Format>>,
    contents: Contents,
}

impl TextFile {
    fn push(&mut self, bytes: &[u8]) -> Result<()> {
        // A line break cannot end the batch before `BATCH_BYTES`, and the bytes that were pending
        // have been searched already.
        let mut start = self.pending.len().max(BATCH_BYTES);
        self.pending.extend_from_slice(bytes);
        while let Some(offset) = self.pending.iter().skip(start).position(|byte| *byte == b'\n') {
            self.read_batch(start + offset + 1)?;
            start = BATCH_BYTES;
        }
        if self.pending.len() > MAX_RECORD_BYTES {
            return formats::too_long("a line");
        }
        Ok(())
    }

    /// Parses and removes the first `length` pending bytes.
    fn read_batch(&mut self, length: usize) -> Result<()> {
        let bytes = &self.pending[..length];
        self.contents.digest = xxh3(bytes, self.contents.digest);
        let text = formats::decode(bytes);
        let text = text.trim_start_matches(BYTE_ORDER_MARK);
        let format = match &mut self.format {
            Some(format) => format,
            None => {
                refuse_binary(bytes)?;
                let detected = formats::detect(text)?;
                self.contents.source.format = detected.name.into();
                self.format.insert(detected.parser)
            }
        };
        format.push(text, &mut self.contents)?;
        self.pending.drain(..length);
        Ok(())
    }

    fn finish(mut self) -> Result<Contents> {
        if self.pending.last().is_some_and(|byte| *byte != b'\n') {
            self.contents.ends_mid_line = true;
            self.pending.push(b'\n');
        }
        self.read_batch(self.pending.len())?;
        if let Some(format) = &mut self.format {
            format.finish(&mut self.contents)?;
        }
        self.contents.finish()
    }
}

/// Fails with advice if `head`, the start of a file, is not UTF-8 text.
fn refuse_binary(head: &[u8]) -> Result<()> {
    let reason = match head {
        _ if head.starts_with(b"PGDMP") => {
            "this is a pg_dump archive; convert it with `pg_restore --schema-only -f schema.sql`"
        }
        // The byte order marks of UTF-16.
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => "the file is in UTF-16; save it as UTF-8",
        _ if head.iter().take(BINARY_PROBE_BYTES).any(|byte| *byte < b'\t') => {
            "this is a binary file; only text and gzipped text can be read"
        }
        _ => return Ok(()),
    };
    Err(reason.into())
}
