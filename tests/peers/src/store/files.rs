//! Backs our I/O-free storage engines with real files.
//!
//! The engines track only a value's sequence number and length; for fairness, full values are
//! written and read here. Metadata blocks are written at full size but never read, as the files are
//! not reopened.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use shardlab::storage::disk::btree::page::{Kind, Page};
use shardlab::storage::disk::files::PAGES;
use shardlab::storage::disk::{Block, Change, Entry, Place, Read};
use twox_hash::XxHash3_64;

pub(crate) const VALUE: usize = 100;
pub(crate) const KEY: usize = 16;

const PAGE_HEAD: usize = 20;

/// A key as bytes, in the order of its numbers.
pub(crate) fn key(of: u32) -> [u8; KEY] {
    u128::from(of).to_be_bytes()
}

/// What a write leaves: its number, and then what fills the value.
pub(crate) fn value(number: u32) -> [u8; VALUE] {
    let mut value = [0x5a; VALUE];
    value[..4].copy_from_slice(&number.to_le_bytes());
    value
}

/// One file, and where each of its blocks lies.
struct Known {
    file: File,
    blocks: BTreeMap<u32, (u64, usize)>,
    end: u64,
}

/// All files, in a folder.
pub(crate) struct Disk {
    folder: PathBuf,
    files: BTreeMap<u32, Known>,
    syncs: bool,
    bytes: Vec<u8>,
}

impl Disk {
    pub(crate) fn new(folder: &Path, syncs: bool) -> Self {
        Self { folder: folder.into(), files: BTreeMap::new(), syncs, bytes: Vec::new() }
    }

    fn path(&self, file: u32) -> PathBuf {
        self.folder.join(format!("{file}.blocks"))
    }

    /// Applies changes, coalescing adjacent blocks into one write.
    pub(crate) fn apply(&mut self, changes: Vec<Change>) {
        let mut bytes = std::mem::take(&mut self.bytes);
        let mut written: Option<(u32, u64)> = None;
        for change in changes {
            match change {
                Change::Remove(file) => {
                    self.flush(&mut written, &mut bytes);
                    if self.files.remove(&file).is_some() {
                        fs::remove_file(self.path(file)).expect("a file that is there");
                    }
                }
                Change::Write(place, block) => {
                    let path = self.path(place.file);
                    let known = self.files.entry(place.file).or_insert_with(|| {
                        let options =
                            File::options().read(true).write(true).create(true).open(path);
                        let file = options.expect("a new file");
                        Known { file, blocks: BTreeMap::new(), end: 0 }
                    });
                    let at = match &block {
                        Block::Page(page) if place.file == PAGES => {
                            u64::from(place.block) * u64::from(page.room)
                        }
                        _ => known.end,
                    };
                    let follows = written.is_some_and(|(file, from)| {
                        file == place.file && from + bytes.len() as u64 == at
                    });
                    if !follows {
                        self.flush(&mut written, &mut bytes);
                        written = Some((place.file, at));
                    }
                    let before = bytes.len();
                    encode(&block, &mut bytes);
                    let length = bytes.len() - before;
                    let known = self.files.get_mut(&place.file).expect("it was made above");
                    known.blocks.insert(place.block, (at, length));
                    known.end = known.end.max(at + length as u64);
                }
            }
        }
        self.flush(&mut written, &mut bytes);
        self.bytes = bytes;
    }

    fn flush(&self, written: &mut Option<(u32, u64)>, bytes: &mut Vec<u8>) {
        if let Some((file, at)) = written.take() {
            let file = &self.files[&file].file;
            file.write_all_at(bytes, at).expect("room on the disk");
            if self.syncs {
                file.sync_data().expect("a disk");
            }
        }
        bytes.clear();
    }

