//! The write-ahead log.
//!
//! The writes of one engine call form one record. The log is segmented so that truncation deletes
//! whole files. Recovery reads each segment up to the first missing or torn record and then starts
//! a new one, so unacknowledged records after the gap never reappear.

use super::engine::{Answer, Cost, Out};
use super::entry::{Entry, Key};
use super::files::{Block, Change, Files, Place};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

#[derive(Clone, Debug)]
pub struct Log {
    /// Live segments; the last is active.
    files: Vec<u32>,
    next: u32,
    /// Last assigned sequence number.
    pub seq: u32,
    /// How many bytes the current file has.
    pub bytes: u64,
    batch: Vec<Entry>,
    /// Latest non-durable sequence number per key.
    fresh: BTreeMap<Key, u32>,
    /// Responses awaiting durability: `(sequence number, operation ID, response, cost)`.
    held: VecDeque<(u32, u32, Answer, Cost)>,
    /// Planted bug: respond without waiting for durability.
    early: bool,
}

impl Log {
    /// Starts segment `file` after the existing `files`.
    #[must_use]
    pub fn new(mut files: Vec<u32>, file: u32, seq: u32, early: bool) -> Self {
        files.push(file);
        let (fresh, held) = (BTreeMap::new(), VecDeque::new());
        Self { files, next: 0, seq, bytes: 0, batch: Vec::new(), fresh, held, early }
    }

    /// Returns the entries, in log order, and the segments from file `from` on.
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

    /// The active segment.
    #[must_use]
    pub fn file(&self) -> u32 {
        self.files.last().copied().unwrap_or_default()
    }

    /// Buffers a write and assigns its sequence number.
    pub fn append(&mut self, key: Key, len: Option<u32>) -> Entry {
        self.seq += 1;
        let entry = Entry { key, seq: self.seq, len };
        self.batch.push(entry);
        self.fresh.insert(key, entry.seq);
        entry
    }

    /// Highest non-durable sequence number among keys `from..=to`.
    #[must_use]
    pub fn fresh(&self, from: Key, to: Key) -> Option<u32> {
        let these = self.fresh.range(from..).take_while(|(key, _)| **key <= to);
        these.map(|(_, seq)| *seq).max()
    }

    /// Responds once write `depends_on` is durable.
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

    /// Emits the buffered writes as one record and returns its last sequence number.
    pub fn write(&mut self, out: &mut Out) -> Option<u32> {
        let last = self.batch.last()?.seq;
        let record = Block::Record(core::mem::take(&mut self.batch).into());
        self.bytes += record.bytes();
        let place = Place { file: self.file(), block: self.next };
        self.next += 1;
        out.changes.push(Change::Write(place, record));
        Some(last)
    }

    /// Starts a new segment. Call `flush` first.
    pub fn rotate(&mut self, file: u32) {
        self.files.push(file);
        (self.next, self.bytes) = (0, 0);
    }

    /// Releases the responses that waited for writes up to `seq`.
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

    pub fn cut(&mut self, file: u32, out: &mut Vec<Change>) {
        out.extend(self.files.iter().filter(|it| **it < file).map(|it| Change::Remove(*it)));
        self.files.retain(|it| *it >= file);
    }
}
