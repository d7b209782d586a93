//! Parses the `engine` statement, such as `lsm levelled, memtable 64kB` or `btree, page 4kB, cache
//! 1MB`. The options of its workload are parsed in `workload`.

use crate::system::workload::EngineWorkload;
use alloc::format;
use shardlab_base::text::KeywordDoc;
use shardlab_base::text::reader::{ParseResult, Reader};
use shardlab_storage::disk::EngineConfig;
use shardlab_storage::disk::btree;
use shardlab_storage::disk::entry::ENTRY_HEADER_BYTES;
use shardlab_storage::disk::lsm::{self, CompactionStyle};

/// The keywords that select an engine, with their help texts.
pub const KINDS: &[KeywordDoc] = &[
    KeywordDoc::new("lsm", "a log-structured merge tree with background compaction"),
    KeywordDoc::new("btree", "an update-in-place B+ tree with a buffer pool"),
];

/// The keywords that may follow `lsm`, with their help texts.
pub const COMPACTIONS: &[KeywordDoc] = &[
    KeywordDoc::new(
        "levelled",
        "one sorted run per level; lower read amplification, higher write amplification",
    ),
    KeywordDoc::new(
        "tiered",
        "several sorted runs per level; lower write amplification, higher read amplification",
    ),
];

/// A parsed `engine` statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub engine: EngineConfig,
    pub workload: EngineWorkload,
}

// The defaults are far smaller than a real engine's, so that a short run shows flushes and
// compactions.
const DEFAULT_LSM: lsm::LsmConfig = lsm::LsmConfig {
    compaction: CompactionStyle::Levelled,
    memtable_bytes: 64_000,
    fanout: 4,
    bloom_bits_per_key: 10,
    block_bytes: 4_000,
    cache_bytes: 256_000,
};

const DEFAULT_BTREE: btree::BtreeConfig =
    btree::BtreeConfig { page_bytes: 4_000, cache_bytes: 256_000, max_wal_bytes: 1_000_000 };

const MAX_SIZE_BYTES: u64 = 1_000_000_000;
const MIN_MEMTABLE_BYTES: u64 = 1_000;
const MIN_WAL_BYTES: u64 = 1_000;
const MIN_PAGE_BYTES: u64 = 256;
const MAX_PAGE_BYTES: u64 = 64_000;
const MAX_FANOUT: u64 = 100;
const MAX_BLOOM_BITS_PER_KEY: u64 = 32;

impl Spec {
    /// Parses the engine kind and compaction style.
    pub fn parse(reader: &mut Reader<'_, '_>) -> ParseResult<Self> {
        let workload = EngineWorkload::default();
        let Some(token) = reader.next_token() else {
            return reader.expected_next("an engine type (`lsm` or `btree`)");
        };
        let engine = match token.raw {
            "lsm" => {
                let compaction = parse_compaction(reader)?;
                EngineConfig::Lsm(lsm::LsmConfig { compaction, ..DEFAULT_LSM })
            }
            "btree" => EngineConfig::Btree(DEFAULT_BTREE),
            _ => return reader.fail_unknown_keyword("engine", token, KINDS),
        };
        Ok(Self { engine, workload })
    }

    /// Parses one engine or workload option.
    pub fn parse_option(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if self.workload.parse_option(reader)? {
            return Ok(());
        }
        let keyword = reader.peek_text();
        let mut parse_size = |description: &str, min_bytes: u64| {
            reader.next_token();
            match reader.bytes(description, MAX_SIZE_BYTES)? {
                bytes if bytes < min_bytes => {
                    reader.expected(&format!("{description} of at least {min_bytes} bytes"))
                }
                bytes => Ok(bytes),
            }
        };
        match (&mut self.engine, keyword) {
            (EngineConfig::Lsm(lsm), "memtable") => {
                lsm.memtable_bytes = parse_size("a memtable size", MIN_MEMTABLE_BYTES)?;
            }
            (EngineConfig::Lsm(lsm), "cache") => {
                lsm.cache_bytes = parse_size("a cache size", /* min_bytes */ 0)?;
            }
            (EngineConfig::Btree(tree), "cache") => {
                tree.cache_bytes = parse_size("a cache size", /* min_bytes */ 0)?;
            }
            (EngineConfig::Btree(tree), "log") => {
                tree.max_wal_bytes = parse_size("a WAL size", MIN_WAL_BYTES)?;
            }
            (EngineConfig::Btree(tree), "page") => {
                let page = parse_size("a page size", MIN_PAGE_BYTES)?;
                if page > MAX_PAGE_BYTES {
                    return reader.expected("a page size of at most `64kB`");
                }
                tree.page_bytes = page as u32;
            }
            (EngineConfig::Lsm(lsm), "fanout") => {
                reader.next_token();
                lsm.fanout = reader.count("a fanout", /* min */ 2, MAX_FANOUT)? as u32;
            }
            (EngineConfig::Lsm(lsm), "filter") => {
                reader.next_token();
                lsm.bloom_bits_per_key = reader.count(
                    "a number of Bloom filter bits per key",
                    /* min */ 0,
                    MAX_BLOOM_BITS_PER_KEY,
                )? as u32;
            }
            _ => {
                let keyword = reader.next_token().map_or("", |token| token.raw);
                let kind =
                    if matches!(self.engine, EngineConfig::Lsm(_)) { "lsm" } else { "btree" };
                return reader.fail(format!("unknown {kind} option `{keyword}`"));
            }
        }
        Ok(())
    }

    /// Refuses an entry that is larger than a page. The B-tree has no overflow pages, so it would
    /// store the excess at no cost.
    pub(crate) fn check_entry_size(&self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        let entry_bytes = self.workload.value_bytes + ENTRY_HEADER_BYTES;
        if let EngineConfig::Btree(tree) = self.engine
            && entry_bytes > tree.page_bytes
        {
            return reader.fail(format!(
                "an entry of {entry_bytes} bytes does not fit in a page of {} bytes; \
                 raise `page` or lower `value`",
                tree.page_bytes
            ));
        }
        Ok(())
    }

    /// The engine's name on the page.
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

/// Parses the optional compaction style after `lsm`.
fn parse_compaction(reader: &mut Reader<'_, '_>) -> ParseResult<CompactionStyle> {
    let Some(token) = reader.peek().filter(|token| token.raw != ",") else {
        return Ok(DEFAULT_LSM.compaction);
    };
    reader.next_token();
    match token.raw {
        "levelled" => Ok(CompactionStyle::Levelled),
        "tiered" => Ok(CompactionStyle::Tiered),
        _ => reader.fail_unknown_keyword("compaction", token, COMPACTIONS),
    }
}
