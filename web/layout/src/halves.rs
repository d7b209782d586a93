//! Compares metrics before and after a point in time.

use super::unit;

/// Operation statistics for part of a run. Times are in microseconds.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Half {
    pub span: f64,
    pub answered: f64,
    pub failed: f64,
    /// Mean latency.
    pub mean: f64,
    /// Latency p50, p99 and p99.9; `None` without responses.
    pub times: Option<[f64; 3]>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Row {
    pub name: &'static str,
    pub before: String,
    pub after: String,
    pub change: String,
    /// `None` if the change is neutral or may be noise.
    pub worse: Option<bool>,
}

/// Name, unit, accessor, direction of regression and minimum sample size.
type Measured = (&'static str, &'static str, fn(&Half) -> Option<f64>, Option<Worse>, f64);

#[derive(Clone, Copy, PartialEq, Eq)]
enum Worse {
    More,
    Less,
}

const MEASURES: [Measured; 6] = [
    ("answers", "/s", |it| (it.span > 0.0).then(|| it.answered * 1e6 / it.span), None, 0.0),
    ("answered", "%", answered, Some(Worse::Less), 20.0),
    ("mean latency", "us", |it| it.times.map(|_| it.mean), Some(Worse::More), 20.0),
    ("p50", "us", |it| it.times.map(|times| times[0]), Some(Worse::More), 20.0),
    ("p99", "us", |it| it.times.map(|times| times[1]), Some(Worse::More), 100.0),
    ("p99.9", "us", |it| it.times.map(|times| times[2]), Some(Worse::More), 1_000.0),
];

fn answered(it: &Half) -> Option<f64> {
    let all = it.answered + it.failed;
    (all > 0.0).then(|| it.answered / all)
}

fn change(before: f64, after: f64) -> String {
    let ratio = after / before;
    match () {
        () if before <= 0.0 => "–".to_owned(),
        () if ratio >= 3.0 => format!("{} times", unit::digits(ratio)),
        () if (ratio - 1.0).abs() < 0.001 => "same".to_owned(),
        () if (ratio - 1.0).abs() < 0.005 => "under 1 %".to_owned(),
        () if ratio > 1.0 => format!("+{:.0} %", (ratio - 1.0) * 100.0),
        () => format!("−{:.0} %", (1.0 - ratio) * 100.0),
    }
}

/// A change counts as better or worse above 5%, or 0.1 percentage points for the success rate.
#[must_use]
pub fn rows(before: &Half, after: &Half) -> Vec<Row> {
    let row = |(name, sign, of, worse, least): &Measured| {
        let (one, two) = (of(before), of(after));
        let told =
            |amount: Option<f64>| amount.map_or("–".to_owned(), |it| unit::amount(it, sign));
        let both = one.zip(two);
        let few = (before.answered + before.failed).min(after.answered + after.failed) < *least;
        let judged = both.zip(*worse).filter(|_| !few).and_then(|((one, two), worse)| {
            let slight = if *sign == "%" { 0.001 } else { one * 0.05 };
            ((two - one).abs() > slight).then_some((two > one) == (worse == Worse::More))
        });
        Row {
            name,
            before: told(one),
            after: told(two),
            change: both.map_or("–".to_owned(), |(one, two)| change(one, two)),
            worse: judged,
        }
    };
    MEASURES.iter().map(row).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const CALM: Half = Half {
        span: 2e6,
        answered: 400.0,
        failed: 0.0,
        mean: 1_500.0,
        times: Some([1_000.0, 4_000.0, 5_000.0]),
    };

    #[test]
    fn what_got_worse_is_told_with_how_much() {
        let after = Half {
            answered: 300.0,
            failed: 100.0,
            times: Some([1_020.0, 3_000.0, 50_000.0]),
            ..CALM
        };
        let rows = rows(&CALM, &after);
        let told: Vec<(&str, Option<bool>)> =
            rows.iter().map(|row| (&*row.change, row.worse)).collect();
        assert_eq!(
            told,
            [
                ("−25 %", None),
                ("−25 %", Some(true)),
                ("same", None),
                ("+2 %", None),
                ("−25 %", Some(false)),
                // Too few samples for p99.9.
                ("10 times", None),
            ]
        );
        assert_eq!(
            (&*rows[0].before, &*rows[1].after, &*rows[4].before),
            ("200/s", "75 %", "4 ms")
        );
    }

    #[test]
    fn a_side_without_answers_has_no_times() {
        let rows = rows(&Half::default(), &CALM);
        assert!(
            rows.iter().all(|row| row.before == "–" && row.change == "–" && row.worse.is_none())
        );
    }
}
