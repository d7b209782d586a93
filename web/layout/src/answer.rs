//! Short prose summaries of a run's results.

use super::beside::{Cell, Figure, Mark};
use super::unit;

/// Request outcomes for one cluster. Times are in microseconds.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Answered {
    pub name: String,
    pub answered: u64,
    pub failed: u64,
    pub wrong: u64,
    pub p50: f64,
    pub p99: f64,
    /// The client timeout, if it accounts for `p99`.
    pub waited: Option<f64>,
    /// Each client waits for a response before sending its next request.
    pub closed: bool,
}

pub const FEW: u64 = 20;

/// Latencies within this ratio are reported as equal.
const ALIKE: f64 = 1.1;

/// Formats `a, b and c`.
#[must_use]
pub fn row(names: &[&str]) -> String {
    match names {
        [] => String::new(),
        [one] => (*one).to_owned(),
        [rest @ .., last] => format!("{} and {last}", rest.join(", ")),
    }
}

#[must_use]
pub fn of_answers(parties: &[Answered]) -> String {
    let heard: Vec<&Answered> = parties.iter().filter(|party| party.answered > 0).collect();
    // Above 1% failures, lead with them: the latency of the rest would mislead.
    let many_lost = |one: &Answered| one.failed * 100 > one.answered;
    let mut words = match heard.as_slice() {
        [] if parties.iter().any(|party| party.failed > 0) => "No request was answered.".to_owned(),
        [] => String::new(),
        [one] if one.answered < FEW => {
            let were = if one.answered == 1 { "request was" } else { "requests were" };
            format!("{} {were} answered, within {}.", one.answered, unit::time(one.p99))
        }
        [one] if parties.len() == 1 && many_lost(one) => {
            let all = one.answered + one.failed;
            format!(
                "{} % of {} requests were not answered in time; 99 % of the others were within {}, half of them within {}.",
                unit::digits((one.failed * 1000 / all) as f64 / 10.0),
                unit::grouped(all),
                unit::time(one.p99),
                unit::time(one.p50),
            )
        }
        [one] => format!(
            "99 % of {} requests were answered within {}, half of them within {}.",
            unit::grouped(one.answered),
            unit::time(one.p99),
            unit::time(one.p50),
        ),
        many => compared(many),
    };
    words += &of_timeouts(&heard);
    let of = |pick: fn(&Answered) -> u64| {
        let some = parties.iter().filter(move |party| pick(party) > 0);
        some.map(|party| party.name.as_str()).collect::<Vec<_>>()
    };
    let wrong = of(|party| party.wrong);
    if let ([_], [one]) = (&wrong[..], parties) {
        let were = if one.wrong == 1 { "read was" } else { "reads were" };
        words += &format!(" {} {were} stale.", unit::grouped(one.wrong));
    } else if !wrong.is_empty() {
        words += &format!(" Stale reads came from {}.", row(&wrong));
    }
    let failed: u64 = parties.iter().map(|party| party.failed).sum();
    let said = matches!(parties, [one] if one.answered >= FEW && many_lost(one));
    if failed > 0 && !heard.is_empty() && !said {
        let whose = if parties.len() > 1 {
            format!(" by {}", row(&of(|it| it.failed)))
        } else {
            String::new()
        };
        let were = if failed == 1 { "request was" } else { "requests were" };
        words += &format!(" {} {were} not answered in time{whose}.", unit::grouped(failed));
    }
    words
}

fn of_timeouts(heard: &[&Answered]) -> String {
    let waited = heard.iter().filter(|party| party.answered >= FEW);
    let waited = waited.filter_map(|party| Some((party.name.as_str(), party.waited?)));
    let (names, times): (Vec<&str>, Vec<f64>) = waited.unzip();
    let Some(longest) = times.iter().copied().reduce(f64::max) else { return String::new() };
    let whose = if heard.len() > 1 { format!(" of {}", row(&names)) } else { String::new() };
    let up_to = if times.iter().any(|time| *time < longest) { "up to " } else { "" };
    format!(
        " The slowest 1 %{whose} had no answer within the client's timeout of {up_to}{}, and were sent again.",
        unit::time(longest)
    )
}

/// Compares the fastest cluster without stale reads to the slowest.
fn compared(heard: &[&Answered]) -> String {
    let right: Vec<&&Answered> = heard.iter().filter(|party| party.wrong == 0).collect();
    let by = |one: &&&Answered, other: &&&Answered| one.p99.total_cmp(&other.p99);
    let fast = right.iter().copied().min_by(by).or(heard.iter().min_by(by));
    let slow = heard.iter().max_by(by);
    let (Some(fast), Some(slow)) = (fast, slow) else { return String::new() };
    let ratio = slow.p99 / fast.p99.max(1.0);
    if slow.p99 == 0.0 {
        return "They answer alike: 99 % of the requests without any wait.".to_owned();
    }
    if ratio < ALIKE {
        return format!("They answer alike: 99 % of the requests within {}.", unit::time(slow.p99));
    }
    if fast.closed && !slow.closed {
        return format!(
            "A closed loop hides the wait: {} has 99 % of its answers within {}, as its clients ask nothing while they wait. Those of {} go on asking, and see {}, {} times as long.",
            fast.name,
            unit::time(fast.p99),
            slow.name,
            unit::time(slow.p99),
            unit::digits(ratio),
        );
    }
    let careful = right.len() < heard.len() && !right.is_empty();
    let among = if careful { " of those that gave no stale read" } else { "" };
    format!(
        "The fastest{among} is {}: 99 % of the answers within {}. The slowest, {}, needs {}, {} times as long.",
        fast.name,
        unit::time(fast.p99),
        slow.name,
        unit::time(slow.p99),
        unit::digits(ratio),
    )
}

