use shardlab::LABS;
use shardlab::scenario::Claim;
use shardlab::scenario::{complete, parse, print};

fn read(claim: &str) -> (Option<Claim>, Vec<String>) {
    let text = format!("raft a: 3 nodes\nexpect {claim}\n");
    let (scenario, problems) = parse(LABS, &text);
    let claim = scenario.expectations.first().map(|one| one.claim.clone());
    let again = parse(LABS, &print(&scenario)).0;
    assert_eq!(again.expectations.first().map(|one| one.claim.clone()), claim, "{text}");
    (claim, problems.into_iter().map(|problem| problem.message).collect())
}

#[test]
fn the_words_of_a_measure_may_be_written_apart() {
    for (apart, joined) in [
        ("staleness p99 < 200ms", "staleness-p99 < 200ms"),
        ("staleness(a) p99.9 < 200ms", "staleness-p999(a) < 200ms"),
        ("staleness max(a) = 0", "staleness-max(a) = 0"),
        ("messages per read in 2..6", "messages-per-read in 2..6"),
        ("messages(a) per read < 6", "messages-per-read(a) < 6"),
        ("read p50(a) < latency p99(a)", "read-p50(a) < p99(a)"),
        ("messages < sent bytes", "messages < sent-bytes"),
    ] {
        let (one, problems) = read(apart);
        assert_eq!(problems, [] as [String; 0], "{apart}");
        assert!(one.is_some() && one == read(joined).0, "{apart}");
    }
}

#[test]
fn a_measure_that_is_not_there_is_told_with_what_there_is() {
    for (claim, message) in [
        ("staleness p98 < 2ms", "There is no measure \"p98\". Did you mean \"p99\"?"),
        (
            "staleness worst < 2ms",
            "There is no measure \"worst\". Some that there are: p50, p99, p999, max.",
        ),
        (
            "stored = 3",
            "stored is a law, not a measure: it holds or does not. Such as: expect stored",
        ),
        ("read < 2ms", "There is no measure \"read\"."),
        ("staleness p99", "How should staleness-p99 be? Such as: staleness-p99 = 0"),
        ("staleness p99 < 200", "staleness-p99 is a time, such as 200ms."),
        ("staleness in 0..20", "staleness is a time, such as 200ms."),
        ("messages per read < 6ms", "messages-per-read is not a time."),
    ] {
        let (one, problems) = read(claim);
        assert!(one.is_none() && problems.len() == 1, "{claim}: {problems:?}");
        assert!(problems[0].starts_with(message), "{claim}: {problems:?}");
    }
}

#[test]
fn the_words_of_a_measure_are_offered_one_by_one() {
    let offered = |text: &str| -> Vec<String> {
        let text = format!("raft a: 3 nodes\n{text}");
        complete(LABS, &text, text.len() as u32).into_iter().map(|one| one.word).collect()
    };
    assert_eq!(offered("expect staleness "), ["p50", "p99", "p999", "max"]);
    assert_eq!(offered("expect staleness(a) m"), ["max"]);
    assert_eq!(offered("expect messages "), ["per-read"]);
    assert!(offered("expect mess").contains(&String::from("messages-per-read")));
}
