//! Decides what a statement means for the recording.
//!
//! The advisor classifies statements and separates them from their values. This module adds the
//! commands that only matter while following a live session, such as savepoints and DEALLOCATE.
//!
//! Only queries and writes on the application's tables become calls. The text of every other
//! statement is dropped, which is why `CREATE ROLE ... PASSWORD` can never reach a recording.

use super::embedded::executed_statement;
use crate::UnanalyzedReason;
use shardlab_advisor::input::{
    Parameterized, Slot, Statement, classify, extract_residual_values, has_unbalanced_brackets,
    inserted_bytes, instantiate, is_application_query, parameterize,
};
use shardlab_sql::parse::scanner::{Scanner, Syntax, has_phrase, scan, starts_with_keyword};

/// The estimated memory of a `Slot`, with the allocation of its text.
const SLOT_BYTES: usize = 64;

/// The effect that a statement has if it succeeds.
pub(super) enum Action {
    Call(Parameterized),
    /// BEGIN, or the end of a block that starts another, as COMMIT AND CHAIN does.
    Begin,
    /// COMMIT or PREPARE TRANSACTION, even if the server then has to roll back.
    Commit,
    Rollback,
    Savepoint(String),
    Release(String),
    RollbackTo(String),
    Prepare {
        name: String,
        query: String,
    },
    /// SQL's EXECUTE, whose arguments may be any expressions and not only literals.
    Execute {
        name: String,
        arguments: Vec<String>,
    },
    Deallocate(String),
    Unanalyzed(UnanalyzedReason),
    /// A statement that does not affect sharding, such as SET, FETCH or a query on the catalog.
    Ignore,
}

impl Action {
    pub(super) fn of(sql: &str) -> Self {
        if scan(sql).next().is_none() {
            return Self::Ignore;
        }
        Self::classify(executed_statement(sql))
            .unwrap_or(Self::Unanalyzed(UnanalyzedReason::Unreadable))
    }

    /// The estimated memory of a call. A list of short values needs far more than its text.
    pub(super) fn call_bytes(&self) -> usize {
        match self {
            Self::Call(call) => call.template.len() + call.slots.len() * SLOT_BYTES,
            _ => 0,
        }
    }

    fn classify(sql: &str) -> Option<Self> {
        Some(match classify(sql, Syntax::Postgres)? {
            Statement::Query(query) => Self::of_query(query),
            Statement::Begin => Self::Begin,
            Statement::End if starts_with_keyword(sql, &["rollback", "abort"]) => Self::Rollback,
            Statement::End => Self::Commit,
            Statement::Prepare { name, query } => {
                Self::Prepare { name: last_name(scan(name))?, query: query.into() }
            }
            Statement::Execute { name, arguments } => {
                let arguments = scan(arguments).list().unwrap_or_default();
                let arguments = arguments.into_iter().map(as_operand).collect();
                Self::Execute { name: last_name(scan(name))?, arguments }
            }
            Statement::Definition | Statement::Autocommit(_) => Self::Ignore,
            Statement::Utility | Statement::Unknown => Self::of_other_command(sql)?,
        })
    }

    fn of_query(sql: &str) -> Self {
        let parameterized = parameterize(sql, Syntax::Postgres);
        if is_application_query(&parameterized.template) {
            Self::Call(extract_residual_values(parameterized))
        } else {
            Self::Ignore
        }
    }

    fn of_other_command(sql: &str) -> Option<Self> {
        let mut tokens = scan(sql);
        let command = tokens.find(|token| token.text != "(")?;
        Some(match command.text.to_ascii_lowercase().as_str() {
            "savepoint" => Self::Savepoint(last_name(tokens)?),
            "release" => Self::Release(last_name(tokens)?),
            "rollback" => Self::RollbackTo(last_name(tokens)?),
            "deallocate" => Self::Deallocate(last_name(tokens)?),
            "copy" => Self::Unanalyzed(UnanalyzedReason::Copy),
            "do" => Self::Unanalyzed(UnanalyzedReason::Procedural),
            "refresh" => Self::Unanalyzed(UnanalyzedReason::ViewRefresh),
            "table" => {
                Self::of_query(&format!("{}select * from{}", &sql[..command.start], tokens.rest()))
            }
            "values" => Self::of_query(sql),
            _ => Self::Ignore,
        })
    }

    /// The action of `EXECUTE name (arguments)`, given the text of the prepared statement.
    pub(super) fn of_execution(query: &str, arguments: &[String]) -> Self {
        if inserted_bytes(query, arguments) > super::MAX_MESSAGE_BYTES {
            return Self::Unanalyzed(UnanalyzedReason::TooLarge);
        }
        match Self::of(&instantiate(query, arguments)) {
            // Following a chain of these might never end.
            Self::Execute { .. } => Self::Unanalyzed(UnanalyzedReason::Unreadable),
            action => action,
        }
    }
}

/// The name with which a command such as `ROLLBACK TO SAVEPOINT name` ends.
fn last_name(tokens: Scanner<'_>) -> Option<String> {
    tokens.filter(|token| token.text != ";").last()?.name()
}

/// Prepares an argument of EXECUTE to take the place of its parameter.
fn as_operand(argument: &str) -> String {
    // This removes any final comment, which could swallow the following text.
    let expression = Syntax::Postgres.statements(argument).next().unwrap_or_default();
    if scan(expression.trim_start_matches('-')).count() == 1 {
        expression.into()
    } else {
        format!("({expression})")
    }
}

/// The arguments of a call, one for each slot of its template. A slot is either a literal from the
/// text or a `$n`, whose value Bind has supplied in `parameters`. Returns `None` if such a value is
/// missing.
pub(super) fn arguments(slots: &[Slot], parameters: &[String]) -> Option<Vec<String>> {
    let argument = |slot: &Slot| match slot {
        Slot::Literal(literal) => Some(literal.clone()),
        Slot::Placeholder(name) => {
            let number: usize = name.strip_prefix('$')?.parse().ok()?;
            parameters.get(number.checked_sub(1)?).cloned()
        }
    };
    slots.iter().map(argument).collect()
}

/// Splits the text of a Query as the server does. Returns `None` if a semicolon may lie within a
/// statement, as in the body of a rule or of a function with BEGIN ATOMIC.
pub(super) fn split_statements(script: &str) -> Option<Vec<String>> {
    let statements: Vec<&str> = Syntax::Postgres.statements(script).collect();
    let is_fragment = |sql: &&str| {
        has_unbalanced_brackets(sql, Syntax::Postgres) || has_phrase(sql, &["begin", "atomic"])
    };
    let is_ambiguous = statements.len() > 1 && statements.iter().any(is_fragment);
    (!is_ambiguous).then(|| statements.into_iter().map(String::from).collect())
}
