//! Reads the options of a COPY, and splits its rows into cells as those options say.
//!
//! For example, under `(FORMAT csv, DELIMITER '|', NULL 'none')`, the row `a,b|none|"none"` has the
//! cells `a,b`, NULL and `none`. The reader of CSV files cannot do this, because it guesses the
//! delimiter and does not report which fields were quoted. The engine's parser does not help
//! either, since it refuses the options that the engine lacks.

use crate::input::scanner::{Class, Scanner, Syntax, scan, unescape};
use crate::model::Cell;
use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

/// The layout of the rows of one COPY.
pub(super) struct CopyFormat {
    pub(super) has_header: bool,
    /// A clause under which the table would not receive the rows as they are read here.
    pub(super) unsupported_clause: Option<&'static str>,
    is_csv: bool,
    delimiter: char,
    quote: char,
    /// The character that makes a quote literal within quotes. By default, a quote is doubled.
    escape: char,
    null_marker: String,
    /// The text that stands for a column's default. That value is unknown, and is read as NULL.
    default_marker: Option<String>,
    /// The columns in which even a quoted null marker is NULL. `*` stands for all columns.
    force_null: Vec<String>,
    /// The columns in which the null marker is ordinary text. `*` stands for all columns.
    force_not_null: Vec<String>,
}

/// Reads a word, a number or the content of a string.
fn read_value(tokens: &mut Scanner<'_>) -> Option<String> {
    let token = tokens.next()?;
    Some(match token.class {
        Class::Text => token.value(Syntax::Postgres),
        _ => token.name().unwrap_or_else(|| token.text.into()),
    })
}

/// Reads the arguments of each option by its name, in either the current syntax,
/// `(FORMAT csv, NULL 'x')`, or the older one, `CSV NULL AS 'x'`.
fn read_options(mut tokens: Scanner<'_>) -> BTreeMap<String, Vec<String>> {
    tokens.eat("with");
    let Some(items) = tokens.list() else {
        let options = core::iter::from_fn(|| read_legacy_option(&mut tokens));
        return options.map(|option| (option.name, option.arguments)).collect();
    };
    let options = items.into_iter().map(scan).filter_map(|mut option| {
        let name = read_value(&mut option)?;
        option.eat("(");
        Some((name, read_arguments(&mut option)))
    });
    options.collect()
}

/// One option of a `COPY` statement, such as `FORMAT csv`.
struct CopyOption {
    name: String,
    arguments: Vec<String>,
}

/// Reads one option of the older syntax, and returns its name and arguments in the current one.
fn read_legacy_option(tokens: &mut Scanner<'_>) -> Option<CopyOption> {
    let keyword = read_value(tokens)?;
    let name = match keyword.as_str() {
        "where" => return None,
        "csv" | "binary" => {
            return Some(CopyOption { name: "format".into(), arguments: [keyword].into() });
        }
        "delimiter" | "delimiters" => "delimiter",
        "null" | "quote" | "escape" | "encoding" => &keyword,
        "force" if tokens.eat("null") => "force_null",
        "force" if tokens.eat("not") && tokens.eat("null") => "force_not_null",
        _ => return Some(CopyOption { name: keyword, arguments: Vec::new() }),
    };
    tokens.eat("as");
    Some(CopyOption { name: name.into(), arguments: read_arguments(tokens) })
}

/// Reads values that are separated by commas.
fn read_arguments(tokens: &mut Scanner<'_>) -> Vec<String> {
    let mut arguments = Vec::from_iter(read_value(tokens));
    while tokens.eat(",") {
        arguments.extend(read_value(tokens));
    }
    arguments
}

impl CopyFormat {
    /// Reads the text after `FROM stdin`. Options that do not affect the rows are ignored.
    pub(super) fn parse(tokens: Scanner<'_>) -> Self {
        let has_filter = tokens.clone().any(|token| token.is("where"));
        let options = read_options(tokens);
        let value = |name: &str| options.get(name)?.first().map(String::as_str);
        let character = |name: &str| value(name)?.chars().next();
        let is_off = |value: &str| matches!(&*value.to_lowercase(), "false" | "off" | "0");
        let is_csv = value("format") == Some("csv");
        let quote = character("quote").unwrap_or('"');
        let is_utf8 = |name: &str| matches!(&*name.to_lowercase(), "utf8" | "utf-8" | "unicode");
        let unsupported_clause = if has_filter {
            Some("a WHERE clause")
        } else if value("format") == Some("binary") {
            Some("the binary format")
        } else if !value("encoding").is_none_or(is_utf8) {
            Some("an encoding other than UTF-8")
        } else {
            None
        };
        Self {
            unsupported_clause,
            has_header: options.contains_key("header") && !value("header").is_some_and(is_off),
            is_csv,
            delimiter: character("delimiter").unwrap_or(if is_csv { ',' } else { '\t' }),
            quote,
            escape: character("escape").unwrap_or(quote),
            null_marker: value("null").unwrap_or(if is_csv { "" } else { "\\N" }).into(),
            default_marker: value("default").map(String::from),
            force_null: options.get("force_null").cloned().unwrap_or_default(),
            force_not_null: options.get("force_not_null").cloned().unwrap_or_default(),
        }
    }

