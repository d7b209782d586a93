//! Resumable transactions, written as straight-line code.
//!
//! A transaction must pause after each statement, which `async` would provide. But a simulation
//! must be cloneable, and futures are not. A transaction therefore resumes by replay: its function
//! runs again with the same random numbers and the results so far, and is interrupted at the first
//! new statement. The interruption is an `Err`, so that `?` unwinds the function.
//!
//! ```text
//! txn.begin()?;                   // run 1 stops here, and BEGIN is sent
//! let row = txn.query_row(sql)?;  // run 2 stops here, and the query is sent
//! txn.commit()                    // run 3 has the row and stops here; run 4 returns Ok
//! ```
//!
//! **Invariant:** a transaction depends only on its [`Script`], so every run repeats the earlier
//! ones.

use crate::workloads::Generator;
use crate::{Access, Effects, Isolation, Total};
use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::{format, rc::Rc, vec::Vec};
use core::fmt::{self, Display, Write};
use core::ops::RangeInclusive;
use shardlab_base::{Rng, Time};
use shardlab_sql::{Dialect, Value};

const TYPICAL_STATEMENT_BYTES: usize = 1_024;

/// A row of a statement's result.
pub(crate) type Row = Rc<[Value]>;
/// The result of a part of a transaction, or the reason why it cannot go on in this run.
pub(crate) type Step<T = ()> = Result<T, Interrupt>;

/// The reason why a transaction's function has stopped early.
pub(crate) enum Interrupt {
    /// The function needs the result of this statement.
    Execute(String, StatementRole),
    /// The workload has decided to roll back, as for an overdraft.
    Rollback,
    /// A statement returned a result that no correct database could.
    WrongResult(String),
}

/// A statement's place in its transaction, which tells the client what a failure means.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StatementRole {
    /// BEGIN, or a statement between it and COMMIT.
    InBlock,
    Commit,
    AutocommitRead,
    AutocommitWrite,
}

/// The inputs of a transaction, which stay the same when it is retried.
#[derive(Clone, Debug)]
pub(crate) struct Request {
    /// The settings at the request's arrival. Under later ones, a replay would draw other keys.
    pub(crate) generator: Rc<Generator>,
    pub(crate) kind: Rc<str>,
    pub(crate) rng: Rng,
    pub(crate) arrived_at: Time,
    /// Numbered from 1; 0 until the request is assigned.
    pub(crate) client: u32,
    /// Sequence numbers that earlier requests have consumed.
    pub(crate) sequence: u64,
}

/// One replay of a transaction.
pub(crate) struct Script<'a> {
    /// The number of the attempt, which is also the version of the rows that it writes.
    pub(crate) id: u64,
    pub(crate) request: &'a Request,
    pub(crate) rng: Rng,
    /// The reads, writes and changes of totals that this run has recorded.
    pub(crate) effects: Effects,
    pub(crate) isolation: Isolation,
    /// Whether an autocommit query may read an old snapshot.
    pub(crate) stale_reads: bool,
    /// The results that this run has yet to replay.
    pub(crate) results: core::slice::Iter<'a, Vec<Row>>,
}

