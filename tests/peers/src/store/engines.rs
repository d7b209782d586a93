//! A common interface to our LSM tree and B-tree, redb and fjall.

use std::hint::black_box;
use std::path::Path;
use std::time::Duration;

use fjall::config::CompressionPolicy;
use fjall::{CompressionType, KeyspaceCreateOptions, PersistMode};
use redb::{Durability, ReadableDatabase, ReadableTable, TableDefinition};
use shardlab::storage::disk::{
    BlockRead, DiskEngine, EngineConfig, EngineOutput, Files, StorageBugs, StorageOp,
    StorageResponse, btree, lsm,
};

use super::files::{Disk, KEY_BYTES, VALUE_BYTES, key, value};

/// Cache size in bytes.
const CACHE: u64 = 8 << 20;
/// Memtable size, and the B-tree's WAL size between checkpoints.
const MEMTABLE: u64 = 2 << 20;
const BLOCK: u32 = 4096;

pub(crate) trait Store {
    /// Writes a value that encodes sequence number `seq`, with the configured durability.
    fn put(&mut self, key: u32, number: u32);
    /// Returns the sequence number of the key's latest write.
    fn get(&mut self, key: u32) -> Option<u32>;
    /// Waits for background flushes and compactions.
    fn quiesce(&mut self);
}

/// Names and constructors. The flag makes every write sync.
pub(crate) const ENGINES: [(&str, fn(&Path, bool) -> Box<dyn Store>); 4] = [
    ("LSM", |dir, syncs| Box::new(ShardlabStore::new(lsm(), dir, syncs))),
    ("B-tree", |dir, syncs| Box::new(ShardlabStore::new(btree(), dir, syncs))),
    ("fjall 3.1", |dir, syncs| Box::new(Fjall::new(dir, syncs))),
    ("redb 5.0", |dir, syncs| Box::new(Redb::new(dir, syncs))),
];

fn lsm() -> EngineConfig {
    EngineConfig::Lsm(lsm::LsmConfig {
        compaction: lsm::CompactionStyle::Levelled,
        memtable: MEMTABLE,
        fanout: 10,
        filter: 10,
        block: BLOCK,
        cache: CACHE,
    })
}

fn btree() -> EngineConfig {
    EngineConfig::Btree(btree::BtreeConfig { page: BLOCK, cache: CACHE, log: MEMTABLE })
}

/// One of our engines on real files. Background work runs between operations, on the same thread.
struct ShardlabStore {
    engine: DiskEngine,
    disk: Disk,
    reads: Vec<BlockRead>,
    unacked_writes: u32,
    answer: Option<StorageResponse>,
}

impl ShardlabStore {
    fn new(setting: EngineConfig, dir: &Path, syncs: bool) -> Self {
        let (engine, _) = DiskEngine::open(setting, StorageBugs::default(), &Files::default());
        let disk = Disk::new(dir, syncs);
        Self { engine, disk, reads: Vec::new(), unacked_writes: 0, answer: None }
    }

    fn handle_output(&mut self, out: EngineOutput) {
        if !out.changes.is_empty() {
            self.disk.apply(out.changes);
            self.unacked_writes += 1;
        }
        self.reads.extend(out.reads);
        if let Some((_, answer, _)) = out.responses.into_iter().next() {
            self.answer = Some(answer);
        }
    }

    /// Completes one pending read or write. Returns `false` if there is none.
    fn step(&mut self) -> bool {
        let mut out = EngineOutput::default();
        if let Some(read) = self.reads.pop() {
            let blocks = self.disk.read(&read);
            self.engine.on_read_complete(read.id, &blocks, &mut out);
        } else if self.unacked_writes > 0 {
            self.unacked_writes -= 1;
            self.engine.on_write_complete(&mut out);
        } else {
            return false;
        }
        self.handle_output(out);
        true
    }

    fn execute(&mut self, op: StorageOp) -> StorageResponse {
        let mut out = EngineOutput::default();
        self.engine.submit(0, op, &mut out);
        self.handle_output(out);
        loop {
            if let Some(answer) = self.answer.take() {
                return answer;
            }
            assert!(self.step(), "{op:?} never completed");
        }
    }
}

