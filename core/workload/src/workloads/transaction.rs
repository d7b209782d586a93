//! Groups the statements of a template into transactions, and runs them.
//!
//! The client must know where a transaction ends, so that a retry repeats neither too much nor too
//! little. For example, `insert ...; begin; update ...; commit` is two transactions, and a conflict
//! in the second does not repeat the insert.

use crate::script::{Interrupt, Script, Step};
use crate::sql_text::{controls_prepared_transaction, is_begin, is_end};
use alloc::{string::String, vec, vec::Vec};
use shardlab_sql::parse::scanner::{has_phrase, starts_with_keyword};

/// Statements that commit together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Transaction {
    /// The user's own BEGIN, which may set options; `None` if the template has none here.
    begin: Option<String>,
    /// The statements without BEGIN and COMMIT, and with their parameters unbound.
    pub(super) body: Vec<String>,
    /// Whether the block ends in ROLLBACK.
    rolls_back: bool,
}

impl Transaction {
    /// Statements without any BEGIN form one transaction. Otherwise, each block and each statement
    /// outside a block commits on its own.
    pub(super) fn group(statements: Vec<String>) -> Result<Vec<Self>, &'static str> {
        const UNBALANCED: &str = "each BEGIN needs a COMMIT to form one transaction";
        // A client ends each block with a plain COMMIT, which would leave the transaction prepared.
        if statements.iter().any(|sql| controls_prepared_transaction(sql)) {
            return Err("a template cannot use prepared transactions; send them with `run`");
        }
        if !statements.iter().any(|sql| is_begin(sql) || is_end(sql)) {
            return Ok(vec![Self { body: statements, ..Self::default() }]);
        }
        let (mut closed, mut open) = (Vec::<Self>::new(), None::<Self>);
        for sql in statements {
            if closed.last().is_some_and(|last| last.rolls_back) {
                return Err("ROLLBACK must be the last statement of a template");
            }
            match open.take() {
                None if is_begin(&sql) => open = Some(Self { begin: Some(sql), ..Self::default() }),
                Some(block) if is_end(&sql) => closed.push(Self {
                    rolls_back: starts_with_keyword(&sql, &["rollback", "abort"]),
                    ..block
                }),
                _ if is_begin(&sql) || is_end(&sql) => return Err(UNBALANCED),
                Some(block) => open.insert(block).body.push(sql),
                None => closed.push(Self { body: vec![sql], ..Self::default() }),
            }
        }
        if open.is_some() { Err(UNBALANCED) } else { Ok(closed) }
    }

    /// Runs the transaction, at the workload's isolation level unless its BEGIN names one. `bind`
    /// substitutes the parameters of a statement.
    pub(super) fn run(&self, txn: &mut Script<'_>, bind: impl Fn(&str) -> String) -> Step {
        match (&self.begin, self.body.as_slice()) {
            (None, [sql]) if starts_with_keyword(sql, &["select"]) => {
                return txn.single_read(bind(sql)).map(drop);
            }
            (None, [sql]) => return txn.single_write(bind(sql)).map(drop),
            (None, _) => txn.begin()?,
            (Some(begin), _) if has_phrase(begin, &["isolation"]) => txn.query(begin).map(drop)?,
            (Some(begin), _) => {
                let level = txn.isolation.name();
                txn.query(format_args!("{begin} isolation level {level}"))?;
            }
        }
        for sql in &self.body {
            txn.query(bind(sql))?;
        }
        if self.rolls_back { Err(Interrupt::Rollback) } else { txn.commit() }
    }
}