impl<'a> Script<'a> {
    /// Replays the statement's result, or interrupts the run if it has none yet.
    fn execute(&mut self, sql: impl Display, role: StatementRole) -> Step<&'a [Row]> {
        let rows = self.results.next().map(Vec::as_slice);
        rows.ok_or_else(|| {
            // A string that starts empty would grow several times.
            let mut text = String::with_capacity(TYPICAL_STATEMENT_BYTES);
            _ = write!(text, "{sql}");
            Interrupt::Execute(text, role)
        })
    }

    pub(crate) fn begin(&mut self) -> Step {
        let level = self.isolation.name();
        self.query(format_args!("begin isolation level {level}")).map(drop)
    }

    /// Begins a read-only transaction whose statements share a snapshot.
    pub(crate) fn begin_snapshot(&mut self) -> Step {
        let level = self.isolation.max(Isolation::RepeatableRead).name();
        self.query(format_args!("begin isolation level {level} read only")).map(drop)
    }

    pub(crate) fn commit(&mut self) -> Step {
        self.execute("commit", StatementRole::Commit).map(drop)
    }

    /// Runs a statement inside the transaction block.
    pub(crate) fn query(&mut self, sql: impl Display) -> Step<&'a [Row]> {
        self.execute(sql, StatementRole::InBlock)
    }

    /// Like `query`, but any other number of rows than `count` is a wrong result.
    pub(crate) fn query_exactly(&mut self, count: usize, sql: impl Display) -> Step<&'a [Row]> {
        match self.query(&sql)? {
            rows if rows.len() == count => Ok(rows),
            rows => wrong(format!("`{sql}` returned {} rows instead of {count}", rows.len())),
        }
    }

    pub(crate) fn query_row(&mut self, sql: impl Display) -> Step<&'a Row> {
        Ok(&self.query_exactly(1, sql)?[0])
    }

    /// Runs a query as a whole transaction. Autocommit gives it a snapshot, but takes no part in
    /// the detection of serialization anomalies.
    pub(crate) fn single_read(&mut self, sql: impl Display) -> Step<&'a [Row]> {
        if self.isolation == Isolation::Serializable {
            return self.single_in_block(sql);
        }
        self.effects.may_be_stale = self.stale_reads;
        self.execute(sql, StatementRole::AutocommitRead)
    }

    /// Runs a write as a whole transaction. Its effects must already be recorded.
    pub(crate) fn single_write(&mut self, sql: impl Display) -> Step<&'a [Row]> {
        match self.isolation {
            Isolation::ReadCommitted => self.execute(sql, StatementRole::AutocommitWrite),
            _ => self.single_in_block(sql),
        }
    }

    fn single_in_block(&mut self, sql: impl Display) -> Step<&'a [Row]> {
        self.begin()?;
        let rows = self.query(sql)?;
        self.commit().map(|()| rows)
    }

    pub(crate) fn record(&mut self, access: Access) {
        self.effects.accesses.push(access);
    }

    /// Records a read of all `keys`. Each of `rows` begins with its key and its version.
    ///
    /// A key without a row counts as a read of the initial version, so that the history reveals a
    /// missed insert. Returns the first such key.
    pub(crate) fn record_scan(
        &mut self,
        keys: RangeInclusive<u64>,
        rows: &[Row],
    ) -> Step<Option<u64>> {
        let mut absent: BTreeSet<u64> = keys.collect();
        for row in rows {
            let key: u64 = integer(row, 0)?;
            absent.remove(&key);
            self.record(Access::Read { key, version: integer(row, 1)? });
        }
        self.effects.accesses.extend(absent.iter().map(|&key| Access::Read { key, version: 0 }));
        Ok(absent.first().copied())
    }

    /// Reports that a read has missed a row of the set-up. The snapshot of a follower read may
    /// predate the set-up, so the checker decides whether the staleness bound allows that.
    pub(crate) fn miss_setup_row(&mut self, description: String) -> Step {
        if !self.effects.may_be_stale {
            return wrong(description);
        }
        self.effects.missed_setup_row.0 = Some(description.into());
        Ok(())
    }

    /// Records that committing will change the named total by `delta`.
    pub(crate) fn add_to_total(&mut self, total: &'static str, delta: i64) {
        self.effects.deltas.push(Total { name: total, amount: delta });
    }

    /// Returns true with a probability of `percent` in 100.
    pub(crate) fn bernoulli_percent(&mut self, percent: u64) -> bool {
        self.rng.below(100) < percent
    }
}

/// Ends the transaction because the database has returned an impossible result.
pub(crate) fn wrong<T>(description: String) -> Step<T> {
    Err(Interrupt::WrongResult(description))
}

pub(crate) fn first_row(rows: &[Row]) -> Step<&Row> {
    rows.first().map_or_else(|| wrong("expected a row, found none".into()), Ok)
}

/// The value of a column as text; empty if the row is too short.
pub(crate) fn text(row: &[Value], column: usize) -> String {
    row.get(column).map_or_default(|value| value.to_text(Dialect::Postgres))
}

pub(crate) fn integer<T: core::str::FromStr + TryFrom<i64>>(
    row: &[Value],
    column: usize,
) -> Step<T> {
    if let Some(Value::Integer(number)) = row.get(column)
        && let Ok(number) = T::try_from(*number)
    {
        return Ok(number);
    }
    parse_integer(&text(row, column))
}

pub(crate) fn parse_integer<T: core::str::FromStr>(text: &str) -> Step<T> {
    text.parse().or_else(|_| wrong(format!("expected an integer, found `{text}`")))
}

/// The items with `separator` between them. A replay discards most statements unread, so nothing is
/// formatted until the result is.
pub(crate) fn join(
    items: impl IntoIterator<Item = impl Display> + Clone,
    separator: &'static str,
) -> impl Display {
    fmt::from_fn(move |formatter| {
        for (position, item) in items.clone().into_iter().enumerate() {
            formatter.write_str(if position > 0 { separator } else { "" })?;
            item.fmt(formatter)?;
        }
        Ok(())
    })
}
