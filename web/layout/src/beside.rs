//! Compares metrics across clusters and ranks the best and worst values.

use super::yardstick::Yardstick;

/// One cluster's value of a metric.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    /// A dash if the value is absent.
    pub shown: String,
    pub mark: Option<Mark>,
    pub share: u32,
    /// In millionths of the base unit.
    pub value: i64,
    pub is_there: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    Best,
    Worst,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figure {
    pub word: String,
    /// Column header; empty if the comparison does not list this metric.
    pub head: &'static str,
    pub means: &'static str,
    /// One per cluster.
    pub cells: Vec<Cell>,
}

#[derive(Clone, Copy, Debug)]
pub struct Measured<'m> {
    pub word: &'m str,
    /// Cluster index.
    pub column: usize,
    pub shown: &'m str,
    /// In millionths of the base unit.
    pub value: i64,
    pub means: &'static str,
}

/// Returns the primary metrics (`expected`, then those in `spec`) and the rest, with all-zero
/// metrics last.
#[must_use]
pub fn side_by_side<'m>(
    metrics: impl Iterator<Item = Measured<'m>>,
    clusters: usize,
    by: &Yardstick,
    wanted: &[String],
) -> (Vec<Figure>, Vec<Figure>) {
    let is_wanted = |word: &str| wanted.iter().any(|one| one == word);
    let head = |word: &str| by.heads.iter().find(|one| one.0 == word).map_or("", |one| one.1);
    let mut first: Vec<&str> = wanted.iter().map(String::as_str).collect();
    first.extend(by.heads.iter().map(|one| one.0).filter(|word| !is_wanted(word)));
    let mut figures: Vec<Figure> = Vec::new();
    for Measured { word, column, shown, value, means } in metrics {
        let at = figures.iter().position(|figure| figure.word == word).unwrap_or_else(|| {
            let cells = vec![Cell { shown: "–".to_owned(), ..Cell::default() }; clusters];
            figures.push(Figure { word: word.to_owned(), head: head(word), means, cells });
            figures.len() - 1
        });
        let shown = shown.to_owned();
        figures[at].cells[column] = Cell { shown, value, is_there: true, ..Cell::default() };
    }
    let idle = |figure: &Figure| figure.cells.iter().all(|cell| cell.value == 0);
    // All-zero metrics, such as latency without a workload, are uninformative.
    let asked = |figure: &Figure| {
        let place = first.iter().position(|word| *word == figure.word);
        place.filter(|_| by.keeps_zeros || !idle(figure))
    };
    let (mut heads, mut rest) = (Vec::new(), Vec::new());
    // One pass per priority; there are few metrics.
    for place in 0..first.len() + 2 {
        let kept = core::mem::take(&mut figures);
        for one in kept {
            let asked = asked(&one);
            if asked.unwrap_or(first.len() + usize::from(idle(&one))) != place {
                figures.push(one);
            } else if asked.is_some() {
                heads.push(one);
            } else {
                rest.push(one);
            }
        }
    }
    for figure in &mut heads {
        compare(&mut figure.cells, figure.word == "throughput");
    }
    super::places::mark(&mut heads);
    // For unlisted metrics it is unknown whether higher or lower is better.
    for figure in heads.iter_mut().filter(|figure| figure.head.is_empty()) {
        figure.cells.iter_mut().for_each(|cell| cell.mark = None);
    }
    (heads, rest)
}

/// Empty if there is no such metric.
#[must_use]
pub fn cells<'f>(figures: &'f [Figure], word: &str) -> &'f [Cell] {
    figures.iter().find(|figure| figure.word == word).map_or(&[], |figure| &figure.cells)
}

impl Cell {
    /// The value in its base unit.
    #[must_use]
    pub fn number(&self) -> f64 {
        self.value as f64 / 1e6
    }
}

impl Figure {
    /// A standalone name. Unlike a column header, it says when the metric covers only reads.
    #[must_use]
    pub fn title(&self) -> String {
        match self.head.is_empty()
            || self.word.starts_with("read-p")
            || self.word.ends_with("-per-read")
        {
            true => self.word.replace('-', " ").replace("p999", "p99.9"),
            false => self.head.to_owned(),
        }
    }
}

/// Sets relative sizes, and ranks the extremes unless all values are equal.
pub(super) fn compare(cells: &mut [Cell], more_is_better: bool) {
    let known = || cells.iter().filter(|cell| cell.is_there).map(|cell| cell.value);
    let (Some(least), Some(most)) = (known().min(), known().max()) else { return };
    for cell in cells.iter_mut() {
        cell.share = (cell.value.max(0) * 1_000 / most.max(1)) as u32;
    }
    if least == most {
        return;
    }
    let (best, worst) = if more_is_better { (most, least) } else { (least, most) };
    // Values that display identically share a rank.
    let shown = |wanted: i64| {
        Some(cells.iter().find(|it| it.is_there && it.value == wanted)?.shown.clone())
    };
    let (best, worst) = (shown(best), shown(worst));
    for cell in cells.iter_mut().filter(|_| best != worst) {
        cell.mark = match Some(&cell.shown) {
            shown if shown == best.as_ref() => Some(Mark::Best),
            shown if shown == worst.as_ref() => Some(Mark::Worst),
            _ => None,
        };
    }
}

