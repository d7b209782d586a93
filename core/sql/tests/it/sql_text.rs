//! The scanner and the quoting functions. Expected values come from PostgreSQL 15.

use shardlab_sql::parse::scanner::{Syntax, unescape};
use shardlab_sql::parse::{RESERVED_KEYWORDS, STATEMENT_KEYWORDS, parse, without_double_quotes};
use shardlab_sql::{Dialect, Value, quote_identifier, quote_literal};
use shardlab_sql_import::{import_schema, needs_import};
use shardlab_testkit_sql::{cluster, reply, rows};

/// Each starts, ends or escapes a token in at least one syntax.
const FRAGMENTS: [&str; 24] = [
    "'",
    "\"",
    "`",
    "[",
    "$",
    "$$",
    "/*",
    "*/",
    "/*!1",
    "--",
    "#",
    "é",
    "\u{a0}",
    "\\",
    "\n",
    "\r",
    ";",
    "e'",
    "u&'",
    " uescape ",
    "1",
    "{",
    "create trigger ",
    "delimiter ",
];

fn triples(parts: &[&str]) -> Vec<String> {
    let pairs = parts.iter().flat_map(|first| parts.iter().map(move |second| [*first, *second]));
    pairs.flat_map(|pair| parts.iter().map(move |third| pair.concat() + third)).collect()
}

#[test]
fn tokens_cover_any_text_and_no_reader_panics() {
    for text in triples(&FRAGMENTS) {
        for syntax in [Syntax::Postgres, Syntax::MySql, Syntax::Sqlite] {
            let mut end = 0;
            for token in syntax.scan(&text).with_comments() {
                assert!(text[end..token.start].trim_ascii().is_empty(), "{text:?}");
                assert!(!token.text.is_empty(), "{text:?}");
                _ = token.value(syntax);
                end = token.end();
            }
            assert!(text[end..].trim_ascii().is_empty(), "{text:?}");
        }
        _ = (parse(&text, Dialect::Postgres), parse(&text, Dialect::Sqlite));
        _ = (needs_import(&text), import_schema(&text), without_double_quotes(&text));
    }
}

#[test]
fn literals_have_the_values_that_postgres_gives_them() {
    let mut cluster = cluster(1, "select 1");
    for (literal, value) in [
        (r"E'\101\u00e9\x41\q\U0001F600\uD83D\uDE00'", "AéAq😀😀"),
        (r"E'\303\251\501\é\v\xg'", "éAévxg"),
        (r"E'it''s \'q\' \\'", r"it's 'q' \"),
        // An escape ends with its part of the literal, but the later parts also have escapes.
        ("E'\\1'\n'01'", "\u{1}01"),
        ("E'\\303' -- it's\n '\\251\\n'", "é\n"),
        (r"U&'d\0061t\+000061'", "data"),
        ("U&'d!0061'\n't!!' /* ' */ UESCAPE '!'", "dat!"),
        (r"$a$ $$ ' \ -- $a$", r" $$ ' \ -- "),
        (r"'C:\' /* ' /* nested */ ' */", r"C:\"),
        ("-- ends at a carriage return\r'x'", "x"),
    ] {
        let result = reply(&mut cluster, &format!("select {literal}"));
        assert_eq!(result.rows[0][0], Value::text(value), "{literal}");
    }
    for literal in [r"E'\400'", r"E'\0'", r"E'\377'", r"E'\u12'", r"E'\uDE00'", "'a' 'b'", "1x"] {
        assert!(cluster.run(&format!("select {literal}")).is_err(), "{literal}");
    }
}

#[test]
fn logs_and_dumps_decode_their_own_escapes() {
    let value = |syntax: Syntax, text| syntax.scan(text).next().unwrap().value(syntax);
    assert_eq!(value(Syntax::Postgres, r"E'\101\u00e9'"), "Aé");
    assert_eq!(value(Syntax::MySql, r#""\101\Z\%""a""#), "101\u{1a}\\%\"a");
    assert_eq!(value(Syntax::MySql, r"`a\n``b`"), "a\\n`b");
    assert_eq!(unescape(r"\101\x41\v\\\t"), "AA\u{b}\\\t");
}

#[test]
fn any_text_survives_quoting() {
    let mut cluster = cluster(1, "select 1");
    let parts = ["'", "\"", "`", "\\", "\n", " ", "\u{1b}", "\u{85}", "1", "É", "--", "$$"];
    for text in triples(&parts) {
        let sql = format!("select {} as {}", quote_literal(&text), quote_identifier(&text));
        assert!(!sql.contains(char::is_control), "{sql:?}");
        for sql in [without_double_quotes(&sql), sql] {
            let result = reply(&mut cluster, &sql);
            assert_eq!((&result.columns[0], &result.rows[0][0]), (&text, &Value::text(&text)));
        }
    }
    // No text can contain NUL, so it must cause an error, and not a shorter value.
    for quoted in [quote_literal("a\0b"), format!("1 as {}", quote_identifier("a\0b"))] {
        assert!(!quoted.contains('\0') && cluster.run(&format!("select {quoted}")).is_err());
    }
}

#[test]
fn any_keyword_can_name_a_table_and_a_column() {
    let others = "user true current_date time position like constraint key index exclude if only \
        lateral array interval row window current variadic shard partition global public int";
    let keywords = RESERVED_KEYWORDS.into_iter().chain(STATEMENT_KEYWORDS);
    for keyword in keywords.chain(others.split(' ')) {
        let name = quote_identifier(keyword);
        let setup = format!(
            "create table {name} ({name} int primary key); insert into {name} ({name}) values (6);
            update {name} set {name} = {name} + 1 where {name} = 6"
        );
        let query = format!("select {name} from {name} order by {name}");
        assert_eq!(rows(&mut cluster(1, &setup), &query), ["7"], "{keyword}");
    }
}

#[test]
fn scripts_split_only_at_real_semicolons() {
    let script = "; select ';' -- ;\n, $$;$$ /* ; */;; /* only a comment */; select \";\"";
    let statements: Vec<&str> = Syntax::Postgres.statements(script).collect();
    assert_eq!(statements, ["select ';' -- ;\n, $$;$$", "select \";\""]);
}

#[test]
fn requoting_preserves_results() {
    let text = "create table \"a `b\" (\"Id\" int, t text); -- \"comment\"\n\
            insert into \"a `b\" values (1, 'say \"it''s\" \\'); select \"Id\", t, $$\"$$ from \"a `b\"";
    let rewritten = shardlab_sql::parse::without_double_quotes(text);
    assert!(!rewritten.contains('"'), "{rewritten}");
    let rows = |text: &str| {
        let mut cluster = shardlab_sql::Cluster::new(shardlab_sql::Settings::default());
        let replies = cluster.run(text).unwrap_or_else(|error| panic!("{}", error.render(text)));
        replies.last().map(|reply| reply.rows.clone())
    };
    assert_eq!(rows(text), rows(&rewritten));
}
