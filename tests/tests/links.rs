//! Published links must always decode to the same scenario.
//!
//! `golden/links.txt` is an append-only fixture. Each entry is a `link` line followed by the
//! indented scenario. Trace hashes change with the engine, so they are kept in a separate snapshot.

use harness::paths;
use shardlab::LABS;
use shardlab::session::decode_link;
use shardlab_testkit::run_headless;

/// A published link and the scenario that it encodes.
struct GoldenLink {
    link: String,
    text: String,
}

fn read_fixture() -> String {
    paths::read(&paths::root().join("tests/golden/links.txt"))
        .expect("the golden links can be read")
}

fn golden_links() -> Vec<GoldenLink> {
    let fixture = read_fixture();
    let entries = fixture.split("\n\n").filter(|entry| entry.starts_with("link "));
    let field = |entry: &str, prefix: &str| {
        let line = entry.lines().find_map(|line| line.strip_prefix(prefix));
        line.unwrap_or_default().to_owned()
    };
    let text = |entry: &str| {
        let lines = entry.lines().filter_map(|line| line.strip_prefix("  "));
        lines.map(|line| format!("{line}\n")).collect::<String>()
    };
    let golden = |entry| GoldenLink { link: field(entry, "link "), text: text(entry) };
    entries.map(golden).collect()
}

#[test]
fn golden_links_decode_to_original_text() {
    let golden = golden_links();
    assert!(golden.len() >= 3, "{} links", golden.len());
    for GoldenLink { link, text } in golden {
        assert_eq!(decode_link(&link).as_deref(), Ok(text.as_str()), "{link}");
    }
}

#[test]
fn golden_link_traces_match_snapshot() {
    let traces: Vec<String> = golden_links()
        .iter()
        .map(|GoldenLink { text, .. }| {
            let session = run_headless(LABS, text);
            format!("{:016x}  {}", session.trace_hash(), session.title())
        })
        .collect();
    insta::assert_snapshot!("traces", traces.join("\n"));
}
