//! Parses Elle's list-append and read-write register histories.
//!
//! A `Form` is a parsed JSON or EDN value. A transaction's return time is `OPEN` until it
//! completes.

use super::HistoryParseError;
use super::event::EventType;
use super::form::{Form, FormParser};
use crate::history::OPEN;
use crate::isolation::{MicroOp, Transaction, TxnHistory, TxnOutcome};
use crate::symbol::{Symbol, SymbolTable};
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Parses JSON or EDN events such as
/// `{"process": 0, "type": "ok", "value": [["append", 1, 2], ["r", 2, [1]]]}`.
/// Keys hold lists if `is_list_append`, and registers otherwise.
pub fn parse_transactions(
    bytes: &[u8],
    is_list_append: bool,
) -> Result<TxnHistory, HistoryParseError> {
    let error = |line: u32, message: String| HistoryParseError { line, message };
    let text = core::str::from_utf8(bytes)
        .map_err(|_| error(1, String::from("input is not valid UTF-8")))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    // JSON quotes its field names, whereas EDN writes `:type`.
    let is_json = text.contains("\"type\"");
    let mut forms = FormParser::new(text, is_json);
    let mut history = TxnHistory::default();
    let mut pending_txn_by_process: BTreeMap<String, usize> = BTreeMap::new();
    // Logical time: the number of client events read so far.
    let mut time = 0;
    let mut written = BTreeSet::new();
    while let Some((line, form)) = forms.next()? {
        let text = |name: &str| form.get(name).and_then(Form::text);
        let Some(process) = text("process") else {
            return Err(error(line, String::from("missing event field `process`")));
        };
        // The nemesis is Jepsen's fault injector, not a client.
        if process == "nemesis" {
            continue;
        }
        let kind = EventType::parse(text("type").unwrap_or_default())
            .map_err(|message| error(line, message))?;
        let ops = form.get("value").unwrap_or(&Form::Nil);
        let parse_accesses = |symbols: &mut SymbolTable| {
            parse_micro_ops(ops, is_list_append, symbols).map_err(|message| error(line, message))
        };
        time += 1;
        if kind == EventType::Invoke {
            let index = history.transactions.len();
            if pending_txn_by_process.insert(process.to_string(), index).is_some() {
                return Err(error(
                    line,
                    format!("process {process} already has a pending transaction"),
                ));
            }
            let accesses = parse_accesses(&mut history.symbols)?;
            let mut writes = accesses.iter().filter_map(|it| Some((it.key(), it.written_value()?)));
            if let Some((key, value)) = writes.find(|write| !written.insert(*write)) {
                let [key, value] = [key, value].map(|it| history.symbols.display(it));
                let message = format!("{value} is written to {key} twice; values must be unique");
                return Err(error(line, message));
            }
            let client = history.symbols.intern(process);
            let (call_time, return_time, outcome) = (time, OPEN, TxnOutcome::Unknown);
            let display_id = index as u32 + 1;
            history.transactions.push(Transaction {
                client,
                call_time,
                return_time,
                outcome,
                accesses,
                display_id,
            });
            continue;
        }
        let Some(index) = pending_txn_by_process.remove(process) else {
            return Err(error(
                line,
                format!("process {process} has no pending transaction to complete"),
            ));
        };
        let completed_ops =
            if kind == EventType::Ok { Some(parse_accesses(&mut history.symbols)?) } else { None };
        let transaction = &mut history.transactions[index];
        match (kind, completed_ops) {
            (EventType::Fail, _) => {
                (transaction.outcome, transaction.return_time) = (TxnOutcome::Aborted, time);
            }
            (_, Some(completed_ops)) => {
                let is_same_op = |(completed, invoked): (&MicroOp, &MicroOp)| {
                    completed.key() == invoked.key()
                        && completed.written_value() == invoked.written_value()
                };
                let matches_call = completed_ops.len() == transaction.accesses.len()
                    && completed_ops.iter().zip(&transaction.accesses).all(is_same_op);
                if !matches_call {
                    return Err(error(
                        line,
                        format!(
                            "completion by process {process} does not match its pending transaction"
                        ),
                    ));
                }
                (transaction.outcome, transaction.return_time) = (TxnOutcome::Committed, time);
                transaction.accesses = completed_ops;
            }
            // `info`: the outcome stays unknown.
            (_, None) => {}
        }
    }
    if history.transactions.is_empty() {
        return Err(error(forms.line(), String::from("no transactions found")));
    }
    Ok(history)
}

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
        accesses.push(match (function.text().unwrap_or_default(), value) {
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
