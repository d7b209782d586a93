//! Parses Elle's list-append and read-write register histories.

use super::Wrong;
use super::event::Kind;
use super::form::{Form, Forms};
use crate::history::OPEN;
use crate::isolation::{Access, Fate, Transaction, Transactions};
use crate::symbol::{Symbol, Symbols};
use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

/// Reads events such as `{"process": 0, "type": "ok", "value": [["append", 1, 2], ["r", 2, [1]]]}`, in JSON or EDN.
/// What is read is a `list`, or the value of a register.
pub fn transactions(bytes: &[u8], list: bool) -> Result<Transactions, Wrong> {
    let wrong = |line: u32, message: String| Wrong { line, message };
    let text = core::str::from_utf8(bytes)
        .map_err(|_| wrong(1, String::from("this is no text: bytes that are no UTF-8")))?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let mut forms = Forms::new(text, text.contains("\"type\""));
    let mut history = Transactions::default();
    let mut open: BTreeMap<String, usize> = BTreeMap::new();
    let mut moment = 0;
    while let Some((line, form)) = forms.next()? {
        let text = |name: &str| form.get(name).and_then(Form::text);
        let Some(process) = text("process") else {
            return Err(wrong(line, String::from("the event has no process")));
        };
        if process == "nemesis" {
            continue;
        }
        let kind = Kind::of(text("type").unwrap_or_default()).map_err(|it| wrong(line, it))?;
        let told = form.get("value").unwrap_or(&Form::Nil);
        let accesses =
            |words: &mut Symbols| accesses(told, list, words).map_err(|it| wrong(line, it));
        moment += 1;
        if kind == Kind::Invoke {
            let place = history.all.len();
            if open.insert(process.to_string(), place).is_some() {
                return Err(wrong(line, format!("process {process} has not ended what it began")));
            }
            let accesses = accesses(&mut history.words)?;
            let client = history.words.take(process);
            let (call, back, fate) = (moment, OPEN, Fate::Unknown);
            let place = place as u32 + 1;
            history.all.push(Transaction { client, call, back, fate, accesses, place });
            continue;
        }
        let Some(at) = open.remove(process) else {
            return Err(wrong(line, format!("process {process} ends what it has not begun")));
        };
        let done = if kind == Kind::Ok { Some(accesses(&mut history.words)?) } else { None };
        let transaction = &mut history.all[at];
        match (kind, done) {
            (Kind::Fail, _) => (transaction.fate, transaction.back) = (Fate::Aborted, moment),
            (_, Some(done)) => {
                let same = |(one, other): (&Access, &Access)| {
                    one.key() == other.key() && one.written() == other.written()
                };
                let fits = done.len() == transaction.accesses.len()
                    && done.iter().zip(&transaction.accesses).all(same);
                if !fits {
                    return Err(wrong(line, format!("process {process} had begun something else")));
                }
                (transaction.fate, transaction.back) = (Fate::Committed, moment);
                transaction.accesses = done;
            }
            // `info`: the outcome stays unknown.
            (_, None) => {}
        }
    }
    if history.all.is_empty() {
        return Err(wrong(forms.line(), String::from("there is no transaction in it")));
    }
    Ok(history)
}

fn accesses(told: &Form<'_>, list: bool, words: &mut Symbols) -> Result<Vec<Access>, String> {
    let Form::List(all) = told else {
        return Err(String::from("a transaction is a list: [[append 1 2] [r 2 null]]"));
    };
    let mut accesses = Vec::new();
    for one in all {
        let Form::List(parts) = one else {
            return Err(String::from("an access is a list: [r 1 null]"));
        };
        let [function, key, rest @ ..] = parts.as_slice() else {
            return Err(String::from("an access has a function and a key: [r 1 null]"));
        };
        let key = word(key, words);
        let value = rest.first().unwrap_or(&Form::Nil);
        accesses.push(match (function.text().unwrap_or_default(), value) {
            ("append", value) if list => Access::Append(key, word(value, words)),
            ("w", value) if !list => Access::Write(key, word(value, words)),
            ("r", Form::List(values)) if list => {
                Access::List(key, values.iter().map(|value| word(value, words)).collect())
            }
            ("r", Form::Nil) if list => Access::List(key, Vec::new()),
            ("r", value) if !list => Access::Value(key, word(value, words)),
            (other, _) => {
                let known = if list { "r with a list, or append" } else { "r or w" };
                return Err(format!("\"{other}\" is not what such a history has: {known}"));
            }
        });
    }
    Ok(accesses)
}

fn word(form: &Form<'_>, words: &mut Symbols) -> Symbol {
    form.symbol(|text| words.take(text))
}
