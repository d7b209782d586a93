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

// `key` and `value` encode a key ID and a sequence number as fixed-size byte arrays.
use super::files::{Disk, KEY_BYTES, VALUE_BYTES, key, value};

/// Cache size in bytes.
const CACHE_BYTES: u64 = 8 << 20;
/// Memtable size, and the B-tree's WAL size between checkpoints.
const MEMTABLE_BYTES: u64 = 2 << 20;
const BLOCK_BYTES: u32 = 4096;

/// A key-value engine under measurement.
pub(crate) trait Store {
    /// Writes a value that encodes sequence number `seq`, with the configured durability.
    fn put(&mut self, key: u32, seq: u32);
    /// Returns the sequence number of the key's latest write.
    fn get(&mut self, key: u32) -> Option<u32>;
    /// Waits for background flushes and compactions.
    fn quiesce(&mut self);
}

/// Takes a directory and whether to sync every write.
type Constructor = fn(&Path, bool) -> Box<dyn Store>;

/// Names and constructors. A peer has the name of its crate.
pub(crate) const ENGINES: [(&str, Constructor); 4] = [
    ("LSM tree", |dir, sync_writes| Box::new(ShardlabStore::new(lsm(), dir, sync_writes))),
    ("B-tree", |dir, sync_writes| Box::new(ShardlabStore::new(btree(), dir, sync_writes))),
    ("fjall", |dir, sync_writes| Box::new(Fjall::new(dir, sync_writes))),
    ("redb", |dir, sync_writes| Box::new(Redb::new(dir, sync_writes))),
];

fn lsm() -> EngineConfig {
    EngineConfig::Lsm(lsm::LsmConfig {
        compaction: lsm::CompactionStyle::Levelled,
        memtable_bytes: MEMTABLE_BYTES,
        fanout: 10,
        bloom_bits_per_key: 10,
        block_bytes: BLOCK_BYTES,
        cache_bytes: CACHE_BYTES,
    })
}

fn btree() -> EngineConfig {
    EngineConfig::Btree(btree::BtreeConfig {
        page_bytes: BLOCK_BYTES,
        cache_bytes: CACHE_BYTES,
        max_wal_bytes: MEMTABLE_BYTES,
    })
}

/// One of our engines on real files. Background work runs between operations, on the same thread.
struct ShardlabStore {
    engine: DiskEngine,
    disk: Disk,
    /// Block reads that the engine has requested and that have not been performed yet.
    reads: Vec<BlockRead>,
    /// Writes applied to `disk` whose completion the engine has not been told of.
    unacked_writes: u32,
    response: Option<StorageResponse>,
}

impl ShardlabStore {
    fn new(config: EngineConfig, dir: &Path, sync_writes: bool) -> Self {
        let engine = DiskEngine::open(config, StorageBugs::default(), &Files::default()).engine;
        let disk = Disk::new(dir, sync_writes);
        Self { engine, disk, reads: Vec::new(), unacked_writes: 0, response: None }
    }

    fn handle_output(&mut self, out: EngineOutput) {
        if !out.changes.is_empty() {
            self.disk.apply(out.changes);
            self.unacked_writes += 1;
        }
        self.reads.extend(out.reads);
        if let Some(completion) = out.responses.into_iter().next() {
            self.response = Some(completion.response);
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
        self.engine.submit(/* op_id */ 0, op, &mut out);
        self.handle_output(out);
        loop {
            if let Some(response) = self.response.take() {
                return response;
            }
            assert!(self.step(), "{op:?} never completed");
        }
    }
}

impl Store for ShardlabStore {
    /// Our engines take only a value's length and assign sequence numbers themselves.
    fn put(&mut self, key: u32, _: u32) {
        self.execute(StorageOp::Put { key: key.into(), value_len: VALUE_BYTES as u32 });
    }

    fn get(&mut self, key: u32) -> Option<u32> {
        let StorageResponse::GetResult(found) = self.execute(StorageOp::Get(key.into())) else {
            return None;
        };
        // Rebuild and decode the value's bytes, so that the timing includes what other stores do.
        Some(decode_seq(&value(found?.seq)))
    }

    fn quiesce(&mut self) {
        while self.step() {}
    }
}

/// Reads the sequence number at the start of a value.
fn decode_seq(value: &[u8]) -> u32 {
    u32::from_le_bytes(black_box(value)[..4].try_into().expect("slice has four bytes"))
}

struct Fjall {
    database: fjall::Database,
    rows: fjall::Keyspace,
    sync_writes: bool,
}

impl Fjall {
    fn new(dir: &Path, sync_writes: bool) -> Self {
        let database = fjall::Database::builder(dir)
            .cache_size(CACHE_BYTES)
            .open()
            .expect("failed to open the database");
        let uncompressed = || {
            KeyspaceCreateOptions::default()
                .max_memtable_size(MEMTABLE_BYTES)
                .data_block_compression_policy(CompressionPolicy::all(CompressionType::None))
        };
        let rows = database.keyspace("rows", uncompressed).expect("failed to create the keyspace");
        Self { database, rows, sync_writes }
    }
}

impl Store for Fjall {
    fn put(&mut self, key_id: u32, seq: u32) {
        self.rows.insert(key(key_id), value(seq)).expect("write failed");
        if self.sync_writes {
            self.database.persist(PersistMode::SyncData).expect("flush failed");
        }
    }

    fn get(&mut self, key_id: u32) -> Option<u32> {
        self.rows.get(key(key_id)).expect("read failed").map(|value| decode_seq(&value))
    }

    fn quiesce(&mut self) {
        // Writes can starve fjall's background memtable rotation, so force it.
        if self.database.write_buffer_size() > MEMTABLE_BYTES {
            self.rows.rotate_memtable_and_wait().expect("flush failed");
        }
        // Require several idle polls in a row, in case one falls between two background jobs.
        let mut idle_polls = 0;
        while idle_polls < 5 {
            let is_busy =
                self.database.outstanding_flushes() + self.database.active_compactions() > 0;
            idle_polls = if is_busy { 0 } else { idle_polls + 1 };
            std::thread::sleep(Duration::from_millis(2));
        }
    }
}

const ROWS: TableDefinition<'_, &[u8; KEY_BYTES], &[u8; VALUE_BYTES]> =
    TableDefinition::new("rows");

struct Redb {
    database: redb::Database,
    sync_writes: bool,
}

impl Redb {
    fn new(dir: &Path, sync_writes: bool) -> Self {
        let mut builder = redb::Database::builder();
        let database = builder.set_cache_size(CACHE_BYTES as usize).create(dir.join("redb"));
        let mut store =
            Self { database: database.expect("failed to create the file"), sync_writes };
        // An empty transaction creates the table.
        store.write(|_| {}, Durability::Immediate);
        store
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
    fn put(&mut self, key_id: u32, seq: u32) {
        let durability = if self.sync_writes { Durability::Immediate } else { Durability::None };
        self.write(
            |rows| {
                rows.insert(&key(key_id), &value(seq)).expect("write failed");
            },
            durability,
        );
    }

    fn get(&mut self, key_id: u32) -> Option<u32> {
        let transaction = self.database.begin_read().expect("read failed");
        let rows = transaction.open_table(ROWS).expect("failed to open the table");
        rows.get(&key(key_id)).expect("read failed").map(|found| decode_seq(found.value()))
    }

    fn quiesce(&mut self) {
        // An empty durable commit flushes all earlier commits.
        self.write(|_| {}, Durability::Immediate);
    }
}
