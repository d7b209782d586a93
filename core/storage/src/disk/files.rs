//! An in-memory model of block files.

use super::btree::page::{Page, Superblock};
use super::entry::{self, Entry};
use super::lsm::table::{Manifest, SsTable};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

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

const BLOCK_HEADER_BYTES: u64 = 8;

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

/// Number of contiguous extents written, at least 1.
#[must_use]
pub fn count_seeks(changes: &[FileChange]) -> u32 {
    let mut last: Option<BlockAddr> = None;
    let mut count = 0;
    for change in changes {
        if let FileChange::Write(addr, _) = change {
            let contiguous =
                last.is_some_and(|it| it.file == addr.file && it.block + 1 == addr.block);
            count += u32::from(!contiguous);
            last = Some(*addr);
        }
    }
    count.max(1)
}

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

    #[must_use]
    pub fn file_ids(&self) -> Vec<u32> {
        let mut file_ids = Vec::new();
        let mut next = Some(0);
        while let Some(from) = next {
            let first = self.blocks.range(BlockAddr { file: from, block: 0 }..).next();
            next = first.and_then(|(addr, _)| {
                file_ids.push(addr.file);
                addr.file.checked_add(1)
            });
        }
        file_ids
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

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BlockRead {
    /// Passed back to the engine on completion.
    pub id: u32,
    pub first_block: BlockAddr,
    pub count: u32,
    /// Estimated total size of the `count` blocks.
    pub bytes: u64,
}
