//! Options of the `engine` statement, such as `lsm levelled, memtable 64kB` or `btree, page 4kB,
//! cache 1MB`.

use super::workload::EngineWorkload;
use alloc::format;
use alloc::string::String;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_storage::disk::EngineConfig;
use shardlab_storage::disk::btree;
use shardlab_storage::disk::lsm::{self, CompactionStyle};

pub const KINDS: &[KeywordDoc] = &[
    ("lsm", "a log-structured merge tree: sorted runs that are merged later"),
    ("btree", "a B-tree of pages that are changed in their places"),
];

pub const COMPACTIONS: &[KeywordDoc] = &[
    (
        "levelled",
        "a level is one run: reads look into few runs, and data is written again more often",
    ),
    (
        "tiered",
        "a level collects runs: data is written again less often, and reads look into more runs",
    ),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub engine: EngineConfig,
    pub workload: EngineWorkload,
}

const DEFAULT_LSM: lsm::LsmConfig = lsm::LsmConfig {
    compaction: CompactionStyle::Levelled,
    memtable: 64_000,
    fanout: 4,
    filter: 10,
    block: 4_000,
    cache: 256_000,
};

const DEFAULT_BTREE: btree::BtreeConfig =
    btree::BtreeConfig { page: 4_000, cache: 256_000, log: 1_000_000 };

const MAX_SIZE_BYTES: u64 = 1_000_000_000;

impl Spec {
    /// Parses the engine kind and compaction style.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let workload = EngineWorkload::default();
        let Some(token) = reader.next_token() else {
            return reader.fail(String::from("Which engine? Such as: lsm levelled, or btree"));
        };
        let engine = match token.raw {
            "lsm" => {
                let mut lsm = DEFAULT_LSM;
                match reader.peek_text() {
                    "levelled" => drop(reader.next_token()),
                    "tiered" => {
                        reader.next_token();
                        lsm.compaction = CompactionStyle::Tiered;
                    }
                    "" | "," => {}
                    _ => {
                        if let Some(token) = reader.next_token() {
                            return reader.unknown("compaction", token, COMPACTIONS);
                        }
                    }
                }
                EngineConfig::Lsm(lsm)
            }
            "btree" => EngineConfig::Btree(DEFAULT_BTREE),
            _ => return reader.unknown("engine", token, KINDS),
        };
        Ok(Self { engine, workload })
    }

    /// Parses one engine or workload option.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if self.workload.parse_option(reader)? {
            return Ok(());
        }
        let keyword = reader.peek_text();
        let mut size = |description: &str, min_bytes: u64| {
            reader.next_token();
            match reader.bytes(description, MAX_SIZE_BYTES)? {
                bytes if bytes < min_bytes => {
                    reader.fail(format!("That is at least {min_bytes} bytes."))
                }
                bytes => Ok(bytes),
            }
        };
        match (&mut self.engine, keyword) {
            (EngineConfig::Lsm(lsm), "memtable") => {
                lsm.memtable = size("the size of a memtable", 1_000)?;
            }
            (EngineConfig::Lsm(lsm), "cache") => lsm.cache = size("the size of the cache", 0)?,
            (EngineConfig::Btree(tree), "cache") => tree.cache = size("the size of the cache", 0)?,
            (EngineConfig::Btree(tree), "log") => tree.log = size("the size of the log", 1_000)?,
            (EngineConfig::Btree(tree), "page") => {
                let page = size("the size of a page", 256)?;
                if page > 64_000 {
                    return reader.fail(String::from("A page has at most 64kB."));
                }
                tree.page = page as u32;
            }
            (EngineConfig::Lsm(lsm), "fanout") => {
                reader.next_token();
                lsm.fanout = reader.count("how many times as large a level is", 2, 100)? as u32;
            }
            (EngineConfig::Lsm(lsm), "filter") => {
                reader.next_token();
                lsm.filter = reader.count("bits of a filter for each key", 0, 32)? as u32;
            }
            _ => {
                let keyword = reader.next_token().map_or("", |token| token.raw);
                let kind =
                    if matches!(self.engine, EngineConfig::Lsm(_)) { "an lsm" } else { "a btree" };
                return reader.fail(format!("{kind} has no option \"{keyword}\"."));
            }
        }
        Ok(())
    }

    #[must_use]
    pub fn title(&self) -> &'static str {
        match self.engine {
            EngineConfig::Lsm(lsm) => match lsm.compaction {
                CompactionStyle::Levelled => "LSM, levelled",
                CompactionStyle::Tiered => "LSM, tiered",
            },
            EngineConfig::Btree(_) => "B-tree",
        }
    }
}