/// Describes where latency first exceeds three times its minimum. `times` pairs each parameter
/// value with its p99 in microseconds.
#[must_use]
pub fn knee(times: &[(String, f64)], varied: &str) -> Option<String> {
    const FAR: f64 = 3.0;
    let least = times.iter().map(|time| time.1).fold(f64::MAX, f64::min);
    let at = times.iter().position(|time| time.1 > least * FAR)?;
    let (value, time) = &times[at];
    let before = at.checked_sub(1).map(|before| &times[before])?;
    let said = |value: &str| match value.parse::<f64>() {
        Ok(_) => format!("{value} {varied}"),
        Err(_) => value.to_owned(),
    };
    Some(format!(
        "99 % of the answers come within {} up to {}; at {} that takes {}.",
        unit::time(before.1),
        said(&before.0),
        said(value),
        unit::time(*time),
    ))
}

/// Describes a safety violation that the scenario expects.
#[must_use]
pub fn of_caught(claim: &str, reason: &str) -> String {
    format!("Not safe: this run is “{claim}”. {reason}")
}

/// Describes up to two metrics that appear in expectations and differ between clusters.
#[must_use]
pub fn of_expected(heads: &[Figure], names: &[String], wanted: &[String]) -> String {
    const ROOM: usize = 3;
    // `summarize_requests` covers latency and throughput.
    let told = |word: &str| matches!(word, "p50" | "p99" | "p999" | "latency" | "throughput");
    if heads.iter().find(|figure| wanted.contains(&figure.word)).is_some_and(|it| told(&it.word)) {
        return String::new();
    }
    let asked = heads.iter().filter(|figure| wanted.contains(&figure.word));
    let sentence = |figure: &Figure| {
        let cells: Vec<(&Cell, &String)> =
            figure.cells.iter().zip(names).filter(|(cell, _)| cell.is_there).collect();
        // Ignore unranked extremes: a strategy that leaves all keys on one node moves none.
        let has = |mark| cells.iter().any(|(cell, _)| cell.mark == Some(mark));
        let is_ranked = has(Mark::Best) && has(Mark::Worst);
        let ends = || cells.iter().filter(|(cell, _)| !is_ranked || cell.mark.is_some());
        let least = ends().min_by_key(|(cell, _)| cell.value)?;
        let most = ends().max_by_key(|(cell, _)| cell.value)?;
        if least.0.shown == most.0.shown {
            return None;
        }
        let what = figure.title();
        let with = |(cell, name): &(&Cell, &String)| format!("{} with {name}", cell.shown);
        let said = if cells.len() > ROOM {
            let like = |end: &Cell| cells.iter().filter(|it| it.0.shown == end.shown).count() - 1;
            let end = |end: &(&Cell, &String)| match like(end.0) {
                0 => with(end),
                more => format!("{} ({} and {more} more)", end.0.shown, end.1),
            };
            let is_odd = |(_, rest): &(_, &(&Cell, &String))| like(rest.0) + 2 == cells.len();
            match [(least, most), (most, least)].into_iter().find(is_odd) {
                Some((odd, rest)) => format!("{}, {} with all others", with(odd), rest.0.shown),
                None => format!("from {} to {}", end(least), end(most)),
            }
        } else {
            let all: Vec<String> = cells.iter().map(with).collect();
            row(&all.iter().map(String::as_str).collect::<Vec<_>>())
        };
        let (first, rest) = what.split_at(what.chars().next().map_or(0, char::len_utf8));
        Some(format!("{}{rest}: {said}.", first.to_uppercase()))
    };
    asked.filter_map(sentence).take(2).collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn party(name: &str, p99: f64, wrong: u64, failed: u64) -> Answered {
        Answered {
            name: name.into(),
            answered: 1_000,
            failed,
            wrong,
            p50: 1_000.0,
            p99,
            waited: None,
            closed: false,
        }
    }

    #[test]
    fn a_closed_loop_is_not_the_fastest_beside_an_open_one() {
        let closed = |name, p99| Answered { closed: true, ..party(name, p99, 0, 0) };
        let words = of_answers(&[party("open", 950_000.0, 0, 0), closed("closed", 147_000.0)]);
        assert!(words.starts_with("A closed loop hides the wait: closed has"), "{words}");
        assert!(
            of_answers(&[closed("a", 950_000.0), closed("b", 9_000.0)])
                .starts_with("The fastest is b")
        );
    }

    #[test]
    fn a_timeout_is_told_from_a_slow_answer() {
        let late =
            |name: &str| Answered { waited: Some(250_000.0), ..party(name, 256_000.0, 0, 0) };
        assert_eq!(
            of_answers(&[late("a")]),
            "99 % of 1,000 requests were answered within 256 ms, half of them within 1 ms. The slowest 1 % had no answer within \
             the client's timeout of 250 ms, and were sent again."
        );
        let words = of_answers(&[party("a", 9_000.0, 0, 0), late("b")]);
        assert!(words.contains(" The slowest 1 % of b had no answer"), "{words}");
        assert!(!of_answers(&[party("a", 256_000.0, 0, 0)]).contains("timeout"));
    }

    #[test]
    fn one_party_has_its_times() {
        let words = of_answers(&[party("a", 20_000.0, 0, 1)]);
        assert_eq!(
            words,
            "99 % of 1,000 requests were answered within 20 ms, half of them within 1 ms. 1 request was not answered in time."
        );
        let lost = Answered { failed: 500, ..party("a", 20_000.0, 0, 0) };
        assert_eq!(
            of_answers(&[lost]),
            "33.3 % of 1,500 requests were not answered in time; 99 % of the others were within 20 ms, half of them within 1 ms."
        );
        assert_eq!(of_answers(&[]), "");
        let few = Answered { answered: 2, ..party("a", 20_000.0, 1, 0) };
        assert_eq!(of_answers(&[few]), "2 requests were answered, within 20 ms. 1 read was stale.");
        let silent = Answered { failed: 3, ..Answered::default() };
        assert_eq!(of_answers(&[silent]), "No request was answered.");
    }

    #[test]
    fn the_fastest_that_was_right_is_the_answer() {
        let parties = [
            party("log", 40_000.0, 0, 0),
            party("lease", 10_000.0, 0, 0),
            party("local", 5_000.0, 7, 2),
        ];
        assert_eq!(
            of_answers(&parties),
            "The fastest of those that gave no stale read is lease: 99 % of the answers within 10 ms. The slowest, log, needs 40 ms, 4 times as \
             long. Stale reads came from local. 2 requests were not answered in time by local."
        );
        let alike = [party("a", 10_000.0, 0, 0), party("b", 10_100.0, 0, 0)];
        assert_eq!(of_answers(&alike), "They answer alike: 99 % of the requests within 10.1 ms.");
    }

    #[test]
    fn the_knee_is_where_answers_take_much_longer() {
        let times = [("100/s", 4e3), ("200/s", 5e3), ("400/s", 90e3)]
            .map(|(at, time)| (at.to_owned(), time));
        let wanted = "99 % of the answers come within 5 ms up to 200/s; at 400/s that takes 90 ms.";
        assert_eq!(knee(&times, "rate").as_deref(), Some(wanted));
        assert_eq!(knee(&times[..2], "rate"), None);
        assert_eq!(knee(&[], "rate"), None);
    }

    #[test]
    fn what_was_caught_is_said_with_its_proof() {
        assert_eq!(
            of_caught("not fresh", "Two wrote."),
            "Not safe: this run is “not fresh”. Two wrote."
        );
    }

    #[test]
    fn what_a_text_expects_is_said_first() {
        let cell = |(shown, value): (&str, i64)| Cell {
            shown: shown.into(),
            value,
            is_there: true,
            ..Cell::default()
        };
        let figure = |word: &str, cells: Vec<(&str, i64)>| Figure {
            word: word.into(),
            head: if word == "moved" { "keys moved" } else { "" },
            means: "",
            cells: cells.into_iter().map(cell).collect(),
        };
        let names = ["a", "b", "c", "d"].map(String::from);
        let wanted = ["write-cost", "same", "moved"].map(String::from);
        let heads = [
            figure("write-cost", vec![("7", 7), ("4", 4)]),
            figure("same", vec![("1", 1), ("1", 1)]),
            figure("p50", vec![("1", 1), ("2", 2)]),
            figure("moved", vec![("9 %", 9), ("10 %", 10), ("89 %", 89), ("11 %", 11)]),
        ];
        assert_eq!(
            of_expected(&heads, &names, &wanted),
            "Write cost: 7 with a and 4 with b. Keys moved: from 9 % with a to 89 % with c."
        );
        let said = |values: [(i64, Option<Mark>); 4]| {
            let cell = |(value, mark): (i64, _)| Cell { mark, ..cell((&value.to_string(), value)) };
            let moved = Figure { cells: values.map(cell).into(), ..figure("moved", Vec::new()) };
            of_expected(&[moved], &names, &wanted)
        };
        let plain = |values: [i64; 4]| said(values.map(|it| (it, None)));
        assert_eq!(plain([1, 0, 1, 1]), "Keys moved: 0 with b, 1 with all others.");
        assert_eq!(plain([0, 0, 0, 1]), "Keys moved: 1 with d, 0 with all others.");
        assert_eq!(plain([0, 0, 1, 2]), "Keys moved: from 0 (a and 1 more) to 2 with d.");
        let marked = [(0, None), (9, Some(Mark::Best)), (20, None), (89, Some(Mark::Worst))];
        assert_eq!(said(marked), "Keys moved: from 9 with b to 89 with d.");
    }
}
