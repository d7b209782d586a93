//! The write-ahead log (WAL), which both engines use to make writes durable.
//!
//! An engine applies a write in memory and updates its main structure on disk much later. To
//! survive a crash in between, it first appends the write to this log, and recovery replays the
//! log. The writes of one engine call form one record. The log is segmented so that truncation
//! deletes whole files.
//!
//! A write is visible in memory before its record is durable, so the log also holds back responses.
//! For example, if a `get` finds a value whose record is still in flight, its response waits for
//! that record. No client thus sees a value that a crash can undo.
//!
//! A crash can lose or tear any record that is in flight, and yet keep a later one. Recovery
//! replays each segment only up to its first missing or torn record. That loses no acknowledged
//! write, because a record is acknowledged only after all earlier ones are durable. The engine then
//! starts a new segment. If it filled the gap in the old one instead, the discarded records behind
//! the gap would reappear at the next recovery.

use super::engine::{Completion, EngineOutput, IoCost, StorageResponse};
use super::entry::{Entry, Key};
use super::files::{Block, BlockAddr, FileChange, Files};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;

/// The contents of the log after a crash.
#[derive(Clone, Debug, Default)]
pub struct RecoveredWal {
    /// Oldest first.
    pub entries: Vec<Entry>,
    /// The file IDs of the segments that hold the entries.
    pub segments: Vec<u32>,
}

/// A response that waits until the write with sequence number `depends_on` is durable.
#[derive(Clone, Debug)]
struct DeferredResponse {
    depends_on: u32,
    completion: Completion,
}

/// The end of the log that is being written, and the responses that wait for it.
#[derive(Clone, Debug)]
pub struct Wal {
    /// File IDs of the live segments; the last is active.
    files: Vec<u32>,
    /// The block of the active segment that takes the next record.
    next_block: u32,
    /// Last assigned sequence number.
    pub last_seq: u32,
    /// Size of the active segment.
    pub active_segment_bytes: u64,
    /// The number of writes in each live segment, by file ID.
    writes_by_segment: BTreeMap<u32, u64>,
    /// The writes for the next record.
    batch: Vec<Entry>,
    /// Latest non-durable sequence number per key.
    unsynced: BTreeMap<Key, u32>,
    deferred_responses: VecDeque<DeferredResponse>,
    /// Planted bug: respond without waiting for durability.
    early_ack: bool,
}

impl Wal {
    /// Starts the empty `active_segment` after the existing segments in `files`.
    #[must_use]
    pub fn new(mut files: Vec<u32>, active_segment: u32, last_seq: u32, early_ack: bool) -> Self {
        files.push(active_segment);

        Self {
            files,
            next_block: 0,
            last_seq,
            active_segment_bytes: 0,
            writes_by_segment: BTreeMap::new(),
            batch: Vec::new(),
            unsynced: BTreeMap::new(),
            deferred_responses: VecDeque::new(),
            early_ack,
        }
    }

    /// Accounts for the writes that recovery found in the earlier segments. They count toward the
    /// active segment, because the next flush or checkpoint truncates all of these together.
    #[must_use]
    pub fn with_recovered_writes(mut self, count: usize) -> Self {
        self.writes_by_segment.insert(self.active_segment(), count as u64);
        self
    }

    /// The number of writes that have not been truncated.
    #[must_use]
    pub fn write_count(&self) -> u64 {
        self.writes_by_segment.values().sum()
    }

    /// Reads the segments with file IDs from `first_segment` on. Other kinds of file are skipped.
    #[must_use]
    pub fn recover(files: &Files, first_segment: u32) -> RecoveredWal {
        let mut wal = RecoveredWal::default();
        for file in files.file_ids().into_iter().filter(|file| *file >= first_segment) {
            for block in files.intact_prefix(file) {
                if let Block::WalRecord(record) = block {
                    wal.entries.extend_from_slice(record);
                    if wal.segments.last() != Some(&file) {
                        wal.segments.push(file);
                    }
                }
            }
        }
        wal
    }

    /// The file ID of the segment being appended to.
    #[must_use]
    pub fn active_segment(&self) -> u32 {
        self.files.last().copied().unwrap_or_default()
    }

    /// Buffers a write and assigns its sequence number. A `value_len` of `None` is a tombstone.
    pub fn append(&mut self, key: Key, value_len: Option<u32>) -> Entry {
        self.last_seq += 1;
        let entry = Entry { key, seq: self.last_seq, value_len };
        self.batch.push(entry);
        self.unsynced.insert(key, entry.seq);
        entry
    }

    /// Highest non-durable sequence number among keys `from..=to`.
    #[must_use]
    pub fn last_unsynced(&self, from: Key, to: Key) -> Option<u32> {
        let in_range = self.unsynced.range(from..).take_while(|(key, _)| **key <= to);
        in_range.map(|(_, seq)| *seq).max()
    }

    /// Highest non-durable sequence number that a scan from `from` has observed.
    ///
    /// A scan that found fewer than `limit` entries also reveals that no key follows the last one,
    /// which may be the effect of a delete.
    #[must_use]
    pub fn last_unsynced_in_scan(&self, from: Key, limit: u32, found: &[Entry]) -> Option<u32> {
        let is_short = found.len() < limit as usize;
        let to = if is_short { Key::MAX } else { found.last()?.key };
        self.last_unsynced(from, to)
    }

    /// Responds once the write with sequence number `depends_on` is durable, or at once if `None`.
    pub fn respond_when_durable(
        &mut self,
        op_id: u32,
        response: StorageResponse,
        cost: IoCost,
        depends_on: Option<u32>,
        out: &mut EngineOutput,
    ) {
        let completion = Completion { op_id, response, cost };
        match depends_on {
            Some(depends_on) if !self.early_ack => {
                self.deferred_responses.push_back(DeferredResponse { depends_on, completion });
            }
            _ => out.responses.push(completion),
        }
    }

    /// Emits the buffered writes as one record and returns its last sequence number.
    pub fn flush(&mut self, out: &mut EngineOutput) -> Option<u32> {
        let last = self.batch.last()?.seq;
        let segment = self.active_segment();
        *self.writes_by_segment.entry(segment).or_default() += self.batch.len() as u64;
        let record = Block::WalRecord(core::mem::take(&mut self.batch).into());
        self.active_segment_bytes += record.bytes();
        let addr = BlockAddr { file: segment, block: self.next_block };
        self.next_block += 1;
        out.changes.push(FileChange::Write(addr, record));
        Some(last)
    }

    /// Starts a new segment. Call `flush` first.
    pub fn rotate(&mut self, file: u32) {
        self.files.push(file);
        self.next_block = 0;
        self.active_segment_bytes = 0;
    }

    /// Releases the responses that waited for writes up to `seq`.
    pub fn on_durable(&mut self, seq: u32, out: &mut EngineOutput) {
        self.unsynced.retain(|_, pending| *pending > seq);
        let mut index = 0;
        while let Some(deferred) = self.deferred_responses.get(index) {
            if deferred.depends_on > seq {
                index += 1;
            } else if let Some(released) = self.deferred_responses.remove(index) {
                out.responses.push(released.completion);
            }
        }
    }

    /// Drops the segments before `first_kept`, and appends their removals to `out`.
    pub fn truncate_before(&mut self, first_kept: u32, out: &mut Vec<FileChange>) {
        let obsolete = self.files.iter().copied().filter(|segment| *segment < first_kept);
        out.extend(obsolete.map(FileChange::Remove));
        self.files.retain(|segment| *segment >= first_kept);
        self.writes_by_segment.retain(|segment, _| *segment >= first_kept);
    }
}
