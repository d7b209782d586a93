//! Builds an engine's initial files by writing each key once, outside simulated time.
//!
//! A workload without puts would find nothing to read in an empty engine. Instead of constructing
//! files by hand, this module runs the real engine against a disk that completes every request at
//! once. The files thus look as they would after a load phase, with whatever flushes and
//! compactions that causes.

use crate::language::spec::Spec;
use alloc::collections::VecDeque;
use shardlab_storage::disk::files::{BlockRead, Files};
use shardlab_storage::disk::{DiskEngine, EngineOutput, StorageBugs, StorageOp};
use shardlab_storage::mvcc::Mvcc;

/// An engine, its files, and the I/O that it has requested but not yet seen complete.
struct Loader {
    engine: DiskEngine,
    mvcc: Option<Mvcc>,
    files: Files,
    pending_io: VecDeque<PendingIo>,
}

/// A request to the disk. A write has already been applied, and only its completion is outstanding.
enum PendingIo {
    Read(BlockRead),
    Write,
}

/// The files after a put of every key. Planted bugs are disabled, so that the data starts out
/// intact.
pub(crate) fn initial_files(spec: &Spec) -> Files {
    let (files, bugs) = (Files::default(), StorageBugs::default());
    let engine = DiskEngine::open(spec.engine, bugs, &files).engine;
    let mvcc = spec.workload.mvcc.then(|| Mvcc::open(&[], bugs).mvcc);
    let mut loader = Loader { engine, mvcc, files, pending_io: VecDeque::new() };
    for key in 0..spec.workload.key_count {
        loader.submit(StorageOp::Put { key: key.into(), value_len: spec.workload.value_bytes });
        // A completion may start further I/O, such as a flush, which also runs to its end here.
        while let Some(io) = loader.pending_io.pop_front() {
            loader.complete(io);
        }
    }
    loader.files
}

impl Loader {
    fn submit(&mut self, op: StorageOp) {
        // Only one operation runs at a time, so all can have the same ID.
        let (op_id, read_ts) = (0, None);
        let mut out = EngineOutput::default();
        match &mut self.mvcc {
            Some(mvcc) => {
                let result = mvcc.submit(&mut self.engine, op_id, op, read_ts);
                out = result.expect("a preload fits the key and timestamp space");
            }
            None => self.engine.submit(op_id, op, &mut out),
        }
        self.start_io(out);
    }

    fn complete(&mut self, io: PendingIo) {
        let (engine, mut out) = (&mut self.engine, EngineOutput::default());
        match (io, &mut self.mvcc) {
            (PendingIo::Write, Some(mvcc)) => out = mvcc.on_write_complete(engine),
            (PendingIo::Write, None) => engine.on_write_complete(&mut out),
            (PendingIo::Read(read), Some(mvcc)) => {
                out = mvcc.on_read_complete(engine, read.id, &self.files.read(&read));
            }
            (PendingIo::Read(read), None) => {
                engine.on_read_complete(read.id, &self.files.read(&read), &mut out);
            }
        }
        self.start_io(out);
    }

    fn start_io(&mut self, out: EngineOutput) {
        self.pending_io.extend(out.reads.into_iter().map(PendingIo::Read));
        if !out.changes.is_empty() {
            out.changes.into_iter().for_each(|change| self.files.apply(change));
            self.pending_io.push_back(PendingIo::Write);
        }
    }
}
