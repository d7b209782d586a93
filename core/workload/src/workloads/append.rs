//! Elle's list-append workload (Kingsbury and Alvaro, 2020) on a text column.
//!
//! Each transaction appends its own number to some lists and reads others. A single read, such as
//! `3 7 9`, reveals the order of all earlier writes to that list, so the isolation checker can
//! infer every dependency. The workload moves on to new lists over time, so that they stay short.

use super::{AuditQuery, MixEntry};
use crate::Access;
use crate::script::{Row, Script, Step, parse_integer, text};
use alloc::{format, string::String};

/// The kinds of request and their weights.
pub(super) const MIX: &[MixEntry] = &[
    MixEntry { kind: "read", weight: 10 },
    MixEntry { kind: "append", weight: 10 },
    MixEntry { kind: "mixed", weight: 80 },
];
pub(super) const SETUP: &str =
    "create table if not exists lists (id bigint primary key, elements text, writes int)";
/// The window of active lists advances by one after this many requests, which keeps lists short.
const REQUESTS_PER_LIST: u64 = 16;
const APPENDS: &str = "appends";

pub(super) fn audit() -> AuditQuery {
    AuditQuery::Totals(&[APPENDS], "select coalesce(sum(writes), 0) from lists".into())
}

pub(super) fn run(txn: &mut Script<'_>, lists: u64) -> Step {
    let key = draw_key(txn, lists);
    match &*txn.request.kind {
        "read" => txn.single_read(read_sql(key)).and_then(|rows| record_read(txn, key, rows)),
        "append" => {
            let sql = prepare_append(txn, key);
            txn.single_write(sql).map(drop)
        }
        "mixed" => mixed(txn, lists),
        kind => unreachable!("`{kind}` is not in the mix"),
    }
}

/// Two to four reads and appends in one transaction.
fn mixed(txn: &mut Script<'_>, lists: u64) -> Step {
    txn.begin()?;
    // Appending in increasing key order prevents deadlocks and duplicate elements.
    let mut last_appended = 0;
    for _ in 0..txn.rng.between(2, 4) {
        let key = draw_key(txn, lists);
        if key > last_appended && txn.bernoulli_percent(60) {
            last_appended = key;
            let sql = prepare_append(txn, key);
            txn.query(sql)?;
        } else {
            let rows = txn.query(read_sql(key))?;
            record_read(txn, key, rows)?;
        }
    }
    txn.commit()
}

/// One of the `lists` lists that are active for this request.
fn draw_key(txn: &mut Script<'_>, lists: u64) -> u64 {
    txn.request.sequence / REQUESTS_PER_LIST + txn.rng.between(1, lists)
}

fn read_sql(key: u64) -> String {
    format!("select elements from lists where id = {key}")
}

fn record_read(txn: &mut Script<'_>, key: u64, rows: &[Row]) -> Step {
    let list = rows.first().map_or_default(|row| text(row, 0));
    let elements = list.split_whitespace().map(parse_integer).collect::<Step<_>>()?;
    txn.record(Access::ReadList { key, elements });
    Ok(())
}

/// Records an append and returns its statement.
fn prepare_append(txn: &mut Script<'_>, key: u64) -> String {
    txn.record(Access::Append { key });
    txn.add_to_total(APPENDS, 1);
    let id = txn.id;
    format!(
        "insert into lists values ({key}, '{id}', 1) on conflict (id) \
         do update set elements = lists.elements || ' {id}', writes = lists.writes + 1"
    )
}
