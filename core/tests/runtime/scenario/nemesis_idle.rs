use shardlab::LABS;
use shardlab::scenario::parse;

#[test]
fn a_word_that_can_do_nothing_is_remarked_where_it_stands() {
    for (cluster, words, idle) in [
        ("raft 3 nodes", "crash jump skew", &["jump", "skew"] as &[&str]),
        ("ring 3 nodes, 2 replicas", "jump skew wipe cut double join leave", &[]),
        ("ring 3 nodes", "wipe corrupt lie crash", &["wipe", "corrupt", "lie"]),
        ("raft 2 nodes", "wipe tear", &["wipe"]),
        ("raft 1 nodes", "wipe cut transfer members", &["wipe", "cut", "transfer", "members"]),
        ("ring 1 nodes", "one-way double pause", &["one-way", "double"]),
        ("ring 3 nodes", "leave crash", &["leave"]),
        ("quorum 3 nodes", "leave crash", &["leave"]),
        ("raft 3 nodes", "lie slow", &["lie"]),
        ("raft 3 nodes", "lie crash", &[]),
        ("raft 3 nodes", "lie mix", &[]),
        ("raft 3 nodes\nat 9s restart n1", "lie slow", &[]),
        ("raft 3 nodes\ndisk n1 size 9kB", "lie slow", &[]),
        ("raft 3 nodes\nnemesis tear", "lie slow", &[]),
        ("ring 3 nodes", "jump skew", &["jump", "skew"]),
        ("ring 3 nodes\nat 9s join n4", "jump", &[]),
        ("ring 3 nodes", "jump join", &[]),
        ("quorum 3 nodes\ntraffic c: 5/s, 50% get 50% put", "skew", &["skew"]),
        ("quorum 3 nodes\ntraffic c: 5/s, 50% get 50% delete", "skew", &[]),
        ("quorum 3 nodes\nat 1s c1: delete x", "skew", &[]),
        ("ring 3 nodes", "leave mix", &[]),
        ("raft a: 3 nodes\nring b: 3 nodes, 2 replicas", "jump wipe", &[]),
        ("quorum 3 nodes, 3 replicas, write 2\nat 1s c1: delete x", "jump wipe", &[]),
    ] {
        let text = format!("{cluster}\nnemesis {words}, until 9s\nend 20s\n");
        let (_, problems) = parse(LABS, &text);
        let marked: Vec<&str> =
            problems.iter().map(|it| &text[it.start as usize..it.end as usize]).collect();
        assert_eq!(marked, idle, "{text}: {problems:?}");
        assert!(problems.iter().all(|problem| problem.mild));
    }
    let (_, problems) =
        parse(LABS, "ids a: ulid, 2 nodes, 10/s each, 9 ids\nnemesis jump, until 9s\nend 20s\n");
    assert!(problems.len() == 1 && problems[0].mild, "{problems:?}");
    assert!(problems[0].message.starts_with("Nothing happens"), "{problems:?}");
}

#[test]
fn what_is_remarked_does_nothing_indeed() {
    for (cluster, word) in [
        ("ring 3 nodes", "wipe"),
        ("ring 3 nodes", "leave"),
        ("quorum 3 nodes", "leave"),
        ("raft 1 nodes", "cut"),
        ("ring 1 nodes", "double"),
    ] {
        for seed in 1..20 {
            let text = format!("seed {seed}\n{cluster}\nnemesis {word}, every 200ms\nend 30s\n");
            let out =
                shardlab::scenario::nemesis::written_out(LABS, &text).expect("there is a nemesis");
            assert!(!out.lines().any(|line| line.starts_with("at ")), "{out}");
        }
    }
}
