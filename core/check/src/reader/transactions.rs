//! Parses Elle's list-append and read-write register histories.
//!
//! A transaction has two events. Its invocation lists the operations, with nil in place of the
//! results, such as `[[append x 1] [r y nil]]`. A completion of type `ok` repeats them with the
//! values that were read, such as `[[append x 1] [r y [4 7]]]`. The type `fail` means that the
//! transaction aborted. After `info`, or without any completion, its outcome is unknown.
//!
//! The isolation checker infers dependencies from the values that transactions read. That works
//! only if a value identifies its writer, so a history that writes a value to a key twice is
//! refused.

use super::event::{Event, EventType, for_each_event};
use super::form::Form;
use super::survey::Survey;
use super::{HistoryParseError, decode};
use crate::history::OPEN;
use crate::isolation::{MicroOp, Transaction, TxnHistory, TxnOutcome};
use crate::symbol::{Symbol, SymbolTable};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// Whether the keys of a transaction history hold lists, as opposed to registers.
pub fn is_list_append(bytes: &[u8]) -> Result<bool, HistoryParseError> {
    Ok(!Survey::of(decode(bytes)?)?.writes_registers)
}

/// Parses events such as `{"process": 0, "type": "ok", "value": [["append", 1, 2], ["r", 2,
/// [1]]]}`. Keys hold lists if `is_list_append`, and registers otherwise.
pub fn parse_transactions(
    bytes: &[u8],
    is_list_append: bool,
) -> Result<TxnHistory, HistoryParseError> {
    let mut reader = TransactionReader { is_list_append, ..TransactionReader::default() };
    let last_line = for_each_event(decode(bytes)?, &mut |event| {
        event.validate_access_list()?;
        reader.time += 1;
        match event.kind {
            EventType::Invoke => reader.begin(&event),
            EventType::Ok | EventType::Fail | EventType::Info => reader.complete(&event),
        }
    })?;
    if reader.history.transactions.is_empty() {
        let message = String::from("no transactions found");
        return Err(HistoryParseError { line: last_line, message });
    }
    Ok(reader.history)
}

/// Builds a transaction history from the events of one file.
#[derive(Default)]
struct TransactionReader {
    is_list_append: bool,
    history: TxnHistory,
    /// The index of the transaction that each process is waiting for.
    pending_by_process: BTreeMap<String, usize>,
    /// Logical time: the number of client events read so far.
    time: u32,
    /// Every key and value written so far.
    written: BTreeSet<(Symbol, Symbol)>,
}

impl TransactionReader {
    fn begin(&mut self, event: &Event<'_>) -> Result<(), String> {
        let (process, index) = (event.process, self.history.transactions.len());
        if self.pending_by_process.insert(process.into(), index).is_some() {
            return Err(format!("process {process} already has a pending transaction"));
        }
        let symbols = &mut self.history.symbols;
        let accesses = parse_micro_ops(event.value, self.is_list_append, symbols)?;
        for access in &accesses {
            if let Some(value) = access.written_value()
                && !self.written.insert((access.key(), value))
            {
                let (key, value) = (symbols.display(access.key()), symbols.display(value));
                return Err(format!("{value} is written to {key} twice; values must be unique"));
            }
        }
        self.history.transactions.push(Transaction {
            client: symbols.intern(process),
            call_time: self.time,
            return_time: OPEN,
            outcome: TxnOutcome::Unknown,
            accesses,
            display_id: index as u32 + 1,
        });
        Ok(())
    }

    fn complete(&mut self, event: &Event<'_>) -> Result<(), String> {
        let process = event.process;
        let Some(index) = self.pending_by_process.remove(process) else {
            return Err(format!("process {process} has no pending transaction to complete"));
        };
        let transaction = &mut self.history.transactions[index];
        transaction.outcome = match event.kind {
            // The transaction may still commit at any time, so it keeps the return time `OPEN`.
            EventType::Info | EventType::Invoke => return Ok(()),
            EventType::Fail => TxnOutcome::Aborted,
            EventType::Ok => {
                // The completion repeats the transaction, with the values that it read.
                let symbols = &mut self.history.symbols;
                let completed = parse_micro_ops(event.value, self.is_list_append, symbols)?;
                let request = |access: &MicroOp| (access.key(), access.written_value());
                if !completed.iter().map(request).eq(transaction.accesses.iter().map(request)) {
                    return Err(format!(
                        "completion by process {process} does not match its pending transaction"
                    ));
                }
                transaction.accesses = completed;
                TxnOutcome::Committed
            }
        };
        transaction.return_time = self.time;
        Ok(())
    }
}

/// Parses the value of an event, which is a list of `[function key value]`.
fn parse_micro_ops(
    ops: &Form<'_>,
    is_list_append: bool,
    symbols: &mut SymbolTable,
) -> Result<Vec<MicroOp>, String> {
    let Form::List(op_forms) = ops else {
        return Err(String::from(
            "expected a list of operations, such as `[[append 1 2] [r 2 null]]`",
        ));
    };
    let mut accesses = Vec::new();
    for op_form in op_forms {
        let Form::List(parts) = op_form else {
            return Err(String::from("expected an operation, such as `[r 1 null]`"));
        };
        let [function, key, rest @ ..] = parts.as_slice() else {
            return Err(String::from(
                "expected an operation with a function and a key, such as `[r 1 null]`",
            ));
        };
        let key = intern(key, symbols);
        let value = rest.first().unwrap_or(&Form::Nil);
        accesses.push(match (function.name().unwrap_or_default(), value) {
            ("append" | "w", Form::Nil) => {
                return Err(String::from("cannot write nil, which stands for an unwritten key"));
            }
            ("append", value) if is_list_append => {
                MicroOp::Append { key, value: intern(value, symbols) }
            }
            ("w", value) if !is_list_append => {
                MicroOp::Write { key, value: intern(value, symbols) }
            }
            ("r", Form::List(values)) if is_list_append => MicroOp::ReadList {
                key,
                values: values.iter().map(|value| intern(value, symbols)).collect(),
            },
            ("r", Form::Nil) if is_list_append => MicroOp::ReadList { key, values: Vec::new() },
            ("r", value) if !is_list_append => {
                MicroOp::ReadRegister { key, value: intern(value, symbols) }
            }
            (other, _) => {
                let expected = if is_list_append {
                    "`append`, or `r` with a list value"
                } else {
                    "`r` or `w`"
                };
                return Err(format!("expected {expected}, found `{other}`"));
            }
        });
    }
    Ok(accesses)
}

fn intern(form: &Form<'_>, symbols: &mut SymbolTable) -> Symbol {
    form.symbol(|text| symbols.intern(text))
}
