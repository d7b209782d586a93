use shardlab::LABS;
use shardlab::scenario::book::*;
use shardlab::scenario::parse;
use shardlab::scenario::word::{metrics, verbs};

/// Each example must parse after one of these or after a lab's own example.
const BEFORE: [&str; 10] = [
    "",
    "ring 5 nodes\ntraffic c: 10/s, 100% get\nload 100 keys \"k{n}\"\nat 1s crash n2\n",
    "raft 5 nodes, 1 learner\ntraffic c: 10/s, 100% get\n",
    "range 3 nodes, split at \"c\" \"m\"\n",
    "layered 4 nodes, region by eu us, user hash 4\n",
    "table users: id 8B, name 40B, avatar 30kB\n",
    "ids a: ulid, 2 nodes, 10/s each, 100 ids\n",
    "directory 3 nodes\nload 10 keys \"{tenant}:{n}\"\n",
    "quorum 5 nodes, 3 replicas\n",
    "shards 5 machines, 3 regions, balance apart\n",
];

#[test]
fn a_word_is_found_by_its_name_its_meaning_and_its_chapter() {
    let words = |sought: &str| -> Vec<&str> {
        book_on(LABS, sought).into_iter().flat_map(|one| one.entries).map(|one| one.word).collect()
    };
    assert!(words("LEASE ").contains(&"lease"));
    assert_eq!(words("without a word"), ["crash"]);
    assert!(words("laws").contains(&"durable"));
    assert!(words("no such word at all").is_empty());
    assert_eq!(words("").len(), book(LABS).iter().map(|one| one.entries.len()).sum::<usize>());
}

#[test]
fn percentiles_say_how_exact_they_are() {
    let meaning = |word: &str| {
        let mut all = book(LABS).into_iter().flat_map(|one| one.entries);
        all.rfind(|one| one.word == word).expect("a measure").meaning
    };
    for (word, plain) in metrics(LABS) {
        let by_steps = word.split('-').any(|part| matches!(part, "p50" | "p99" | "p999" | "max"));
        assert_eq!(meaning(word).ends_with("up to 3.1 % too long"), by_steps, "{word}");
        assert!(!by_steps || meaning(word).starts_with(plain), "{word}");
    }
}

#[test]
fn every_verb_stands_in_it_once() {
    let chapters = book(LABS);
    let statements = chapters.iter().take_while(|chapter| chapter.title != "What clients do");
    let commands = chapters.iter().filter(|it| it.title == "What one kind of cluster understands");
    let mut listed =
        Vec::from_iter(statements.chain(commands).flat_map(|it| &it.entries).map(|it| it.word));
    let mut expected = Vec::from_iter(verbs(LABS).map(|(word, _)| word));
    listed.sort_unstable();
    expected.sort_unstable();
    expected.dedup();
    assert_eq!(listed, expected);
}

#[test]
fn every_line_is_right_where_it_belongs() {
    let mut wrong_lines = Vec::new();
    for chapter in book(LABS) {
        for lesson in chapter.entries {
            assert!(!lesson.meaning.is_empty(), "{}", lesson.word);
            assert!(lesson.line.contains(lesson.word), "{}: {}", lesson.word, lesson.line);
            let wrong = |before: &&str| {
                let diagnostics = parse(LABS, &format!("{before}{}\n", lesson.line)).1;
                diagnostics.into_iter().next().map(|one| one.message)
            };
            let examples = LABS.keywords(|lab| lab.examples).map(|(_, line)| format!("{line}\n"));
            let mut all: Vec<_> = BEFORE.iter().map(wrong).collect();
            all.extend(examples.map(|before| wrong(&before.as_str())));
            if all.iter().all(Option::is_some) {
                wrong_lines.push((lesson.line, all));
            }
        }
    }
    assert!(wrong_lines.is_empty(), "{wrong_lines:#?}");
}
