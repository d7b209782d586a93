//! YCSB core workloads A to F (Cooper et al., 2010) on one table.
//!
//! Each request reads, scans, updates or inserts records, whose keys follow a Zipf distribution.
//! The six workloads differ only in their mix, except that D prefers the newest keys. Unlike in
//! YCSB, every record also has a version, so that the history can be checked.

use super::{AuditQuery, MixEntry, VERSION_COLUMNS, count_missing, create_and_load, set_version};
use crate::Access;
use crate::script::{Script, Step, first_row, integer, join, wrong};
use alloc::collections::BTreeMap;
use alloc::string::ToString;
use alloc::{format, string::String, vec::Vec};

/// A record has this many fields of 100 bytes.
const FIELDS: u64 = 10;
const MAX_SCAN_LENGTH: u64 = 100;
/// The position of `version` in a row of `usertable`.
const VERSION_COLUMN: usize = 1;
const WRITES: &str = "record writes";

/// One of the six core workloads.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct YcsbMix {
    pub(super) name: &'static str,
    /// The kinds of request and their percentages.
    pub(super) weights: &'static [MixEntry],
}

const MIXES: [YcsbMix; 6] = [
    YcsbMix {
        name: "ycsb-a",
        weights: &[MixEntry { kind: "read", weight: 50 }, MixEntry { kind: "update", weight: 50 }],
    },
    YcsbMix {
        name: "ycsb-b",
        weights: &[MixEntry { kind: "read", weight: 95 }, MixEntry { kind: "update", weight: 5 }],
    },
    YcsbMix { name: "ycsb-c", weights: &[MixEntry { kind: "read", weight: 100 }] },
    YcsbMix {
        name: "ycsb-d",
        weights: &[MixEntry { kind: "read", weight: 95 }, MixEntry { kind: "insert", weight: 5 }],
    },
    YcsbMix {
        name: "ycsb-e",
        weights: &[MixEntry { kind: "scan", weight: 95 }, MixEntry { kind: "insert", weight: 5 }],
    },
    YcsbMix {
        name: "ycsb-f",
        weights: &[
            MixEntry { kind: "read", weight: 50 },
            MixEntry { kind: "read-modify-write", weight: 50 },
        ],
    },
];

impl YcsbMix {
    pub(super) fn named(name: &str) -> Option<Self> {
        MIXES.into_iter().find(|mix| mix.name == name)
    }

    pub(crate) fn prefers_newest(self) -> bool {
        self.name == "ycsb-d"
    }

    /// The share of each kind of request, in millionths.
    pub(crate) fn shares(self) -> BTreeMap<String, u32> {
        self.weights.iter().map(|entry| (entry.kind.into(), entry.weight as u32 * 10_000)).collect()
    }

    /// The newest keys cannot be updated, because their inserts may not have committed.
    pub(super) fn request_kinds(self) -> &'static [&'static str] {
        if self.prefers_newest() {
            &["read", "insert"]
        } else {
            &["read", "insert", "scan", "update", "read-modify-write"]
        }
    }
}

fn initial_fields() -> String {
    join((0..FIELDS).map(|_| format!("'{:0100}'", 0)), ", ").to_string()
}

pub(super) fn setup(records: u64) -> Vec<String> {
    let fields = join((0..FIELDS).map(|index| format!("field{index} text")), ", ");
    let columns = format!("ycsb_key bigint primary key, {VERSION_COLUMNS}, {fields}");
    create_and_load("usertable", &columns, &format!("i, 0, 0, 0, {}", initial_fields()), records)
}

pub(super) fn audit(records: u64) -> AuditQuery {
    let sql = format!("select {}, sum(writes) from usertable", count_missing("ycsb_key", records));
    AuditQuery::Totals(&["missing rows", WRITES], sql)
}

/// Runs one request. `rank` is a Zipfian sample from `1..=records`, where 1 is the most popular.
pub(super) fn run(txn: &mut Script<'_>, mix: YcsbMix, records: u64, rank: u64) -> Step {
    // Only inserts consume sequence numbers, so this is the lowest key that none has claimed.
    let next_key = records + txn.request.sequence + 1;
    let key = if mix.prefers_newest() { next_key - rank } else { rank };
    match &*txn.request.kind {
        "read" => read(txn, key, records),
        "scan" => scan(txn, key, records),
        "insert" => insert(txn, next_key),
        "update" => update(txn, key),
        "read-modify-write" => read_modify_write(txn, key),
        kind => unreachable!("`{kind}` is not in the mix"),
    }
}

/// Reads one record. Only those beyond the `records` of the set-up may be absent.
fn read(txn: &mut Script<'_>, key: u64, records: u64) -> Step {
    let rows = txn.single_read(format_args!("select * from usertable where ycsb_key = {key}"))?;
    let version = rows.first().map_or(Ok(0), |row| integer(row, VERSION_COLUMN))?;
    txn.record(Access::Read { key, version });
    if rows.is_empty() && key <= records {
        return txn.miss_setup_row(format!("found 0 records with key {key}"));
    }
    if rows.len() > 1 {
        return wrong(format!("found {} records with key {key}", rows.len()));
    }
    Ok(())
}

fn scan(txn: &mut Script<'_>, first: u64, records: u64) -> Step {
    // Keys are dense, so a range selects the same records as LIMIT while scanning fewer.
    let last = first + txn.rng.below(MAX_SCAN_LENGTH);
    let sql =
        format!("select * from usertable where ycsb_key between {first} and {last} order by 1");
    let rows = txn.single_read(sql)?;
    match txn.record_scan(first..=last, rows)? {
        Some(key) if key <= records => txn.miss_setup_row(format!(
            "a scan from {first} to {last} missed the record with key {key}"
        )),
        _ => Ok(()),
    }
}

fn insert(txn: &mut Script<'_>, key: u64) -> Step {
    txn.record(Access::Write { key });
    txn.add_to_total(WRITES, 1);
    let (id, fields) = (txn.id, initial_fields());
    txn.single_write(format_args!("insert into usertable values ({key}, {id}, 0, 1, {fields})"))
        .map(drop)
}

fn update(txn: &mut Script<'_>, key: u64) -> Step {
    let sql = prepare_update(txn, key);
    let version = integer(first_row(txn.single_write(sql)?)?, 0)?;
    // The update has read the version that it replaced, and that read precedes the write.
    txn.effects.accesses.insert(0, Access::Read { key, version });
    Ok(())
}

fn read_modify_write(txn: &mut Script<'_>, key: u64) -> Step {
    txn.begin()?;
    let row =
        txn.query_row(format_args!("select * from usertable where ycsb_key = {key} for update"))?;
    txn.record(Access::Read { key, version: integer(row, VERSION_COLUMN)? });
    let sql = prepare_update(txn, key);
    txn.query_row(sql)?;
    txn.commit()
}

/// Records an update and returns its statement.
fn prepare_update(txn: &mut Script<'_>, key: u64) -> String {
    txn.record(Access::Write { key });
    txn.add_to_total(WRITES, 1);
    let id = txn.id;
    let field = txn.rng.below(FIELDS);
    let version = set_version(id);
    format!(
        "update usertable set field{field} = '{id:0100}', {version} where ycsb_key = {key} \
         returning previous"
    )
}
