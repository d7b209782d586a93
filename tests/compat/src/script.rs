//! Splits psql scripts into statements, independently of the lexer under test.

/// Drops comments and psql commands, and turns `COPY … FROM stdin` into INSERT.
pub(crate) fn split(mut text: &str) -> Vec<String> {
    let (mut statements, mut pending, mut depth) = (Vec::new(), String::new(), 0);
    while !text.is_empty() {
        let token;
        (token, text) = text.split_at(token_length(text));
        depth += i32::from(token == "(") - i32::from(token == ")");
        if token == ";" && depth <= 0 || token.starts_with("\\g") {
            let mut statement = std::mem::take(&mut pending).trim().to_owned();
            if let Some(copy) = regex!(r"(?is)^copy\s+(.*?)\s+from\s+stdin").captures(&statement) {
                let data;
                (data, text) = text.split_once("\n\\.").unwrap_or(("", text));
                statement = insert(&copy[1], data.lines().skip(1));
            }
            statements.push(statement);
            depth = 0;
        } else if ["--", "/*", "\\"].iter().any(|prefix| token.starts_with(prefix)) {
            pending.push(' ');
        } else {
            pending += token;
        }
    }
    statements.push(pending.trim().into());
    statements.retain(|statement| !statement.is_empty());
    statements
}

fn token_length(text: &str) -> usize {
    let token = regex!(
        r#"^(?s:(?:--|\\)[^\n]*|/\*.*?\*/|[eE]'(?:\\.|''|[^'])*'|'[^']*'|"[^"]*"|\$\w*\$|\w+|\s+|.)"#
    );
    let token = token.find(text).map_or(text, |found| found.as_str());
    if token.len() > 1 && token.starts_with('$') {
        return text[token.len()..].find(token).map_or(text.len(), |end| end + 2 * token.len());
    }
    token.len()
}

pub(crate) fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// An INSERT of lines in COPY's text format.
pub(crate) fn insert<'a>(table: &str, lines: impl Iterator<Item = &'a str>) -> String {
    let literal =
        |cell: &str| if cell == "\\N" { "NULL".into() } else { quote(&cell.replace("\\\\", "\\")) };
    let row = |line: &str| line.split('\t').map(literal).collect::<Vec<_>>().join(",");
    format!("insert into {table} values ({})", lines.map(row).collect::<Vec<_>>().join("),("))
}

#[cfg(test)]
mod tests {
    #[test]
    fn quoted_semicolons_do_not_end_a_statement() {
        let text = "a ';' $x$;$x$; -- ;\n\\d t\ncopy t from stdin;\n1\t\\N\n\\.\nb";
        assert_eq!(super::split(text), ["a ';' $x$;$x$", "insert into t values ('1',NULL)", "b"]);
    }
}
