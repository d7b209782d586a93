//! Parsing of the vertical partitioning statements: `table`, `groups`, `query` and `scan`.

use shardlab::LABS;
use shardlab::labs::placement::system::tables::Tables;
use shardlab::scenario::{ParsedScenario, parse};

#[test]
fn parses_table_definition() {
    let text = "table users: id 8B, name 40B, bio 4kB, avatar 30kB, 5000 rows, pages of 16kB\n\
                groups users: id name | bio\nquery users: 80% id name\nscan users: 20% bio";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    let users = &scenario.declared::<Tables>().expect("the placement lab is registered").specs[0];
    assert_eq!(users.table.column_bytes, [8, 40, 4_000, 30_000]);
    assert_eq!((users.table.rows, users.table.page_bytes), (5_000, 16_000));
    // Groups list column indexes without the key (0). The ungrouped `avatar` gets its own group.
    assert_eq!(users.groups_with_remainder(), [vec![1], vec![2], vec![3]]);
    assert_eq!(users.queries.len(), 2);
}

#[test]
fn column_may_be_named_pages() {
    let text = "table books: id 8B, pages 4B, pages of 16kB";
    let ParsedScenario { scenario, diagnostics } = parse(LABS, text);
    assert!(diagnostics.is_empty(), "{diagnostics:?}");
    let books = &scenario.declared::<Tables>().expect("the placement lab is registered").specs[0];
    assert_eq!(books.column_names, ["id", "pages"]);
    assert_eq!(books.table.page_bytes, 16_000);
}

#[test]
fn invalid_tables_are_diagnosed() {
    let valid_table = "table t: id 8B, a 4B\n";
    for (text, expected) in [
        ("table", "found end of line"),
        ("table t", "expected `:`"),
        ("table t:", "column"),
        ("table t: id", "column size"),
        ("table t: id 8B, id 4B", "already"),
        ("table t: 5 apples", "rows"),
        ("table t: 5 rows", "key column"),
        ("table t: id 8B, pages of 5GB", "page size"),
        ("table t: id 8B, pages of 0B", "at least `1B`"),
        ("table t: id 8B, a 4B, b 4B\ngroups t: a\ngroups t: b", "already has groups"),
        ("query t: 80% a", "unknown table"),
        ("table t: id 8B, a 4B\nquery t: 80% b", "no column"),
        ("table t: id 8B, a 4B\nquery t: 80%", "expected column names"),
        ("table t: id 8B, a 4B\nquery t: a", "percentage"),
        ("table t: id 8B, a 4B\ngroups t: a | a", "two groups"),
        ("table t: id 8B, a 4B\ngroups t: a |", "expected column names"),
        // The shares of a table's queries must add up to 100%.
        ("table t: id 8B, a 4B\nquery t: 80% a", "80.00%"),
        ("table t: id 8B\ntable t: id 8B", "already"),
    ] {
        let diagnostics = parse(LABS, text).diagnostics;
        assert!(
            diagnostics.iter().any(|diagnostic| diagnostic.message.contains(expected)),
            "{text}: {diagnostics:?}"
        );
    }
    let diagnostics = parse(LABS, valid_table).diagnostics;
    assert!(diagnostics.is_empty());
}
