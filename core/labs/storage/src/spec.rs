//! Options of the `engine` statement, such as `lsm levelled, memtable 64kB` or `btree, page 4kB,
//! cache 1MB`.

use super::load::Load;
use alloc::format;
use alloc::string::String;
use shardlab_base::text::Entry;
use shardlab_base::text::reader::{Read, Reader};
use shardlab_storage::disk::Setting;
use shardlab_storage::disk::btree;
use shardlab_storage::disk::lsm::{self, Compaction};

pub const KINDS: &[Entry] = &[
    ("lsm", "a log-structured merge tree: sorted runs that are merged later"),
    ("btree", "a B-tree of pages that are changed in their places"),
];

pub const COMPACTIONS: &[Entry] = &[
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
    pub engine: Setting,
    pub load: Load,
}

const LSM: lsm::Setting = lsm::Setting {
    compaction: Compaction::Levelled,
    memtable: 64_000,
    fanout: 4,
    filter: 10,
    block: 4_000,
    cache: 256_000,
};

const BTREE: btree::Setting = btree::Setting { page: 4_000, cache: 256_000, log: 1_000_000 };

const MEMORY_MAX: u64 = 1_000_000_000;

impl Spec {
    /// Parses the engine kind and compaction style.
    pub fn read(reader: &mut Reader<'_, '_>) -> Read<Self> {
        let load = Load::default();
        let Some(token) = reader.take() else {
            return reader.refuse(String::from("Which engine? Such as: lsm levelled, or btree"));
        };
        let engine = match token.raw {
            "lsm" => {
                let mut lsm = LSM;
                match reader.ahead() {
                    "levelled" => drop(reader.take()),
                    "tiered" => {
                        reader.take();
                        lsm.compaction = Compaction::Tiered;
                    }
                    "" | "," => {}
                    _ => {
                        if let Some(token) = reader.take() {
                            return reader.unknown("compaction", token, COMPACTIONS);
                        }
                    }
                }
                Setting::Lsm(lsm)
            }
            "btree" => Setting::Btree(BTREE),
            _ => return reader.unknown("engine", token, KINDS),
        };
        Ok(Self { engine, load })
    }

    /// Parses one engine or workload option.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<()> {
        if self.load.option(reader)? {
            return Ok(());
        }
        let word = reader.ahead();
        let mut size = |what: &str, low: u64| {
            reader.take();
            match reader.bytes(what, MEMORY_MAX)? {
                bytes if bytes < low => reader.refuse(format!("That is at least {low} bytes.")),
                bytes => Ok(bytes),
            }
        };
        match (&mut self.engine, word) {
            (Setting::Lsm(lsm), "memtable") => {
                lsm.memtable = size("the size of a memtable", 1_000)?;
            }
            (Setting::Lsm(lsm), "cache") => lsm.cache = size("the size of the cache", 0)?,
            (Setting::Btree(tree), "cache") => tree.cache = size("the size of the cache", 0)?,
            (Setting::Btree(tree), "log") => tree.log = size("the size of the log", 1_000)?,
            (Setting::Btree(tree), "page") => {
                let page = size("the size of a page", 256)?;
                if page > 64_000 {
                    return reader.refuse(String::from("A page has at most 64kB."));
                }
                tree.page = page as u32;
            }
            (Setting::Lsm(lsm), "fanout") => {
                reader.take();
                lsm.fanout = reader.count("how many times as large a level is", 2, 100)? as u32;
            }
            (Setting::Lsm(lsm), "filter") => {
                reader.take();
                lsm.filter = reader.count("bits of a filter for each key", 0, 32)? as u32;
            }
            _ => {
                let word = reader.take().map_or("", |token| token.raw);
                let kind =
                    if matches!(self.engine, Setting::Lsm(_)) { "an lsm" } else { "a btree" };
                return reader.refuse(format!("{kind} has no option \"{word}\"."));
            }
        }
        Ok(())
    }

    #[must_use]
    pub fn title(&self) -> &'static str {
        match self.engine {
            Setting::Lsm(lsm) => match lsm.compaction {
                Compaction::Levelled => "LSM, levelled",
                Compaction::Tiered => "LSM, tiered",
            },
            Setting::Btree(_) => "B-tree",
        }
    }
}
