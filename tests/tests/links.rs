//! Published links must always decode to the same scenario.
//!
//! `golden/links.txt` is an append-only fixture. Trace hashes follow the engine, so they are a snapshot.

use harness::place;
use shardlab::LABS;
use shardlab::session::text_of;
use shardlab_testkit::run_headless;

/// A published link and the scenario that it encodes.
struct Golden {
    link: String,
    text: String,
}

fn held() -> String {
    place::read(&place::root().join("tests/golden/links.txt"))
        .expect("the golden links can be read")
}

fn golden() -> Vec<Golden> {
    let held = held();
    let entries = held.split("\n\n").filter(|entry| entry.starts_with("link "));
    let part = |entry: &str, word: &str| {
        let line = entry.lines().find_map(|line| line.strip_prefix(word));
        line.unwrap_or_default().to_owned()
    };
    let text = |entry: &str| {
        let lines = entry.lines().filter_map(|line| line.strip_prefix("  "));
        lines.map(|line| format!("{line}\n")).collect::<String>()
    };
    let golden = |entry| Golden { link: part(entry, "link "), text: text(entry) };
    entries.map(golden).collect()
}

#[test]
fn every_golden_link_still_brings_back_its_text() {
    let golden = golden();
    assert!(golden.len() >= 3, "{} links", golden.len());
    for Golden { link, text } in golden {
        assert_eq!(text_of(&link).as_deref(), Ok(text.as_str()), "{link}");
    }
}

#[test]
fn every_golden_text_still_gives_its_trace() {
    let traces: Vec<String> = golden()
        .iter()
        .map(|Golden { text, .. }| {
            let session = run_headless(LABS, text);
            format!("{:016x}  {}", session.hash(), session.title())
        })
        .collect();
    insta::assert_snapshot!("traces", traces.join("\n"));
}
