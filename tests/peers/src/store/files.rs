//! Backs our I/O-free storage engines with real files.
//!
//! The engines track only a value's sequence number and length. For a fair benchmark against the
//! embedded stores redb and fjall, full values are written and read here. Metadata (SSTable
//! metadata, manifests, superblocks and inner B-tree pages) is padded with zeros to its full size
//! and never read, as the engines keep it in memory and the files are not reopened.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use shardlab::storage::disk::btree::page::{Page, PageKind};
use shardlab::storage::disk::files::PAGE_FILE;
use shardlab::storage::disk::{Block, BlockAddr, BlockRead, Entry, FileChange};
use twox_hash::XxHash3_64;

pub(crate) const VALUE_BYTES: usize = 100;
pub(crate) const KEY_BYTES: usize = 16;

const PAGE_HEADER_BYTES: usize = 20;

/// Order-preserving key encoding.
pub(crate) fn key(key_id: u32) -> [u8; KEY_BYTES] {
    u128::from(key_id).to_be_bytes()
}

/// A value consisting of the write's sequence number and padding.
pub(crate) fn value(seq: u32) -> [u8; VALUE_BYTES] {
    let mut value = [0x5a; VALUE_BYTES];
    value[..4].copy_from_slice(&seq.to_le_bytes());
    value
}

/// A file, with the byte offset and length of each block.
struct BlockFile {
    file: File,
    blocks: BTreeMap<u32, (u64, usize)>,
    end: u64,
}

/// A byte offset in one of the files.
#[derive(Clone, Copy)]
struct FilePosition {
    file: u32,
    offset: u64,
}

/// The files of one storage engine, by file number, stored in `dir`.
pub(crate) struct Disk {
    dir: PathBuf,
    files: BTreeMap<u32, BlockFile>,
    sync_writes: bool,
    buffer: Vec<u8>,
}

impl Disk {
    pub(crate) fn new(dir: &Path, sync_writes: bool) -> Self {
        Self { dir: dir.into(), files: BTreeMap::new(), sync_writes, buffer: Vec::new() }
    }

    fn path(&self, file: u32) -> PathBuf {
        self.dir.join(format!("{file}.blocks"))
    }

    /// Applies changes, coalescing adjacent blocks into one write.
    pub(crate) fn apply(&mut self, changes: Vec<FileChange>) {
        let mut bytes = std::mem::take(&mut self.buffer);
        // The file and byte offset at which `bytes` will be written.
        let mut buffer_start: Option<FilePosition> = None;
        for change in changes {
            match change {
                FileChange::Remove(file) => {
                    self.flush(&mut buffer_start, &mut bytes);
                    if self.files.remove(&file).is_some() {
                        fs::remove_file(self.path(file)).expect("failed to remove the file");
                    }
                }
                FileChange::Write(addr, block) => {
                    let path = self.path(addr.file);
                    let block_file = self.files.entry(addr.file).or_insert_with(|| {
                        let opened = File::options()
                            .read(true)
                            .write(true)
                            .create(true)
                            .truncate(false)
                            .open(path);
                        let file = opened.expect("failed to create the file");
                        BlockFile { file, blocks: BTreeMap::new(), end: 0 }
                    });
                    // B-tree pages are overwritten in place; all other blocks are appended.
                    let offset = match &block {
                        Block::Page(page) if addr.file == PAGE_FILE => {
                            u64::from(addr.block) * u64::from(page.size)
                        }
                        _ => block_file.end,
                    };
                    let is_contiguous =
                        buffer_start.is_some_and(|FilePosition { file, offset: from }| {
                            file == addr.file && from + bytes.len() as u64 == offset
                        });
                    if !is_contiguous {
                        self.flush(&mut buffer_start, &mut bytes);
                        buffer_start = Some(FilePosition { file: addr.file, offset });
                    }
                    let before = bytes.len();
                    encode(&block, &mut bytes);
                    let length = bytes.len() - before;
                    let block_file = self.files.get_mut(&addr.file).expect("inserted above");
                    block_file.blocks.insert(addr.block, (offset, length));
                    block_file.end = block_file.end.max(offset + length as u64);
                }
            }
        }
        self.flush(&mut buffer_start, &mut bytes);
        self.buffer = bytes;
    }

    /// Writes `bytes` to the file and offset in `buffer_start`, and empties both.
    fn flush(&self, buffer_start: &mut Option<FilePosition>, bytes: &mut Vec<u8>) {
        if let Some(FilePosition { file, offset }) = buffer_start.take() {
            let file = &self.files[&file].file;
            file.write_all_at(bytes, offset).expect("write failed");
            if self.sync_writes {
                file.sync_data().expect("flush failed");
            }
        }
        bytes.clear();
    }

