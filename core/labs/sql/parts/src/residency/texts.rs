//! Finds the pieces of text in a value, a statement or an error message.
//!
//! Quoting and escapes can hide a value from a search, and a short value is recognized only if it
//! is a whole piece. Each container is therefore taken apart by its own rules. For example,
//! `E'bob\x40example.eu'`, `'bob' || '@example.eu'` and `'{"to": "bob@example.eu"}'` all yield the
//! same address.
//!
//! The parent module explains what the checker searches for.

use alloc::string::String;
use shardlab_sql::Value;
use shardlab_sql::parse::scanner::{Class, Syntax, scan};
use shardlab_sql::value::Json;

/// Receives one piece of text.
pub(super) type TextVisitor<'v> = &'v mut dyn FnMut(&str);

/// Visits a text, or the texts inside an array, a record or a JSON document.
pub(super) fn visit_value(value: &Value, visit: TextVisitor<'_>) {
    match value {
        Value::Text(text) | Value::Padded(text) => {
            visit_text(text, visit);
            // A CHAR(n) is stored without its padding, but returned with it.
            if text.ends_with(' ') {
                visit_text(text.trim_end_matches(' '), visit);
            }
        }
        Value::Json(text) => visit_text(text.trim_start(), visit),
        Value::Jsonb(json) => visit_json(json, visit),
        Value::Array(array) => {
            array.elements.iter().for_each(|element| visit_value(element, visit));
        }
        Value::Record(record) => record.fields.iter().for_each(|field| visit_value(field, visit)),
        Value::Bytes(bytes) => str::from_utf8(bytes).into_iter().for_each(visit),
        _ => {}
    }
}

/// Visits a text, and its elements if it is the text form of a document, an array or a record.
fn visit_text(text: &str, visit: TextVisitor<'_>) {
    visit(text);
    if text.starts_with(['{', '[', '(', '"']) {
        match Json::parse(text) {
            Ok(json) => visit_json(&json, visit),
            Err(_) => visit_delimited(text, visit),
        }
    }
}

/// Visits the strings of a document, including the keys of its objects.
fn visit_json(json: &Json, visit: TextVisitor<'_>) {
    match json {
        Json::String(text) => visit(text),
        Json::Array(elements) => elements.iter().for_each(|element| visit_json(element, visit)),
        Json::Object(members) => {
            for member in members.iter() {
                visit(&member.key);
                visit_json(&member.value, visit);
            }
        }
        Json::Null | Json::Number(_) | Json::Boolean(_) => {}
    }
}

/// Visits the parts of free text that quotes, brackets or commas set apart, as error messages do.
pub(super) fn visit_delimited(text: &str, visit: TextVisitor<'_>) {
    text.split('"').for_each(&mut *visit);
    text.split(['"', '\'', '(', ')', '{', '}', ',']).map(str::trim).for_each(visit);
}

/// Visits the literals, quoted names and comments of a statement, since all of them are sent.
/// Returns false if some of the text could not be read.
pub(super) fn visit_statement(sql: &str, visit: TextVisitor<'_>) -> bool {
    let mut is_readable = true;
    // The value of the literals so far in an expression such as `'a' || 'b'`.
    let mut concatenation = String::new();
    for token in scan(sql).with_comments() {
        match (token.class, token.decode(Syntax::Postgres)) {
            (Class::Unterminated, _) | (_, Err(_)) => is_readable = false,
            (Class::Comment, Ok(comment)) => {
                let body = comment.trim_matches(['-', '/', '*']);
                visit_delimited(body, visit);
                body.split_whitespace().for_each(&mut *visit);
            }
            (Class::Text, Ok(text)) => {
                visit_text(&text, visit);
                let is_continued = !concatenation.is_empty();
                concatenation += &text;
                if is_continued {
                    visit(&concatenation);
                }
            }
            (Class::Symbol, _) if token.text == "||" => {}
            (class, Ok(text)) => {
                concatenation.clear();
                if class == Class::QuotedName {
                    visit(&text);
                }
            }
        }
    }
    is_readable
}
