//! Every scenario of the gallery: its expectations hold, and its trace is the same in every way
//! to run it.

use harness::place;
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::LazyLock;

use shardlab::base::Time;
use shardlab::scenario;
use shardlab::session::{Session, link_of, text_of};
use shardlab_cli::scenario::report::{Report, report};

/// All scenarios of the gallery: their names and texts.
fn gallery() -> Vec<(String, String)> {
    let files = place::files(&place::root().join("static/scenarios"));
    let named = files.iter().filter(|file| file.extension().is_some_and(|kind| kind == "lab"));
    let read = |file: &std::path::PathBuf| {
        let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
        (name, place::read(file).expect("a scenario can be read"))
    };
    named.map(read).collect()
}

/// The hash of a run to its end.
fn hash(text: &str) -> u64 {
    let mut session = Session::open(text);
    while !session.compute(100_000) {}
    session.hash()
}

/// The name and the text of a scenario, and what its run brought.
type Known = (String, String, Result<Report, String>);

static KNOWN: LazyLock<Vec<Known>> = LazyLock::new(|| {
    let known = gallery().into_iter().map(|(name, text)| {
        let report = report(&name, &text);
        (name, text, report)
    });
    known.collect()
});

#[test]
fn there_is_a_gallery_and_all_its_expectations_hold() {
    assert!(KNOWN.len() >= 8, "only {} scenarios", KNOWN.len());
    let (mut problems, mut titles) = (Vec::new(), BTreeSet::new());
    for (name, text, report) in KNOWN.iter() {
        if !titles.insert(scenario::parse(text).0.title) {
            problems.push(format!("{name} has the title of another one"));
        }
        match report {
            Ok(report) if report.holds && !report.verdicts.is_empty() => {}
            Ok(report) => problems.push(format!("{name}: {}", report.shown(false))),
            Err(problem) => problems.push(problem.clone()),
        }
    }
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

#[test]
fn every_card_says_its_question_and_its_answer() {
    for (name, text) in gallery() {
        let summary = Session::open_in_steps(&text).summary();
        assert!(summary.contains("? ") && summary.ends_with('.'), "{name}: {summary}");
    }
}

/// The same run in small pieces, with a look back between.
fn by_ways(text: &str) -> u64 {
    let mut session = Session::open(text);
    while !session.compute(777) {}
    let end = session.end();
    for share in [70, 20, 90, 0, 50] {
        session.seek(Time(end.0 * share / 100));
    }
    session.seek(end);
    while !session.compute(777) {}
    session.hash()
}

/// The text as the engine prints it.
fn printed(text: &str) -> String {
    let (scenario, problems) = scenario::parse(text);
    assert!(problems.is_empty(), "{problems:?}");
    scenario::print(&scenario)
}

#[test]
fn pieces_seeking_printing_and_the_order_of_statements_change_no_trace() {
    let mut differing = Vec::new();
    for (name, text, report) in KNOWN.iter() {
        let Ok(Report { hash: known, .. }) = report else { continue };
        // All at once; one by one only where that gives another trace.
        if by_ways(&turned(&printed(text))) == *known {
            continue;
        }
        let ways = [
            ("pieces and seeking", by_ways(text)),
            ("printing", hash(&printed(text))),
            ("another order of statements", hash(&turned(text))),
        ];
        let blamed = ways.iter().filter(|way| way.1 != *known).map(|way| way.0);
        differing.push(format!("{name}: {}", blamed.collect::<Vec<_>>().join(", ")));
    }
    assert!(differing.is_empty(), "another trace by\n{}", differing.join("\n"));
}

/// The text with its statements at a time in the opposite order; what shares a time stays together.
fn turned(text: &str) -> String {
    let mut blocks: Vec<String> = Vec::new();
    for line in text.lines() {
        match blocks.last_mut() {
            Some(block) if line.starts_with(' ') || line.starts_with("after") => {
                block.push('\n');
                block.push_str(line);
            }
            _ => blocks.push(line.to_owned()),
        }
    }
    let moment = |block: &str| {
        let mut words = block.split_whitespace();
        (words.next() == Some("at")).then(|| words.next().map(str::to_owned)).flatten()
    };
    let places: Vec<usize> =
        (0..blocks.len()).filter(|at| moment(&blocks[*at]).is_some()).collect();
    let mut timed: Vec<String> = places.iter().map(|at| blocks[*at].clone()).collect();
    // A stable sort by the spelled moment, backwards: equal moments keep their order.
    timed.sort_by_key(|block| Reverse(moment(block)));
    for (place, block) in places.into_iter().zip(timed) {
        blocks[place] = block;
    }
    blocks.join("\n") + "\n"
}

#[test]
fn a_link_brings_back_the_very_text_and_stays_short() {
    for (name, text) in gallery() {
        let packed = link_of(&text);
        assert_eq!(text_of(&packed).as_deref(), Ok(text.as_str()), "{name}");
        assert!(packed.len() < 2_000, "{name}: the link has {} characters", packed.len());
    }
}

#[test]
fn another_seed_gives_another_trace() {
    let differs = |text: &String| hash(text) != hash(&Session::open(text).text_with_seed(987_654));
    assert!(gallery().iter().any(|(_, text)| differs(text)));
}
