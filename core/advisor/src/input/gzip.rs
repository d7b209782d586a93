//! Streaming gzip decompression (RFC 1952), including concatenated members.
//!
//! A gzip file is a series of members, each with a header, a DEFLATE stream and a trailer that
//! holds the CRC-32 and length of the data. `miniz_oxide` inflates the stream. This module parses
//! the framing from chunks of any size, and checks the trailer to detect damage and truncation.
//!
//! For example, `cat a.gz b.gz` makes a file of two members, which yields the text of `a` and then
//! that of `b`. If its last byte is missing, the second trailer is incomplete and the file is
//! refused.

use super::{Result, truncated};
use alloc::boxed::Box;
use alloc::format;
use alloc::vec;
use crc::{CRC_32_ISO_HDLC, Crc, Digest, Table};
use miniz_oxide::inflate::stream::{InflateState, inflate};
use miniz_oxide::{DataFormat, MZError, MZFlush, MZStatus};

pub(super) const MAGIC: [u8; 2] = [0x1f, 0x8b];
/// The size of the buffer for inflated data.
const OUTPUT_BYTES: usize = 1 << 16;
/// The part of a header that precedes its optional fields.
const FIXED_HEADER_BYTES: usize = 10;
/// A header that is still incomplete at this size is taken to be damaged.
const MAX_HEADER_BYTES: usize = 1 << 17;
const TRAILER_BYTES: usize = 8;

/// The position in a header of the byte whose bits announce the optional fields.
const FLAGS_OFFSET: usize = 3;
const FLAG_CHECKSUM: u8 = 2;
const FLAG_EXTRA: u8 = 4;
const FLAG_NAME: u8 = 8;
const FLAG_COMMENT: u8 = 16;
const DAMAGED: &str = "the gzip data is damaged";
static CRC: Crc<u32, Table<16>> = Crc::<u32, Table<16>>::new(&CRC_32_ISO_HDLC);

/// Receives the decompressed bytes.
type Sink<'a> = &'a mut dyn FnMut(&[u8]) -> Result<()>;

/// A decompressor, whose state is the part of a member that it expects next.
#[derive(Default)]
pub(super) enum Gzip {
    #[default]
    Header,
    Body(Member),
    /// The checksum and the length that the trailer must hold, in little-endian order.
    Trailer {
        checksum: u32,
        length: u32,
    },
}

/// A member that is being inflated, with the checksum and length of its output so far.
pub(super) struct Member {
    state: Box<InflateState>,
    checksum: Digest<'static, u32, Table<16>>,
    /// Modulo 2^32, as in the trailer.
    length: u32,
}

/// Returns the bytes after the header, or `None` if it is incomplete.
fn skip_header(input: &[u8]) -> Option<&[u8]> {
    let mut rest = input.get(FIXED_HEADER_BYTES..)?;
    let has_flag = |flag: u8| input[FLAGS_OFFSET] & flag != 0;
    if has_flag(FLAG_EXTRA) {
        let (length, field) = rest.split_first_chunk::<2>()?;
        rest = field.get(usize::from(u16::from_le_bytes(*length))..)?;
    }
    // The file name and the comment each end with a zero byte.
    for flag in [FLAG_NAME, FLAG_COMMENT] {
        if has_flag(flag) {
            let terminator = rest.iter().position(|byte| *byte == 0)?;
            rest = &rest[terminator + 1..];
        }
    }
    if has_flag(FLAG_CHECKSUM) { rest.get(size_of::<u16>()..) } else { Some(rest) }
}

impl Member {
    fn new() -> Self {
        Self { state: InflateState::new_boxed(DataFormat::Raw), checksum: CRC.digest(), length: 0 }
    }

    /// Inflates as much of `input` as possible into `sink`. Returns whether the member has ended.
    fn inflate(&mut self, input: &mut &[u8], sink: Sink<'_>) -> Result<bool> {
        let mut buffer = vec![0; OUTPUT_BYTES];
        loop {
            let step = inflate(&mut self.state, input, &mut buffer, MZFlush::None);
            let output = &buffer[..step.bytes_written];
            *input = &input[step.bytes_consumed..];
            self.checksum.update(output);
            self.length = self.length.wrapping_add(output.len() as u32);
            sink(output)?;
            match step.status {
                Ok(MZStatus::StreamEnd) => return Ok(true),
                // `MZError::Buf` only means that more input is needed.
                Err(error) if error != MZError::Buf => return Err(DAMAGED.into()),
                _ if step.bytes_consumed == 0 && output.is_empty() => return Ok(false),
                _ => {}
            }
        }
    }
}

impl Gzip {
    /// Consumes all of `input` except an incomplete header or trailer.
    pub(super) fn push(&mut self, input: &mut &[u8], sink: Sink<'_>) -> Result<()> {
        loop {
            match self {
                Self::Header => match skip_header(input) {
                    Some(rest) if input.starts_with(&MAGIC) => {
                        *input = rest;
                        *self = Self::Body(Member::new());
                    }
                    None if input.len() < MAX_HEADER_BYTES => return Ok(()),
                    _ => return Err(DAMAGED.into()),
                },
                Self::Body(member) => {
                    let has_ended = member.inflate(input, sink)?;
                    if !has_ended {
                        return Ok(());
                    }
                    let checksum = member.checksum.clone().finalize();
                    *self = Self::Trailer { checksum, length: member.length };
                }
                Self::Trailer { checksum, length } => {
                    let Some(trailer) = input.split_off(..TRAILER_BYTES) else { return Ok(()) };
                    if trailer != [checksum.to_le_bytes(), length.to_le_bytes()].as_flattened() {
                        return Err(format!("{DAMAGED}: its checksum does not match"));
                    }
                    *self = Self::Header;
                }
            }
        }
    }

    /// Fails unless the file ended between members. `rest` is the input that `push` left over.
    pub(super) fn finish(&self, rest: &[u8]) -> Result<()> {
        match self {
            Self::Header if rest.is_empty() => Ok(()),
            _ => truncated("the gzip data ends early"),
        }
    }
}