impl Store for ShardlabStore {
    fn put(&mut self, key: u32, _: u32) {
        self.execute(StorageOp::Put(key.into(), VALUE_BYTES as u32));
    }

    fn get(&mut self, key: u32) -> Option<u32> {
        let StorageResponse::Found(found) = self.execute(StorageOp::Get(key.into())) else {
            return None;
        };
        Some(number(&value(found?.seq)))
    }

    fn quiesce(&mut self) {
        while self.step() {}
    }
}

/// Reads the sequence number at the start of a value.
fn number(value: &[u8]) -> u32 {
    u32::from_le_bytes(black_box(value)[..4].try_into().expect("slice has four bytes"))
}

struct Fjall {
    database: fjall::Database,
    rows: fjall::Keyspace,
    syncs: bool,
}

impl Fjall {
    fn new(dir: &Path, syncs: bool) -> Self {
        let database = fjall::Database::builder(dir).cache_size(CACHE).open().expect("failed to open the database");
        let plain = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(MEMTABLE)
                .data_block_compression_policy(CompressionPolicy::all(CompressionType::None))
        };
        let rows = database.keyspace("rows", plain).expect("failed to create the keyspace");
        Self { database, rows, syncs }
    }
}

impl Store for Fjall {
    fn put(&mut self, key_id: u32, number: u32) {
        self.rows.insert(key(key_id), value(number)).expect("write failed");
        if self.syncs {
            self.database.persist(PersistMode::SyncData).expect("flush failed");
        }
    }

    fn get(&mut self, key_id: u32) -> Option<u32> {
        self.rows.get(key(key_id)).expect("read failed").map(|value| number(&value))
    }

    fn quiesce(&mut self) {
        // Writes can starve fjall's background memtable rotation, so force it.
        if self.database.write_buffer_size() > MEMTABLE {
            self.rows.rotate_memtable_and_wait().expect("flush failed");
        }
        let mut quiet = 0;
        while quiet < 5 {
            let works =
                self.database.outstanding_flushes() + self.database.active_compactions() > 0;
            quiet = if works { 0 } else { quiet + 1 };
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

const ROWS: TableDefinition<'_, &[u8; KEY_BYTES], &[u8; VALUE_BYTES]> =
    TableDefinition::new("rows");

struct Redb {
    database: redb::Database,
    syncs: bool,
}

impl Redb {
    fn new(dir: &Path, syncs: bool) -> Self {
        let mut builder = redb::Database::builder();
        let database = builder.set_cache_size(CACHE as usize).create(dir.join("redb"));
        let mut it = Self { database: database.expect("failed to create the file"), syncs };
        it.write(|_| {}, Durability::Immediate);
        it
    }

    fn write(
        &mut self,
        work: impl FnOnce(&mut redb::Table<'_, &[u8; KEY_BYTES], &[u8; VALUE_BYTES]>),
        durability: Durability,
    ) {
        let mut transaction = self.database.begin_write().expect("failed to begin a transaction");
        transaction.set_durability(durability).expect("failed to set durability");
        work(&mut transaction.open_table(ROWS).expect("failed to open the table"));
        transaction.commit().expect("flush failed");
    }
}

impl Store for Redb {
    fn put(&mut self, key_id: u32, number: u32) {
        let durability = if self.syncs { Durability::Immediate } else { Durability::None };
        self.write(
            |rows| {
                rows.insert(&key(key_id), &value(number)).expect("write failed");
            },
            durability,
        );
    }

    fn get(&mut self, key_id: u32) -> Option<u32> {
        let transaction = self.database.begin_read().expect("read failed");
        let rows = transaction.open_table(ROWS).expect("failed to open the table");
        rows.get(&key(key_id)).expect("read failed").map(|found| number(found.value()))
    }

    fn quiesce(&mut self) {
        self.write(|_| {}, Durability::Immediate);
    }
}