    /// Whether an option applies to columns by name, which `cells` can find only in a column list.
    pub(super) fn names_columns(&self) -> bool {
        self.force_null.iter().chain(&self.force_not_null).any(|name| name != "*")
    }

    /// Whether a quote is open at the end of `line`, so that its row continues on the next line.
    pub(super) fn ends_in_quotes(&self, line: &str, starts_in_quotes: bool) -> bool {
        self.is_csv && self.scan_csv(line, starts_in_quotes, |_| {})
    }

    /// The cells of one whole row. `columns` is the statement's list of columns, if it has one.
    pub(super) fn cells(&self, row: &str, columns: &[String]) -> Vec<Cell> {
        if !self.is_csv {
            return self.text_cells(row);
        }
        let mut fields = Vec::new();
        let mut field = CsvField::default();
        self.scan_csv(row, /* is_in_quotes */ false, |token| match token {
            CsvToken::Literal(symbol) => field.text.push(symbol),
            CsvToken::Quote => field.is_quoted = true,
            CsvToken::Delimiter => fields.push(core::mem::take(&mut field)),
        });
        fields.push(field);
        let fields = fields.into_iter().enumerate();
        fields.map(|(position, field)| self.csv_cell(field, columns.get(position))).collect()
    }

    /// Splits a row of the text format, in which a backslash makes a delimiter literal.
    fn text_cells(&self, row: &str) -> Vec<Cell> {
        let mut is_escaped = false;
        let fields = row.split(|symbol: char| {
            let ends_field = symbol == self.delimiter && !is_escaped;
            is_escaped = symbol == '\\' && !is_escaped;
            ends_field
        });
        let is_marker = |field: &str| field == self.null_marker || self.is_default(field);
        fields.map(|field| (!is_marker(field)).then(|| unescape(field))).collect()
    }

    fn is_default(&self, field: &str) -> bool {
        self.default_marker.as_deref() == Some(field)
    }

    fn csv_cell(&self, field: CsvField, column: Option<&String>) -> Cell {
        let is_listed =
            |names: &[String]| names.iter().any(|name| name == "*" || Some(name) == column);
        let is_null_marker = field.text == self.null_marker;
        let is_null = if field.is_quoted {
            is_null_marker && is_listed(&self.force_null)
        } else {
            (is_null_marker && !is_listed(&self.force_not_null)) || self.is_default(&field.text)
        };
        (!is_null).then_some(field.text)
    }

    /// Passes each token of `text` to `visit`, and returns whether a quote is still open.
    fn scan_csv(
        &self,
        text: &str,
        mut is_in_quotes: bool,
        mut visit: impl FnMut(CsvToken),
    ) -> bool {
        let mut symbols = text.chars().peekable();
        while let Some(symbol) = symbols.next() {
            if is_in_quotes
                && symbol == self.escape
                && let Some(escaped) = symbols.next_if(|next| [self.quote, symbol].contains(next))
            {
                visit(CsvToken::Literal(escaped));
            } else if symbol == self.quote {
                is_in_quotes = !is_in_quotes;
                visit(CsvToken::Quote);
            } else if symbol == self.delimiter && !is_in_quotes {
                visit(CsvToken::Delimiter);
            } else {
                visit(CsvToken::Literal(symbol));
            }
        }
        is_in_quotes
    }
}

/// The meaning of a character or an escape sequence in CSV.
enum CsvToken {
    Literal(char),
    Quote,
    Delimiter,
}

/// A field of CSV, without its quotes and escapes.
#[derive(Default)]
struct CsvField {
    text: String,
    is_quoted: bool,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_options_decide_the_cells_of_a_row() {
        let cases = [
            ("", "a\\tb\t\\N", [Some("a\tb"), None]),
            ("(delimiter '|')", r"a\|b\\|c", [Some(r"a|b\"), Some("c")]),
            ("with delimiter as ',' null as 'none'", "none,", [None, Some("")]),
            ("(default 'auto')", "auto\t1", [None, Some("1")]),
            ("where csv > 0", "a,b\tc", [Some("a,b"), Some("c")]),
            ("csv", "a;b;c, d", [Some("a;b;c"), Some(" d")]),
            ("csv", r#","""#, [None, Some("")]),
            ("csv", r#""a"",b",c"#, [Some("a\",b"), Some("c")]),
            (r"(FORMAT 'csv', DELIMITER E'\t')", "a,b,c\td", [Some("a,b,c"), Some("d")]),
            (r"csv quote '''' escape '\'", r#"'a\',b',""#, [Some("a',b"), Some("\"")]),
            ("(format csv, force_not_null (a), force_null (a, b))", r#","""#, [Some(""), None]),
            ("csv force not null b null 'x'", "x,x", [None, Some("x")]),
        ];
        for (options, row, expected) in cases {
            let format = CopyFormat::parse(scan(options));
            let cells = format.cells(row, &["a".into(), "b".into()]);
            assert_eq!(cells, expected.map(|cell| cell.map(String::from)), "{options}");
            assert!(!format.ends_in_quotes(row, /* starts_in_quotes */ false), "{options}");
        }
    }
}
