//! An in-memory model of the files on a disk.
//!
//! The engines emit `FileChange`s and `BlockRead`s, and their caller applies them to `Files`, which
//! is all that survives a crash. Blocks hold Rust values instead of bytes, and only report the size
//! that they would have. The parent module defines the terms.

use super::btree::page::{Page, Superblock};
use super::entry::{self, Entry};
use super::lsm::table::{Manifest, SsTable};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// A file's ID and the number of a block within it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlockAddr {
    pub file: u32,
    pub block: u32,
}

/// Holds two manifest or superblock slots, written alternately so that one always survives a torn
/// write.
pub const ROOT_FILE: u32 = 0;
/// The file with the pages of a B-tree.
pub const PAGE_FILE: u32 = 1;
/// The first ID for files created at run time, such as WAL segments and SSTables.
pub const FIRST_DYNAMIC_FILE: u32 = 2;

/// The number of blocks in `ROOT_FILE`.
pub(super) const ROOT_SLOTS: u32 = 2;

/// The simulated size of the header of a block of entries.
const BLOCK_HEADER_BYTES: u64 = 8;

/// The contents of a block. Blocks differ in size.
#[derive(Clone, Debug)]
pub enum Block {
    WalRecord(Rc<[Entry]>),
    /// A sorted SSTable data block.
    Data(Rc<[Entry]>),
    SsTableFooter(Rc<SsTable>),
    Manifest(Rc<Manifest>),
    Page(Rc<Page>),
    Superblock(Superblock),
    /// Unreadable after a partial write.
    Torn,
}

impl Block {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::WalRecord(entries) | Self::Data(entries) => {
                BLOCK_HEADER_BYTES + entry::bytes(entries)
            }
            Self::SsTableFooter(table) => table.footer_bytes(),
            Self::Manifest(manifest) => manifest.bytes(),
            Self::Page(page) => u64::from(page.size),
            Self::Superblock(_) => Superblock::BYTES,
            Self::Torn => 0,
        }
    }
}

/// A write to the disk.
#[derive(Clone, Debug)]
pub enum FileChange {
    Write(BlockAddr, Block),
    /// Deletes the file with this ID.
    Remove(u32),
}

impl FileChange {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Write(_, block) => block.bytes(),
            Self::Remove(_) => 0,
        }
    }

    /// The result of interrupting this change with a power failure.
    #[must_use]
    pub fn torn(self) -> Self {
        match self {
            Self::Write(addr, _) => Self::Write(addr, Block::Torn),
            Self::Remove(file) => Self::Remove(file),
        }
    }
}

/// The number of seeks that a disk needs for these changes: one per run of consecutive blocks, and
/// at least one.
#[must_use]
pub fn count_seeks(changes: &[FileChange]) -> u32 {
    let mut last: Option<BlockAddr> = None;
    let mut count = 0;
    for change in changes {
        if let FileChange::Write(addr, _) = change {
            let contiguous =
                last.is_some_and(|last| last.file == addr.file && last.block + 1 == addr.block);
            count += u32::from(!contiguous);
            last = Some(*addr);
        }
    }
    count.max(1)
}

/// The contents of a disk. A file exists if it has a block.
#[derive(Clone, Debug, Default)]
pub struct Files {
    blocks: BTreeMap<BlockAddr, Block>,
    bytes: u64,
}

impl Files {
    pub fn apply(&mut self, change: FileChange) {
        match change {
            FileChange::Write(addr, block) => {
                self.bytes += block.bytes();
                let replaced = self.blocks.insert(addr, block);
                self.bytes -= replaced.map_or(0, |block| block.bytes());
            }
            FileChange::Remove(file) => {
                while let Some(addr) = self.first_block(file) {
                    let removed = self.blocks.remove(&addr);
                    self.bytes -= removed.map_or(0, |block| block.bytes());
                }
            }
        }
    }

    /// Address of the file's lowest existing block.
    fn first_block(&self, file: u32) -> Option<BlockAddr> {
        let (addr, _) = self.blocks.range(BlockAddr { file, block: 0 }..).next()?;
        (addr.file == file).then_some(*addr)
    }

    #[must_use]
    pub fn block(&self, addr: BlockAddr) -> Option<&Block> {
        self.blocks.get(&addr)
    }

    /// Missing blocks read as `Torn`.
    #[must_use]
    pub fn read(&self, read: &BlockRead) -> Vec<Block> {
        let BlockAddr { file, block } = read.first_block;
        let addrs =
            (block..block.saturating_add(read.count)).map(|block| BlockAddr { file, block });
        addrs.map(|addr| self.block(addr).cloned().unwrap_or(Block::Torn)).collect()
    }

    /// The IDs of the existing files, in ascending order.
    #[must_use]
    pub fn file_ids(&self) -> Vec<u32> {
        let mut file_ids = Vec::new();
        // Skip from file to file instead of visiting every block.
        let mut next_file = Some(0);
        while let Some(file) = next_file
            && let Some((addr, _)) = self.blocks.range(BlockAddr { file, block: 0 }..).next()
        {
            file_ids.push(addr.file);
            next_file = addr.file.checked_add(1);
        }
        file_ids
    }

    /// The blocks of `ROOT_FILE` that have been written.
    pub(super) fn root_blocks(&self) -> impl Iterator<Item = &Block> {
        (0..ROOT_SLOTS).filter_map(move |block| self.block(BlockAddr { file: ROOT_FILE, block }))
    }

    /// The removals of the files that were created at run time and are not `is_live`. A crash
    /// leaves such files behind if it interrupts background work.
    pub(super) fn removals_of_garbage(&self, is_live: impl Fn(u32) -> bool) -> Vec<FileChange> {
        let is_garbage = |file: &u32| *file >= FIRST_DYNAMIC_FILE && !is_live(*file);
        self.file_ids().into_iter().filter(is_garbage).map(FileChange::Remove).collect()
    }

    /// An ID for a new file. It is higher than that of any existing one.
    pub(super) fn unused_file_id(&self) -> u32 {
        let after_last = self.blocks.last_key_value().map_or(0, |(addr, _)| addr.file + 1);
        after_last.max(FIRST_DYNAMIC_FILE)
    }

    /// The blocks of a file from its start up to the first that is missing or torn.
    pub fn intact_prefix(&self, file: u32) -> impl Iterator<Item = &Block> {
        let all = (0..).map_while(move |block| self.block(BlockAddr { file, block }));
        all.take_while(|block| !matches!(block, Block::Torn))
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

/// A request to read `count` consecutive blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockRead {
    /// Passed back to the engine on completion.
    pub id: u32,
    pub first_block: BlockAddr,
    pub count: u32,
    /// Estimated total size of the `count` blocks.
    pub bytes: u64,
}
