//! A test driver with explicit control over I/O completion.

use crate::disk::engine::{
    BackgroundEvent, Completion, DiskEngine, EngineConfig, EngineOutput, StorageBugs, StorageOp,
    StorageResponse,
};
use crate::disk::entry::{Entry, Key};
use crate::disk::files::{BlockRead, FileChange, Files};
use shardlab_base::Rng;
use std::collections::{BTreeMap, VecDeque};
use std::vec::Vec;

/// Plays the disk for an engine under test, so that a test decides when each I/O completes.
#[derive(Clone)]
pub(super) struct Driver {
    pub(super) engine: DiskEngine,
    pub(super) durable: Files,
    /// The files as reads see them: `durable` plus the in-flight writes.
    visible: Files,
    pub(super) in_flight_writes: VecDeque<Vec<FileChange>>,
    in_flight_reads: Vec<BlockRead>,
    pub(super) pending_ops: BTreeMap<u32, StorageOp>,
    /// The last acknowledged write of each key.
    pub(super) acked: BTreeMap<Key, Entry>,
    next_op_id: u32,
    pub(super) responses: Vec<(u32, StorageResponse)>,
    pub(super) events: Vec<BackgroundEvent>,
}

impl Driver {
    pub(super) fn open(config: EngineConfig, bugs: StorageBugs, files: Files) -> Self {
        let engine = DiskEngine::open(config, bugs, &files).engine;
        Self {
            engine,
            visible: files.clone(),
            durable: files,
            in_flight_writes: VecDeque::new(),
            in_flight_reads: Vec::new(),
            pending_ops: BTreeMap::new(),
            acked: BTreeMap::new(),
            next_op_id: 0,
            responses: Vec::new(),
            events: Vec::new(),
        }
    }

    fn handle_output(&mut self, out: EngineOutput) {
        if !out.changes.is_empty() {
            out.changes.iter().for_each(|change| self.visible.apply(change.clone()));
            self.in_flight_writes.push_back(out.changes);
        }
        self.in_flight_reads.extend(out.reads);
        self.events.extend(out.events);
        for Completion { op_id, response, .. } in out.responses {
            assert!(self.pending_ops.remove(&op_id).is_some(), "duplicate or unsolicited response");
            if let StorageResponse::Written(entry) = response {
                let previous = self.acked.insert(entry.key, entry);
                assert!(previous.is_none_or(|previous| previous.seq < entry.seq));
            }
            self.responses.push((op_id, response));
        }
    }

    pub(super) fn submit(&mut self, op: StorageOp) -> u32 {
        let (op_id, mut out) = (self.next_op_id, EngineOutput::default());
        self.next_op_id += 1;
        self.pending_ops.insert(op_id, op);
        self.engine.submit(op_id, op, &mut out);
        self.handle_output(out);
        op_id
    }

    /// Completes the oldest in-flight write; returns false if there is none.
    pub(super) fn complete_write(&mut self) -> bool {
        let Some(changes) = self.in_flight_writes.pop_front() else { return false };
        changes.into_iter().for_each(|change| self.durable.apply(change));
        let mut out = EngineOutput::default();
        self.engine.on_write_complete(&mut out);
        self.handle_output(out);
        true
    }

    /// Completes a random in-flight read; returns false if there is none.
    pub(super) fn complete_read(&mut self, rng: &mut Rng) -> bool {
        if self.in_flight_reads.is_empty() {
            return false;
        }
        let read =
            self.in_flight_reads.swap_remove(rng.below(self.in_flight_reads.len() as u64) as usize);
        let (blocks, mut out) = (self.visible.read(&read), EngineOutput::default());
        self.engine.on_read_complete(read.id, &blocks, &mut out);
        self.handle_output(out);
        true
    }

    pub(super) fn run_until_idle(&mut self, rng: &mut Rng) {
        let mut steps_left = 100_000;
        while steps_left > 0 && (self.complete_read(rng) || self.complete_write()) {
            steps_left -= 1;
        }
        assert!(steps_left > 0, "the engine did not become idle");
        assert!(self.pending_ops.is_empty(), "operations never completed: {:?}", self.pending_ops);
    }

    pub(super) fn execute(&mut self, op: StorageOp, rng: &mut Rng) -> StorageResponse {
        let op_id = self.submit(op);
        let mut steps_left = 100_000;
        loop {
            if let Some(index) = self.responses.iter().position(|(id, _)| *id == op_id) {
                return self.responses.swap_remove(index).1;
            }
            steps_left -= 1;
            assert!(
                steps_left > 0 && (self.complete_read(rng) || self.complete_write()),
                "{op:?} did not complete"
            );
        }
    }
}