    /// Reads consecutive blocks with one system call. A missing block reads as `Torn` (unreadable).
    pub(crate) fn read(&mut self, read: &BlockRead) -> Vec<Block> {
        let BlockAddr { file, block } = read.first_block;
        let Some(block_file) = self.files.get(&file) else {
            return vec![Block::Torn; read.count as usize];
        };
        let extents: Vec<_> =
            (block..block + read.count).map(|index| block_file.blocks.get(&index)).collect();
        let (Some(Some((first_offset, _))), Some(Some((last_offset, last_length)))) =
            (extents.first(), extents.last())
        else {
            return vec![Block::Torn; read.count as usize];
        };
        self.buffer.resize((last_offset - first_offset) as usize + last_length, 0);
        block_file.file.read_exact_at(&mut self.buffer, *first_offset).expect("read failed");
        let block = |extent: Option<&(u64, usize)>| match extent {
            Some((offset, length)) => {
                decode(file, &self.buffer[(offset - first_offset) as usize..][..*length])
            }
            None => Block::Torn,
        };
        extents.into_iter().map(block).collect()
    }
}

fn put_u32(number: u32, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&number.to_le_bytes());
}

/// Writes the entry count and a checksum placeholder (4 bytes each), then each entry's key, value
/// length (`u32::MAX` for a tombstone), sequence number and value.
fn encode_entries(entries: &[Entry], bytes: &mut Vec<u8>) {
    put_u32(entries.len() as u32, bytes);
    put_u32(0, bytes);
    for entry in entries {
        bytes.extend_from_slice(&key(entry.key as u32));
        put_u32(entry.value_len.unwrap_or(u32::MAX), bytes);
        put_u32(entry.seq, bytes);
        if entry.value_len.is_some() {
            bytes.extend_from_slice(&value(entry.seq));
        }
    }
}

fn encode(block: &Block, bytes: &mut Vec<u8>) {
    let from = bytes.len();
    match block {
        Block::WalRecord(entries) | Block::Data(entries) => encode_entries(entries, bytes),
        Block::Page(page) => {
            // The fence keys bound the page's keys. They fit in 32 bits; `u32::MAX` is unbounded.
            let [low, high] = [page.low, page.high].map(|key| key.min(u32::MAX.into()) as u32);
            for number in [page.id, page.height, low, high, page.size] {
                put_u32(number, bytes);
            }
            match &page.kind {
                PageKind::Leaf(entries) => encode_entries(entries, bytes),
                PageKind::Inner(_) => {}
            }
        }
        Block::SsTableFooter(_) | Block::Manifest(_) | Block::Superblock(_) | Block::Torn => {}
    }
    bytes.resize(from + block.bytes() as usize, 0);
    // Use checksums, as redb and fjall do.
    if let Some(offset) = checksum_offset(block) {
        let sum = XxHash3_64::oneshot(&bytes[from + offset + 4..]) as u32;
        bytes[from + offset..from + offset + 4].copy_from_slice(&sum.to_le_bytes());
    }
}

/// The checksum follows the 4-byte entry count and covers all bytes after it. Blocks that are
/// written as zeros have none.
fn checksum_offset(block: &Block) -> Option<usize> {
    match block {
        Block::WalRecord(_) | Block::Data(_) => Some(4),
        Block::Page(_) => Some(PAGE_HEADER_BYTES + 4),
        Block::SsTableFooter(_) | Block::Manifest(_) | Block::Superblock(_) | Block::Torn => None,
    }
}

fn read_u32(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes(bytes[offset..offset + 4].try_into().expect("slice has four bytes"))
}

fn decode_entries(bytes: &[u8]) -> Vec<Entry> {
    assert_eq!(read_u32(bytes, 4), XxHash3_64::oneshot(&bytes[8..]) as u32, "checksum mismatch");
    // Skip the entry count and the checksum; `encode_entries` describes the layout.
    let mut offset = 8;
    let entry = |_| {
        let key = u32::from_be_bytes(
            bytes[offset + KEY_BYTES - 4..offset + KEY_BYTES]
                .try_into()
                .expect("slice has four bytes"),
        );
        let (len, seq) =
            (read_u32(bytes, offset + KEY_BYTES), read_u32(bytes, offset + KEY_BYTES + 4));
        let value_len = (len != u32::MAX).then_some(len);
        offset += KEY_BYTES + 8 + value_len.unwrap_or(0) as usize;
        Entry { key: key.into(), seq, value_len }
    };
    (0..read_u32(bytes, 0)).map(entry).collect()
}

/// Decodes an SSTable data block or a B-tree leaf. Other blocks stay in memory.
fn decode(file: u32, bytes: &[u8]) -> Block {
    if file != PAGE_FILE {
        return Block::Data(decode_entries(bytes).into());
    }
    let [id, height, low, high, size] = [0, 4, 8, 12, 16].map(|offset| read_u32(bytes, offset));
    let [low, high] = [low, high].map(|key| if key == u32::MAX { u64::MAX } else { key.into() });
    let kind = PageKind::Leaf(decode_entries(&bytes[PAGE_HEADER_BYTES..]));
    Block::Page(Rc::new(Page { id, height, low, high, size, kind }))
}
