//! Jepsen's bank test: transfers must preserve the total balance.
//!
//! A transfer moves money between two accounts, which usually are on different shards. If only one
//! half commits, or a read of all accounts sees only one half, the total is off. Each UPDATE also
//! returns the version that it replaced, which gives the isolation checker the order of writes.
//!
//! For example, two accounts hold 1,000 each, and a transfer moves 10. A read that finds 990 and
//! 1,000 has seen the debit without the credit, since the total must be 2,000.

use super::{
    AuditQuery, MixEntry, VERSION_COLUMNS, count_missing, create_and_load, other_than, set_version,
};
use crate::script::{Interrupt, Script, Step, first_row, integer, wrong};
use crate::{Access, Unhashed};
use alloc::{format, string::String, vec::Vec};

/// The kinds of request and their weights.
pub(super) const MIX: &[MixEntry] =
    &[MixEntry { kind: "transfer", weight: 90 }, MixEntry { kind: "total", weight: 10 }];
const INITIAL_BALANCE: i64 = 1_000;
const MAX_AMOUNT: u64 = 20;
/// A larger bank is summed by the database, which keeps the history small.
const MAX_LISTED_ACCOUNTS: u64 = 128;
/// The name of the total that counts updates, by which an audit notices a lost transfer.
const WRITES: &str = "account updates";

pub(super) fn setup(accounts: u64) -> Vec<String> {
    let columns = format!("id int primary key, balance bigint, {VERSION_COLUMNS}");
    create_and_load("bank", &columns, &format!("i, {INITIAL_BALANCE}"), accounts)
}

pub(super) fn audit(accounts: u64) -> AuditQuery {
    let missing = count_missing("id", accounts);
    AuditQuery::Totals(
        &["missing rows", "change of the bank total", WRITES],
        format!("select {missing}, sum(balance - {INITIAL_BALANCE}), sum(writes) from bank"),
    )
}

pub(super) fn run(txn: &mut Script<'_>, accounts: u64, chosen: Option<u64>) -> Step {
    if &*txn.request.kind == "transfer" {
        return transfer(txn, accounts, chosen);
    }
    match read_drift(txn, accounts)? {
        0 => Ok(()),
        drift => {
            txn.effects.has_wrong_total = Unhashed(true);
            wrong(format!("the bank total is off by {drift}"))
        }
    }
}

/// Moves a random amount between two random accounts, and rolls back on an overdraft.
fn transfer(txn: &mut Script<'_>, accounts: u64, chosen: Option<u64>) -> Step {
    let from = chosen.unwrap_or_else(|| txn.rng.between(1, accounts));
    let amount = txn.rng.between(1, MAX_AMOUNT) as i64;
    let to = other_than(&mut txn.rng, from, accounts);
    // A popular account receives as often as it pays, or it would soon be empty.
    let amount = if chosen.is_some() && txn.bernoulli_percent(50) { -amount } else { amount };
    let mut updates = [(from, -amount), (to, amount)];
    // Locking in key order prevents deadlocks.
    updates.sort_unstable();
    txn.begin()?;
    let version = set_version(txn.id);
    for (key, delta) in updates {
        let row = txn.query_row(format_args!(
            "update bank set balance = balance + {delta}, {version} where id = {key} \
             returning previous, balance"
        ))?;
        txn.record(Access::Read { key, version: integer(row, 0)? });
        txn.record(Access::Write { key });
        if integer::<i64>(row, 1)? < 0 {
            return Err(Interrupt::Rollback);
        }
    }
    txn.add_to_total(WRITES, 2);
    txn.commit()
}

/// The difference between the current and the initial total.
fn read_drift(txn: &mut Script<'_>, accounts: u64) -> Step<i128> {
    if accounts > MAX_LISTED_ACCOUNTS {
        let sql = format!("select coalesce(sum(balance - {INITIAL_BALANCE}), 0) from bank");
        return integer(first_row(txn.single_read(sql)?)?, 0);
    }
    let rows = txn.single_read("select id, version, balance from bank")?;
    if let Some(id) = txn.record_scan(1..=accounts, rows)? {
        txn.miss_setup_row(format!("the bank total lacks account {id}"))?;
    }
    let mut drift = 0;
    for row in rows {
        drift += i128::from(integer::<i64>(row, 2)?) - i128::from(INITIAL_BALANCE);
    }
    Ok(drift)
}
