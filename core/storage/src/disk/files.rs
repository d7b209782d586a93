//! An in-memory model of block files.

use super::btree::page::{Page, TreeRoot};
use super::entry::{self, Entry};
use super::lsm::table::{Manifest, Table};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    pub file: u32,
    pub block: u32,
}

/// Holds two manifest or superblock slots, written alternately so that one always survives a torn
/// write.
pub const ROOTS: u32 = 0;
/// The file with the pages of a B-tree.
pub const PAGES: u32 = 1;
pub const FIRST: u32 = 2;

#[derive(Clone, Debug)]
pub enum Block {
    Record(Rc<[Entry]>),
    /// A sorted SSTable data block.
    Data(Rc<[Entry]>),
    /// An SSTable footer.
    Table(Rc<Table>),
    Manifest(Rc<Manifest>),
    Page(Rc<Page>),
    Root(TreeRoot),
    /// Unreadable after a partial write.
    Torn,
}

impl Block {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Record(entries) | Self::Data(entries) => 8 + entry::bytes(entries),
            Self::Table(table) => table.own_bytes(),
            Self::Manifest(manifest) => manifest.bytes(),
            Self::Page(page) => u64::from(page.room),
            Self::Root(_) => 32,
            Self::Torn => 0,
        }
    }
}

#[derive(Clone, Debug)]
pub enum Change {
    Write(Place, Block),
    /// A file is deleted.
    Remove(u32),
}

impl Change {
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
            Self::Write(place, _) => Self::Write(place, Block::Torn),
            Self::Remove(file) => Self::Remove(file),
        }
    }
}

/// Number of contiguous extents written, at least 1.
#[must_use]
pub fn stretches(changes: &[Change]) -> u32 {
    let mut last: Option<Place> = None;
    let mut count = 0;
    for change in changes {
        if let Change::Write(place, _) = change {
            let follows =
                last.is_some_and(|it| it.file == place.file && it.block + 1 == place.block);
            count += u32::from(!follows);
            last = Some(*place);
        }
    }
    count.max(1)
}

#[derive(Clone, Debug, Default)]
pub struct Files {
    blocks: BTreeMap<Place, Block>,
    bytes: u64,
}

impl Files {
    pub fn apply(&mut self, change: Change) {
        match change {
            Change::Write(place, block) => {
                self.bytes += block.bytes();
                let before = self.blocks.insert(place, block);
                self.bytes -= before.map_or(0, |block| block.bytes());
            }
            Change::Remove(file) => {
                while let Some(place) = self.first(file) {
                    let gone = self.blocks.remove(&place);
                    self.bytes -= gone.map_or(0, |block| block.bytes());
                }
            }
        }
    }

    /// The first block of a file that is there.
    fn first(&self, file: u32) -> Option<Place> {
        let (place, _) = self.blocks.range(Place { file, block: 0 }..).next()?;
        (place.file == file).then_some(*place)
    }

    #[must_use]
    pub fn block(&self, place: Place) -> Option<&Block> {
        self.blocks.get(&place)
    }

    /// Missing blocks read as `Torn`.
    #[must_use]
    pub fn read(&self, read: &Read) -> Vec<Block> {
        let Place { file, block } = read.from;
        let places = (block..block.saturating_add(read.count)).map(|block| Place { file, block });
        places.map(|place| self.block(place).cloned().unwrap_or(Block::Torn)).collect()
    }

    #[must_use]
    pub fn numbers(&self) -> Vec<u32> {
        let mut numbers = Vec::new();
        let mut next = Some(0);
        while let Some(from) = next {
            let first = self.blocks.range(Place { file: from, block: 0 }..).next();
            next = first.and_then(|(place, _)| {
                numbers.push(place.file);
                place.file.checked_add(1)
            });
        }
        numbers
    }

    /// The blocks of a file from its start up to the first that is missing or torn.
    pub fn whole(&self, file: u32) -> impl Iterator<Item = &Block> {
        let all = (0..).map_while(move |block| self.block(Place { file, block }));
        all.take_while(|block| !matches!(block, Block::Torn))
    }

    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    /// Passed back to the engine on completion.
    pub id: u32,
    pub from: Place,
    pub count: u32,
    /// Estimated size.
    pub bytes: u64,
}
