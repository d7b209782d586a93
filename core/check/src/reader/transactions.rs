//! Parses Elle's list-append and read-write register histories.

use super::HistoryParseError;
use super::event::EventType;
use super::form::{Form, FormParser};
use crate::history::OPEN;
use crate::isolation::{MicroOp, Transaction, TxnHistory, TxnOutcome};
use crate::symbol::{Symbol, SymbolTable};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Parses JSON or EDN events such as
/// `{"process": 0, "type": "ok", "value": [["append", 1, 2], ["r", 2, [1]]]}`.
/// Keys hold lists if `is_list_append`, and registers otherwise.
pub fn transactions(bytes: &[u8], list: bool) -> Result<TxnHistory, HistoryParseError> {
    let error = |line: u32, message: String| HistoryParseError { line, message };
    let text = core::str::from_utf8(bytes)
        .map_err(|_| error(1, String::from("input is not valid UTF-8")))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut forms = FormParser::new(text, text.contains("\"type\""));
    let mut history = TxnHistory::default();
    let mut open: BTreeMap<String, usize> = BTreeMap::new();
    let mut time = 0;
    while let Some((line, form)) = forms.next()? {
        let text = |name: &str| form.get(name).and_then(Form::text);
        let Some(process) = text("process") else {
            return Err(error(line, String::from("missing event field `process`")));
        };
        if process == "nemesis" {
            continue;
        }
        let kind =
            EventType::parse(text("type").unwrap_or_default()).map_err(|it| error(line, it))?;
        let ops = form.get("value").unwrap_or(&Form::Nil);
        let accesses = |symbols: &mut SymbolTable| {
            parse_micro_ops(ops, list, symbols).map_err(|it| error(line, it))
        };
        time += 1;
        if kind == EventType::Invoke {
            let index = history.transactions.len();
            if open.insert(process.to_string(), index).is_some() {
                return Err(error(line, format!("process {process} already has a pending transaction")));
            }
            let accesses = accesses(&mut history.symbols)?;
            let client = history.symbols.intern(process);
            let (call_time, return_time, outcome) = (time, OPEN, TxnOutcome::Unknown);
            let index = index as u32 + 1;
            history.transactions.push(Transaction {
                client,
                call_time,
                return_time,
                outcome,
                accesses,
                display_id: index,
            });
            continue;
        }
        let Some(at) = open.remove(process) else {
            return Err(error(line, format!("process {process} has no pending transaction to complete")));
        };
        let done = if kind == EventType::Ok { Some(accesses(&mut history.symbols)?) } else { None };
        let transaction = &mut history.transactions[at];
        match (kind, done) {
            (EventType::Fail, _) => {
                (transaction.outcome, transaction.return_time) = (TxnOutcome::Aborted, time);
            }
            (_, Some(done)) => {
                let same = |(one, other): (&MicroOp, &MicroOp)| {
                    one.key() == other.key() && one.written() == other.written()
                };
                let matches_call = done.len() == transaction.accesses.len()
                    && done.iter().zip(&transaction.accesses).all(same);
                if !matches_call {
                    return Err(error(line, format!("completion by process {process} does not match its pending transaction")));
                }
                (transaction.outcome, transaction.return_time) = (TxnOutcome::Committed, time);
                transaction.accesses = done;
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
    list: bool,
    symbols: &mut SymbolTable,
) -> Result<Vec<MicroOp>, String> {
    let Form::List(all) = ops else {
        return Err(String::from("expected a list of operations, such as `[[append 1 2] [r 2 null]]`"));
    };
    let mut accesses = Vec::new();
    for one in all {
        let Form::List(parts) = one else {
            return Err(String::from("expected an operation, such as `[r 1 null]`"));
        };
        let [function, key, rest @ ..] = parts.as_slice() else {
            return Err(String::from("expected an operation with a function and a key, such as `[r 1 null]`"));
        };
        let key = intern(key, symbols);
        let value = rest.first().unwrap_or(&Form::Nil);
        accesses.push(match (function.text().unwrap_or_default(), value) {
            ("append", value) if list => MicroOp::Append(key, intern(value, symbols)),
            ("w", value) if !list => MicroOp::Write(key, intern(value, symbols)),
            ("r", Form::List(values)) if list => {
                MicroOp::ReadList(key, values.iter().map(|value| intern(value, symbols)).collect())
            }
            ("r", Form::Nil) if list => MicroOp::ReadList(key, Vec::new()),
            ("r", value) if !list => MicroOp::ReadRegister(key, intern(value, symbols)),
            (other, _) => {
                let known = if list { "`append`, or `r` with a list value" } else { "`r` or `w`" };
                return Err(format!("expected {known}, found `{other}`"));
            }
        });
    }
    Ok(accesses)
}

fn intern(form: &Form<'_>, symbols: &mut SymbolTable) -> Symbol {
    form.symbol(|text| symbols.intern(text))
}
