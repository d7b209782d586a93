//! Tabulates a `vary` parameter sweep, one row per value.

use shardlab::LABS;
use shardlab::session::Session;
use shardlab::session::family::{Family, Member};

use super::report::aligned;

const ANSWERS: [&str; 4] = ["throughput", "p50", "p99", "failed"];
const COMMITS: [&str; 4] = ["throughput", "p50", "p99", "abort-rate"];
const PLACES: [&str; 3] = ["balance", "spread", "moved"];
const SLICE: u32 = 100_000;

/// Returns `None` if the scenario has no `vary` statement.
#[must_use]
pub fn table(file: &str, text: &str) -> Option<String> {
    let session = Session::open_in_steps(LABS, text);
    let scenario = session.scenario();
    let varied = &scenario.vary.as_ref()?.word;
    let files = super::load::open(file, text).ok()?.files();
    let words: &[&str] = match scenario.varies_places() {
        true => &PLACES,
        false if scenario.asked().any(|spec| spec.kind.capabilities().is_busy()) => &COMMITS,
        false => &ANSWERS,
    };
    let names: Vec<&str> = scenario.asked().map(|spec| spec.name.as_str()).collect();
    let figures: Vec<String> = match names.as_slice() {
        [_] => words.iter().map(|word| (*word).to_owned()).collect(),
        many => {
            let of = |word: &&str| {
                many.iter().map(move |name| format!("{word}({name})")).collect::<Vec<_>>()
            };
            words.iter().flat_map(of).collect()
        }
    };
    let mut lines = vec![std::iter::once(varied.clone()).chain(figures.iter().cloned()).collect()];
    let mut family = Family::of(LABS, text).reading(files);
    while !family.is_done() {
        if let Some(member) = family.step(SLICE) {
            lines.push(line(&member, &figures));
        }
    }
    Some(aligned(&lines))
}

fn line(member: &Member, figures: &[String]) -> Vec<String> {
    let shown = |name: &String| {
        let figure = member.figures.iter().find(|figure| figure.name == *name);
        figure.map_or_else(|| "–".to_owned(), |figure| figure.shown.clone())
    };
    let cut = if member.cut.is_some() { " (cut)" } else { "" };
    std::iter::once(format!("{}{cut}", member.value)).chain(figures.iter().map(shown)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_has_a_line_and_each_cluster_its_columns() {
        let text = "end 1s\nring a: 3 nodes\nring b: 3 nodes\ntraffic c: 50/s, 100% put\nvary rate 50/s 100/s\n";
        let table = table("a.lab", text).unwrap_or_default();
        let lines: Vec<&str> = table.lines().collect();
        assert_eq!(lines.len(), 3, "{table}");
        assert!(lines[0].contains("throughput(a)") && lines[0].contains("p99(b)"), "{table}");
        assert!(
            lines[1].trim_start().starts_with("50/s") && lines[2].trim_start().starts_with("100/s")
        );
        assert_eq!(super::table("a.lab", "ring 3 nodes"), None);
        let spread = super::table(
            "a.lab",
            "end 1s\nring 3 nodes, 1 vnodes\nload 100 keys\nvary vnodes 1 4\n",
        );
        assert!(spread.is_some_and(|table| table.contains("spread") && !table.contains("p99")));
    }
}