/// Clears ranks that may be noise. A rank stays only if the cluster's range over other seeds lies
/// strictly on the same side of the range of every differently ranked cluster.
pub fn keep_sure(cells: &mut [Cell], spans: &[Option<(f64, f64)>]) {
    let before: Vec<_> = cells.iter().map(|cell| (cell.mark, cell.value)).collect();
    for (cell, own) in cells.iter_mut().zip(spans) {
        let is_sure = own.is_some_and(|own| {
            let others = before.iter().zip(spans).filter(|((mark, _), _)| *mark != cell.mark);
            others.filter_map(|((_, value), span)| Some((*value, (*span)?))).all(
                |(value, other)| {
                    if cell.value < value { own.1 < other.0 } else { other.1 < own.0 }
                },
            )
        });
        cell.mark = cell.mark.filter(|_| is_sure);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::yardstick::{ANSWERS, READS};

    #[test]
    fn a_mark_stays_where_other_seeds_bear_it_out() {
        let marks = |word: usize, spans: [Option<(f64, f64)>; 3]| {
            let mut cells = both(true).0.swap_remove(word).cells;
            keep_sure(&mut cells, &spans);
            cells.iter().map(|cell| cell.mark).collect::<Vec<_>>()
        };
        let (best, worst) = (Some(Mark::Best), Some(Mark::Worst));
        assert_eq!(marks(0, [None; 3]), [None; 3]);
        assert_eq!(
            marks(0, [(8.0, 9.0), (11.0, 13.0), (10.0, 12.0)].map(Some)),
            [worst, None, None]
        );
        assert_eq!(
            marks(0, [(8.0, 9.0), (12.0, 13.0), (10.0, 11.0)].map(Some)),
            [worst, best, None]
        );
        // The other seeds contradict the ranking.
        assert_eq!(marks(0, [(14.0, 15.0), (8.0, 9.0), (10.0, 11.0)].map(Some)), [None; 3]);
        // Two clusters tie.
        assert_eq!(marks(1, [(19.0, 21.0), (7.0, 9.0), (7.0, 8.0)].map(Some)), [worst, best, best]);
    }

    const METRICS: [(&str, usize, &str, i64); 11] = [
        ("failed", 0, "0", 0),
        ("keys", 0, "4", 4),
        ("read-p50", 0, "20 ms", 20),
        ("read-p50", 1, "8 ms", 8),
        ("read-p50", 2, "8 ms", 8),
        ("throughput", 0, "9 /s", 9),
        ("throughput", 1, "12 /s", 12),
        ("throughput", 2, "11 /s", 11),
        ("wrong", 0, "0", 0),
        ("wrong", 1, "0", 0),
        ("wrong", 2, "0", 0),
    ];

    fn measured() -> impl Iterator<Item = Measured<'static>> {
        let one = |(word, column, shown, value)| Measured { word, column, shown, value, means: "" };
        METRICS.into_iter().map(one)
    }

    fn both(reads: bool) -> (Vec<Figure>, Vec<Figure>) {
        side_by_side(measured(), 3, if reads { &READS } else { &ANSWERS }, &[])
    }

    #[test]
    fn what_one_asks_first_comes_first() {
        let (heads, rest) = both(true);
        let words = |figures: &[Figure]| -> Vec<String> {
            figures.iter().map(|figure| figure.word.clone()).collect()
        };
        assert_eq!(words(&heads), ["throughput", "read-p50", "wrong"]);
        assert_eq!(words(&rest), ["keys", "failed"]);
        assert_eq!(rest[0].cells[1].shown, "–");
        assert_eq!(words(&both(false).0), ["throughput"]);
        let wanted = ["keys".to_owned(), "wrong".to_owned()];
        let (heads, _) = side_by_side(measured(), 3, &ANSWERS, &wanted);
        assert_eq!(words(&heads), ["keys", "throughput"]);
    }

    #[test]
    fn the_best_and_the_worst_are_marked_unless_all_are_alike() {
        use Mark::{Best, Worst};
        let (heads, _) = both(true);
        let marks = |at: usize| -> Vec<Option<Mark>> {
            heads[at].cells.iter().map(|cell| cell.mark).collect()
        };
        assert_eq!(marks(0), [Some(Worst), Some(Best), None]);
        assert_eq!(marks(1), [Some(Worst), Some(Best), Some(Best)]);
        assert_eq!(marks(2), [None, None, None]);
        let shares: Vec<u32> = heads[1].cells.iter().map(|cell| cell.share).collect();
        assert_eq!(shares, [1_000, 400, 400]);
    }
}
