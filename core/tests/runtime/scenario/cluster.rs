use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn makers_of_ids_read_as_they_sound() {
    let text = "ids a: snowflake, 3 nodes, 500/s each, 9000 ids, pages of 64, backwards wait\n\
                ids b: uuidv7";
    let (scenario, problems) = parse(LABS, text);
    assert!(problems.is_empty(), "{problems:?}");
    assert_eq!(scenario.parties().collect::<Vec<_>>(), ["a", "b"]);
    assert_eq!(
        scenario.clusters.iter().map(|it| it.kind.capabilities().nodes(&it.head)).sum::<u32>(),
        4
    );
}

#[test]
fn those_that_hold_keys_have_the_first_numbers() {
    let text = "ids a: ulid\nring b: 3 nodes\nids c: ulid\nplace d: ring, 3 nodes";
    let (scenario, problems) = parse(LABS, text);
    assert!(problems.is_empty(), "{problems:?}");
    assert_eq!(scenario.parties().collect::<Vec<_>>(), ["b", "d", "a", "c"]);
    assert_eq!(scenario.stores().count(), 2);
    assert_eq!(scenario.party(2).map(|spec| &*spec.name), Some("a"));
}

#[test]
fn a_number_behind_its_word_is_told_to_come_first() {
    for text in ["ring replicas 3", "ring 4 nodes, replicas 3"] {
        let (_, problems) = parse(LABS, text);
        assert_eq!(problems[0].message, "The number comes first: 3 replicas.", "{text}");
    }
}

#[test]
fn what_is_wrong_is_said() {
    for (text, word) in [
        ("ids", "Which kind"),
        ("ids a: guid", "There is no kind of id"),
        ("ids snowflak", "snowflake"),
        ("ids ulid, 0 nodes", "1 to"),
        ("ids ulid, 1001 nodes", "1000"),
        ("ids ulid, 0/s", "more than 0/s"),
        ("ids ulid, pages of 0", "2 to"),
        ("ids ulid, backwards", "Refuse, wait"),
        ("ids ulid, backwards sleep", "There is no way"),
        ("ids ulid, 7 apples", "apples"),
        ("ids ulid, 100001 ids", "100000"),
        ("ids ulid, 60000 ids\nids b: ulid, 60000 ids", "in all"),
        ("ids ulid\nids uuidv4", "need names"),
        ("ring a: 3 nodes\nids a: ulid", "already"),
        ("at 1s ids ulid", "set up"),
        ("at 1s bounded 3 nodes", "set up"),
        ("bounded 3 nodes", "only a placement analysis"),
        ("place a: raft, 3 nodes", "strategy"),
    ] {
        let (_, problems) = parse(LABS, text);
        assert!(problems.iter().any(|p| p.message.contains(word)), "{text}: {problems:?}");
    }
}
