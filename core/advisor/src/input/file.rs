//! Turns chunks of bytes into batches of whole lines.
//!
//! A log may be too large to hold in memory, so it is read as a stream. `OpenFile` decompresses the
//! chunks if they start with gzip's magic number. `TextFile` cuts the text into batches at line
//! breaks, detects the format from the first batch, and passes each batch to that format's parser.

use super::Result;
use super::formats::{self, Contents, Format, MAX_RECORD_BYTES};
use super::gzip::{self, Gzip};
use alloc::borrow::Cow;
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
            check_batch_length(start + offset)?;
            self.read_batch(start + offset + 1)?;
            start = BATCH_BYTES;
        }
        check_batch_length(self.pending.len())
    }

    /// Parses and removes the first `length` pending bytes.
    fn read_batch(&mut self, length: usize) -> Result<()> {
        let bytes = &self.pending[..length];
        self.contents.digest = xxh3(bytes, self.contents.digest);
        let text = formats::decode(bytes);
        if matches!(text, Cow::Owned(_)) {
            self.contents.warn(
                "Bytes that are not UTF-8 were replaced, so different values may count as equal.",
            );
        }
        // Anywhere but at the start of the file, U+FEFF is data.
        let is_first_batch = self.format.is_none();
        let text =
            if is_first_batch { text.trim_start_matches(BYTE_ORDER_MARK) } else { &text[..] };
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

/// Fails if a batch of `length` bytes must end in an overlong line. The earlier lines take up at
/// most `BATCH_BYTES`.
fn check_batch_length(length: usize) -> Result<()> {
    if length > BATCH_BYTES + MAX_RECORD_BYTES { formats::too_long("a line") } else { Ok(()) }
}

/// Fails with advice if `head`, the start of a file, looks like an archive, UTF-16 or binary data.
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A parser that returns its input as an error, so that a test can see it.
    struct Echo;

    impl Format for Echo {
        fn push(&mut self, text: &str, _: &mut Contents) -> Result<()> {
            Err(text.into())
        }

        fn finish(&mut self, _: &mut Contents) -> Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_later_batch_keeps_a_leading_byte_order_mark() {
        let line = "\u{feff}a\n";
        let mut file = TextFile { format: Some(Box::new(Echo)), ..TextFile::default() };
        file.push(line.as_bytes()).unwrap();
        assert_eq!(file.read_batch(line.len()).unwrap_err(), line);
    }

    #[test]
    fn an_overlong_line_is_refused_even_if_it_arrives_whole() {
        let line = "a".repeat(BATCH_BYTES + MAX_RECORD_BYTES + 1) + "\n";
        let error = TextFile::default().push(line.as_bytes()).unwrap_err();
        assert!(error.contains("a line is longer"), "{error}");
    }
}
