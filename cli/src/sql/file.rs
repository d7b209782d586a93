//! The text format of sqllogictest: records of statements and queries, with what they should give.

/// A record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The line on which it begins, counted from 1.
    pub line: usize,
    /// What is asked.
    pub sql: String,
    /// What should come of it.
    pub expected: Expected,
}

/// What should come of a record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Expected {
    /// It succeeds.
    Success,
    /// It fails.
    Failure,
    /// It gives these values, one a line, or their count and digest.
    Rows {
        /// A letter for each column: integer, real or text.
        types: String,
        /// How values are put in order before they are compared.
        order: Order,
        /// The lines.
        lines: Vec<String>,
    },
}

/// How values are put in order before they are compared.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Order {
    /// As they came.
    AsTheyCame,
    /// Rows by their texts.
    Rows,
    /// Each value by itself.
    Values,
}

/// The records of a text that are meant for an engine.
pub fn records(text: &str, engine: &str) -> Result<Vec<Record>, String> {
    let mut records = Vec::new();
    let mut lines = text.lines().map(|line| line.trim_end_matches('\r')).enumerate().peekable();
    let mut is_meant = true;
    while let Some((at, line)) = lines.next() {
        let words: Vec<&str> =
            line.split('#').next().unwrap_or_default().split_whitespace().collect();
        let wrong = |what: &str| Err(format!("{}: {what}: {line}", at + 1));
        let expected = match *words {
            [] => {
                // A condition belongs to the record right below it, comments not counted.
                is_meant |= line.trim().is_empty();
                continue;
            }
            ["skipif", name] => {
                is_meant &= name != engine;
                continue;
            }
            ["onlyif", name] => {
                is_meant &= name == engine;
                continue;
            }
            ["halt"] if is_meant => break,
            ["halt"] | ["hash-threshold", _] => {
                is_meant = true;
                continue;
            }
            ["statement", "ok", ..] => Expected::Success,
            ["statement", "error", ..] => Expected::Failure,
            ["query", types, ref rest @ ..] => {
                let order = match rest.first() {
                    None | Some(&"nosort") => Order::AsTheyCame,
                    Some(&"rowsort") => Order::Rows,
                    Some(&"valuesort") => Order::Values,
                    Some(_) => return wrong("there is no such order"),
                };
                Expected::Rows { types: types.into(), order, lines: Vec::new() }
            }
            _ => return wrong("there is no such record"),
        };
        let mut sql = String::new();
        let mut has_rows = false;
        for (_, line) in lines.by_ref() {
            has_rows = line == "----";
            if has_rows || line.is_empty() {
                break;
            }
            sql += line;
            sql.push('\n');
        }
        let mut record = Record { line: at + 1, sql, expected };
        if let (Expected::Rows { lines: expected, .. }, true) = (&mut record.expected, has_rows) {
            expected.extend(
                lines.by_ref().map(|(_, line)| line.to_owned()).take_while(|line| !line.is_empty()),
            );
        }
        if std::mem::replace(&mut is_meant, true) {
            records.push(record);
        }
    }
    Ok(records)
}
