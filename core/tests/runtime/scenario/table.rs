use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn a_table_reads_as_it_sounds() {
    let text = "table users: id 8B, name 40B, bio 4kB, avatar 30kB, 5000 rows, pages of 16kB\n\
                groups users: id name | bio\nquery users: 80% id name\nscan users: 20% bio";
    let (scenario, problems) = parse(LABS, text);
    assert!(problems.is_empty(), "{problems:?}");
    let users = &scenario.tables[0];
    assert_eq!(users.table.columns, [8, 40, 4_000, 30_000]);
    assert_eq!((users.table.rows, users.table.page), (5_000, 16_000));
    assert_eq!(users.grouped(), [vec![1], vec![2], vec![3]]);
    assert_eq!(users.mix.len(), 2);
}

use std::vec;

#[test]
fn what_is_wrong_is_said() {
    let table = "table t: id 8B, a 4B\n";
    for (text, word) in [
        ("table", "missing"),
        ("table t", "named so"),
        ("table t:", "column"),
        ("table t: id", "size of a column"),
        ("table t: id 8B, id 4B", "already"),
        ("table t: 5 apples", "rows"),
        ("table t: 5 rows", "its key"),
        ("table t: id 8B, pages of 5GB", "size of a page"),
        ("query t: 80% a", "no table"),
        ("table t: id 8B, a 4B\nquery t: 80% b", "no column"),
        ("table t: id 8B, a 4B\nquery t: 80%", "Which columns"),
        ("table t: id 8B, a 4B\nquery t: a", "share"),
        ("table t: id 8B, a 4B\ngroups t: a | a", "two groups"),
        ("table t: id 8B, a 4B\ngroups t: a |", "Which columns"),
        ("table t: id 8B, a 4B\nquery t: 80% a", "80.00%"),
        ("table t: id 8B\ntable t: id 8B", "already"),
    ] {
        let (_, problems) = parse(LABS, text);
        assert!(problems.iter().any(|p| p.message.contains(word)), "{text}: {problems:?}");
    }
    assert!(parse(LABS, table).1.is_empty());
}
