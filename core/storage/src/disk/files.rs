//! A disk as engines see it: files of blocks. An engine orders changes to it, and the owner carries them out.

use super::btree::page::{Page, TreeRoot};
use super::entry::{self, Entry};
use super::lsm::table::{Manifest, Table};
use alloc::collections::BTreeMap;
use alloc::rc::Rc;
use alloc::vec::Vec;

/// Where a block lies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Place {
    /// The number of the file.
    pub file: u32,
    /// The number of the block in it.
    pub block: u32,
}

/// The file with the two places where an engine says which files count. They are written in turn, so that one of them
/// is whole whatever happens to the other.
pub const ROOTS: u32 = 0;
/// The file with the pages of a B-tree.
pub const PAGES: u32 = 1;
/// The first number of all other files.
pub const FIRST: u32 = 2;

/// What lies at one place.
#[derive(Clone, Debug)]
pub enum Block {
    /// Writes in a log, in their order.
    Record(Rc<[Entry]>),
    /// A part of a table: entries in the order of their keys.
    Data(Rc<[Entry]>),
    /// What a table says about itself.
    Table(Rc<Table>),
    /// Which tables count.
    Manifest(Rc<Manifest>),
    /// A page of a B-tree.
    Page(Rc<Page>),
    /// Where a B-tree begins.
    Root(TreeRoot),
    /// Nobody can read it: the power went while it was written.
    Torn,
}

impl Block {
    /// How many bytes it takes.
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

/// A change to the files.
#[derive(Clone, Debug)]
pub enum Change {
    /// A block is written, in the place of what was there.
    Write(Place, Block),
    /// A file is deleted.
    Remove(u32),
}

impl Change {
    /// How many bytes are written.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        match self {
            Self::Write(_, block) => block.bytes(),
            Self::Remove(_) => 0,
        }
    }

    /// What is left of it when the power goes in the middle.
    #[must_use]
    pub fn torn(self) -> Self {
        match self {
            Self::Write(place, _) => Self::Write(place, Block::Torn),
            Self::Remove(file) => Self::Remove(file),
        }
    }
}

/// In how many stretches changes lie on the disk: the head has to go to each of them.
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

/// All files.
#[derive(Clone, Debug, Default)]
pub struct Files {
    blocks: BTreeMap<Place, Block>,
    bytes: u64,
}

impl Files {
    /// Carries out a change.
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

    /// What lies at a place.
    #[must_use]
    pub fn block(&self, place: Place) -> Option<&Block> {
        self.blocks.get(&place)
    }

    /// What lies at a place and at so many in all from there on; what is missing counts as torn.
    #[must_use]
    pub fn read(&self, read: &Read) -> Vec<Block> {
        let Place { file, block } = read.from;
        let places = (block..block.saturating_add(read.count)).map(|block| Place { file, block });
        places.map(|place| self.block(place).cloned().unwrap_or(Block::Torn)).collect()
    }

    /// The numbers of all files, in their order.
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

    /// How many bytes all files take.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }
}

/// Blocks that an engine wants to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Read {
    /// The number under which the engine wants to have them.
    pub id: u32,
    /// The first of them.
    pub from: Place,
    /// How many follow each other there.
    pub count: u32,
    /// About how many bytes they are.
    pub bytes: u64,
}