    /// Reads blocks, all at once.
    pub(crate) fn read(&mut self, read: &Read) -> Vec<Block> {
        let Place { file, block } = read.from;
        let Some(known) = self.files.get(&file) else {
            return vec![Block::Torn; read.count as usize];
        };
        let places: Vec<_> = (block..block + read.count).map(|at| known.blocks.get(&at)).collect();
        let (Some(Some((from, _))), Some(Some((last, length)))) = (places.first(), places.last())
        else {
            return vec![Block::Torn; read.count as usize];
        };
        self.bytes.resize((last - from) as usize + length, 0);
        known.file.read_exact_at(&mut self.bytes, *from).expect("what was written");
        let block = |place: Option<&(u64, usize)>| match place {
            Some((at, length)) => decode(file, &self.bytes[(at - from) as usize..][..*length]),
            None => Block::Torn,
        };
        places.into_iter().map(block).collect()
    }
}

fn put(number: u32, bytes: &mut Vec<u8>) {
    bytes.extend_from_slice(&number.to_le_bytes());
}

fn encode_entries(entries: &[Entry], bytes: &mut Vec<u8>) {
    put(entries.len() as u32, bytes);
    put(0, bytes);
    for entry in entries {
        bytes.extend_from_slice(&key(entry.key as u32));
        put(entry.len.unwrap_or(u32::MAX), bytes);
        put(entry.seq, bytes);
        if entry.len.is_some() {
            bytes.extend_from_slice(&value(entry.seq));
        }
    }
}

fn encode(block: &Block, bytes: &mut Vec<u8>) {
    let from = bytes.len();
    match block {
        Block::Record(entries) | Block::Data(entries) => encode_entries(entries, bytes),
        Block::Page(page) => {
            // The keys of this measurement have 32 bits; the largest one stands for no bound.
            let [low, high] = [page.low, page.high].map(|key| key.min(u32::MAX.into()) as u32);
            for number in [page.id, page.height, low, high, page.room] {
                put(number, bytes);
            }
            match &page.kind {
                Kind::Leaf(entries) => encode_entries(entries, bytes),
                Kind::Inner(_) => {}
            }
        }
        Block::Table(_) | Block::Manifest(_) | Block::Root(_) | Block::Torn => {}
    }
    bytes.resize(from + block.bytes() as usize, 0);
    // Use checksums, as redb and fjall do.
    if let Some(at) = checked(block) {
        let sum = XxHash3_64::oneshot(&bytes[from + at + 4..]) as u32;
        bytes[from + at..from + at + 4].copy_from_slice(&sum.to_le_bytes());
    }
}

/// The checksum covers all bytes after it. Blocks that are never read have none.
fn checked(block: &Block) -> Option<usize> {
    match block {
        Block::Record(_) | Block::Data(_) => Some(4),
        Block::Page(_) => Some(PAGE_HEAD + 4),
        Block::Table(_) | Block::Manifest(_) | Block::Root(_) | Block::Torn => None,
    }
}

fn number(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn decode_entries(bytes: &[u8]) -> Vec<Entry> {
    assert_eq!(number(bytes, 4), XxHash3_64::oneshot(&bytes[8..]) as u32, "a whole block");
    let mut at = 8;
    let entry = |_| {
        let key = u32::from_be_bytes(bytes[at + KEY - 4..at + KEY].try_into().expect("four bytes"));
        let (len, seq) = (number(bytes, at + KEY), number(bytes, at + KEY + 4));
        let len = (len != u32::MAX).then_some(len);
        at += KEY + 8 + len.unwrap_or(0) as usize;
        Entry { key: key.into(), seq, len }
    };
    (0..number(bytes, 0)).map(entry).collect()
}

/// A block of a table or a leaf: engines keep all else in memory.
fn decode(file: u32, bytes: &[u8]) -> Block {
    if file != PAGES {
        return Block::Data(decode_entries(bytes).into());
    }
    let [id, height, low, high, room] = [0, 4, 8, 12, 16].map(|at| number(bytes, at));
    let [low, high] = [low, high].map(|key| if key == u32::MAX { u64::MAX } else { key.into() });
    let kind = Kind::Leaf(decode_entries(&bytes[PAGE_HEAD..]));
    Block::Page(Rc::new(Page { id, height, low, high, room, kind }))
}
