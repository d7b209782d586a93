//! The write-ahead log: what is written stands there before anybody is told that it is safe.
//!
//! The writes of one turn are one record. A log is cut into files, so that old ones can be deleted as a whole. After a
//! crash a log ends where a record is missing or torn. Writing goes on in another file then: what lies behind the gap was
//! never acknowledged, and must not come back later.

use super::engine::{Answer, Cost, Out};
use super::entry::{Entry, Key};
use super::files::{Block, Change, Files, Place};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The log that an engine writes, and the answers that wait for it.
#[derive(Clone, Debug)]
pub struct Log {
    /// Files of the log that are still needed, the one that is written last.
    files: Vec<u32>,
    next: u32,
    /// The number of the last write.
    pub seq: u32,
    /// How many bytes the current file has.
    pub bytes: u64,
    batch: Vec<Entry>,
    /// Writes that are not on the disk yet, by their keys.
    fresh: BTreeMap<Key, u32>,
    /// Answers that rest on such writes, and the last of these.
    held: VecDeque<(u32, u32, Answer, Cost)>,
    /// The mistake: answers do not wait.
    early: bool,
}

impl Log {
    /// A log that goes on in a new file behind others.
    #[must_use]
    pub fn new(mut files: Vec<u32>, file: u32, seq: u32, early: bool) -> Self {
        files.push(file);
        let (fresh, held) = (BTreeMap::new(), VecDeque::new());
        Self { files, next: 0, seq, bytes: 0, batch: Vec::new(), fresh, held, early }
    }

    /// What a log holds from a file on, in the order in which it was written, and its files.
    #[must_use]
    pub fn recover(files: &Files, from: u32) -> (Vec<Entry>, Vec<u32>) {
        let (mut entries, mut own) = (Vec::new(), Vec::new());
        for file in files.numbers().into_iter().filter(|file| *file >= from) {
            for block in files.whole(file) {
                if let Block::Record(record) = block {
                    entries.extend_from_slice(record);
                    if own.last() != Some(&file) {
                        own.push(file);
                    }
                }
            }
        }
        (entries, own)
    }

    /// The file that is written.
    #[must_use]
    pub fn file(&self) -> u32 {
        self.files.last().copied().unwrap_or_default()
    }

    /// Takes a write, and numbers it.
    pub fn append(&mut self, key: Key, len: Option<u32>) -> Entry {
        self.seq += 1;
        let entry = Entry { key, seq: self.seq, len };
        self.batch.push(entry);
        self.fresh.insert(key, entry.seq);
        entry
    }

    /// The last write of these keys that is not on the disk yet.
    #[must_use]
    pub fn fresh(&self, from: Key, to: Key) -> Option<u32> {
        let these = self.fresh.range(from..).take_while(|(key, _)| **key <= to);
        these.map(|(_, seq)| *seq).max()
    }

    /// Gives an answer once what it rests on is on the disk.
    pub fn answer(
        &mut self,
        ticket: u32,
        answer: Answer,
        cost: Cost,
        rests: Option<u32>,
        out: &mut Out,
    ) {
        match rests.filter(|_| !self.early) {
            Some(seq) => self.held.push_back((seq, ticket, answer, cost)),
            None => out.answers.push((ticket, answer, cost)),
        }
    }

    /// Writes what has come since the last record, and gives the number of the last write in it.
    pub fn write(&mut self, out: &mut Out) -> Option<u32> {
        let last = self.batch.last()?.seq;
        let record = Block::Record(core::mem::take(&mut self.batch).into());
        self.bytes += record.bytes();
        let place = Place { file: self.file(), block: self.next };
        self.next += 1;
        out.changes.push(Change::Write(place, record));
        Some(last)
    }

    /// Goes on in another file. What has come before must have been written.
    pub fn rotate(&mut self, file: u32) {
        self.files.push(file);
        (self.next, self.bytes) = (0, 0);
    }

    /// Everything up to that write is on the disk.
    pub fn landed(&mut self, seq: u32, out: &mut Out) {
        self.fresh.retain(|_, fresh| *fresh > seq);
        let mut at = 0;
        while let Some((rests, ..)) = self.held.get(at) {
            if *rests > seq {
                at += 1;
            } else if let Some((_, ticket, answer, cost)) = self.held.remove(at) {
                out.answers.push((ticket, answer, cost));
            }
        }
    }

    /// Deletes the files before one.
    pub fn cut(&mut self, file: u32, out: &mut Vec<Change>) {
        out.extend(self.files.iter().filter(|it| **it < file).map(|it| Change::Remove(*it)));
        self.files.retain(|it| *it >= file);
    }
}
