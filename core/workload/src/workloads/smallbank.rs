//! SmallBank (Alomari et al., 2008), with H-Store's SendPayment transaction and transaction mix.
//!
//! Each customer has a savings and a checking account, which six short transactions read and
//! update. The benchmark is designed so that snapshot isolation is not enough. WriteCheck reads
//! both balances to decide on an overdraft penalty, but writes only the checking account.
//!
//! For example, WriteCheck sees too little money while a concurrent TransactSavings makes a deposit
//! and commits. A Balance transaction then sees the deposit but not the check, and yet the check is
//! charged a penalty. No serial order explains both results, so the isolation checker reports them.
//!
//! In the history, customer `c` has rows `2c` (savings) and `2c + 1` (checking).

use super::{
    AuditQuery, MixEntry, VERSION_COLUMNS, count_missing, create_and_load, other_than, set_version,
};
use crate::Access;
use crate::script::{Interrupt, Script, Step, integer};
use alloc::{format, string::String, vec::Vec};

/// The kinds of request and their weights.
pub(super) const MIX: &[MixEntry] = &[
    MixEntry { kind: "amalgamate", weight: 15 },
    MixEntry { kind: "balance", weight: 15 },
    MixEntry { kind: "deposit-checking", weight: 15 },
    MixEntry { kind: "transact-savings", weight: 15 },
    MixEntry { kind: "write-check", weight: 15 },
    MixEntry { kind: "send-payment", weight: 25 },
];
/// In cents.
const INITIAL_BALANCE: i64 = 10_000;
const OVERDRAFT_PENALTY: i64 = 100;
/// These first customers receive 90 % of the requests.
const HOTSPOT: u64 = 100;
const TOTAL: &str = "change of the SmallBank total";
const WRITES: &str = "balance updates";

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Account {
    Savings,
    Checking,
}
use Account::{Checking, Savings};

/// An amount to add to a customer's account. Updates sort in the order in which they must lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Update {
    customer: u64,
    account: Account,
    amount: i64,
}

impl Update {
    fn new(customer: u64, account: Account, amount: i64) -> Self {
        Self { customer, account, amount }
    }
}

/// The customers of a transaction. They are the same if it has no recipient.
struct Customers {
    id: u64,
    recipient: u64,
}

/// The balances of one customer, in cents.
struct Balances {
    savings: i64,
    checking: i64,
}

pub(super) fn setup(accounts: u64) -> Vec<String> {
    let columns = format!("custid bigint primary key, bal bigint, {VERSION_COLUMNS}");
    let balances =
        |table| create_and_load(table, &columns, &format!("i, {INITIAL_BALANCE}"), accounts);
    let names = create_and_load(
        "account_names",
        "name text primary key, custid bigint",
        "'c' || i, i",
        accounts,
    );
    [names, balances("savings"), balances("checking")].concat()
}

pub(super) fn audit(accounts: u64) -> AuditQuery {
    let missing = count_missing("custid", accounts);
    let sql = format!(
        "select {missing}, sum(s.bal + c.bal - 2 * {INITIAL_BALANCE}), sum(s.writes + c.writes) \
         from savings s join checking c using (custid)"
    );
    AuditQuery::Totals(&["missing rows", TOTAL, WRITES], sql)
}

pub(super) fn run(txn: &mut Script<'_>, accounts: u64, chosen: Option<u64>) -> Step {
    let kind = &*txn.request.kind;
    txn.begin()?;
    let has_recipient = matches!(kind, "amalgamate" | "send-payment");
    let Customers { id, recipient } = look_up(txn, accounts, chosen, has_recipient)?;
    let amount = txn.rng.between(1, 2_000) as i64;
    match kind {
        "balance" => read_balances(txn, id).map(drop),
        "deposit-checking" => apply(txn, &mut [Update::new(id, Checking, amount)]),
        // About half of these are withdrawals.
        "transact-savings" => apply(txn, &mut [Update::new(id, Savings, amount - 1_000)]),
        // A check may overdraw the account, at a penalty, so it bypasses the rollback in `apply`.
        "write-check" => {
            let Balances { savings, checking } = read_balances(txn, id)?;
            let penalty = if savings + checking < amount { OVERDRAFT_PENALTY } else { 0 };
            txn.add_to_total(TOTAL, -amount - penalty);
            add_to_balance(txn, Update::new(id, Checking, -amount - penalty)).map(drop)
        }
        "amalgamate" => {
            let Balances { savings, checking } = read_balances(txn, id)?;
            let deposit = Update::new(recipient, Checking, savings + checking);
            apply(
                txn,
                &mut [
                    Update::new(id, Savings, -savings),
                    Update::new(id, Checking, -checking),
                    deposit,
                ],
            )
        }
        "send-payment" => apply(
            txn,
            &mut [Update::new(id, Checking, -amount), Update::new(recipient, Checking, amount)],
        ),
        _ => unreachable!("`{kind}` is not in the mix"),
    }?;
    txn.commit()
}

/// Looks up a random customer by name, and a different one if the transaction `has_recipient`.
fn look_up(
    txn: &mut Script<'_>,
    accounts: u64,
    chosen: Option<u64>,
    has_recipient: bool,
) -> Step<Customers> {
    let is_in_hotspot = chosen.is_none() && txn.bernoulli_percent(90);
    let range = if is_in_hotspot { accounts.min(HOTSPOT) } else { accounts };
    let customer = chosen.unwrap_or_else(|| txn.rng.between(1, range));
    let select = "select custid from account_names where name";
    if !has_recipient {
        let id = integer(txn.query_row(format_args!("{select} = 'c{customer}'"))?, 0)?;
        return Ok(Customers { id, recipient: id });
    }
    let recipient = other_than(&mut txn.rng, customer, range);
    // False sorts first, so the customer precedes the recipient.
    let sql = format!("{select} in ('c{customer}', 'c{recipient}') order by name <> 'c{customer}'");
    let rows = txn.query_exactly(2, sql)?;
    Ok(Customers { id: integer(&rows[0], 0)?, recipient: integer(&rows[1], 0)? })
}

fn history_key(id: u64, account: Account) -> u64 {
    2 * id + account as u64
}

fn read_balances(txn: &mut Script<'_>, id: u64) -> Step<Balances> {
    let row = txn.query_row(format_args!(
        "select s.bal, c.bal, s.version, c.version from savings s join checking c using (custid) \
         where s.custid = {id} and c.custid = {id}"
    ))?;
    txn.record(Access::Read { key: history_key(id, Savings), version: integer(row, 2)? });
    txn.record(Access::Read { key: history_key(id, Checking), version: integer(row, 3)? });
    // Reading 32 bits keeps later sums from overflowing, even if the rows hold absurd values.
    Ok(Balances {
        savings: integer::<i32>(row, 0)?.into(),
        checking: integer::<i32>(row, 1)?.into(),
    })
}

/// Applies updates in key order, which prevents deadlocks. Rolls back on insufficient funds.
fn apply(txn: &mut Script<'_>, updates: &mut [Update]) -> Step {
    updates.sort_unstable();
    txn.add_to_total(TOTAL, updates.iter().map(|update| update.amount).sum());
    for &update in &*updates {
        let balance = add_to_balance(txn, update)?;
        if balance < 0 && update.amount < 0 {
            return Err(Interrupt::Rollback);
        }
    }
    Ok(())
}

/// Applies and records one update, and returns the new balance.
fn add_to_balance(txn: &mut Script<'_>, update: Update) -> Step<i64> {
    let Update { customer: id, account, amount } = update;
    let table = if account == Savings { "savings" } else { "checking" };
    let (key, version) = (history_key(id, account), set_version(txn.id));
    let row = txn.query_row(format_args!(
        "update {table} set bal = bal + {amount}, {version} where custid = {id} \
         returning previous, bal"
    ))?;
    txn.record(Access::Read { key, version: integer(row, 0)? });
    txn.record(Access::Write { key });
    txn.add_to_total(WRITES, 1);
    integer(row, 1)
}
