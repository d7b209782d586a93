//! The figures of several clusters side by side: what one asks first as a table with a line for each
//! cluster and a mark at the best and the worst, the rest as a list.

use super::yardstick::Yardstick;

/// A figure of one cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cell {
    /// How it reads; a dash if it is not there.
    pub shown: String,
    /// How it compares with its neighbours; nothing if it is neither best nor worst.
    pub mark: Option<Mark>,
    /// How much of the largest among its neighbours it is, in thousandths.
    pub share: u32,
    /// The number itself, in millionths.
    pub value: i64,
    /// Whether the cluster has such a figure.
    pub is_there: bool,
}

/// How a figure compares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mark {
    /// No cluster has a better one.
    Best,
    /// No cluster has a worse one.
    Worst,
}

/// A figure of several clusters: its word, what it means, and what each cluster has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Figure {
    /// Its word.
    pub word: String,
    /// A shorter one for the head of a column.
    pub head: &'static str,
    /// What it means.
    pub means: &'static str,
    /// What each cluster has.
    pub cells: Vec<Cell>,
}

/// A figure of one cluster as it was measured.
#[derive(Clone, Copy, Debug)]
pub struct Measured<'m> {
    /// Its word.
    pub word: &'m str,
    /// The place of its cluster.
    pub column: usize,
    /// How it reads.
    pub shown: &'m str,
    /// The number itself, in millionths.
    pub value: i64,
    /// What it means.
    pub means: &'static str,
}

/// What one asks first of so many clusters, and the rest, where a figure that is zero everywhere comes last: first of all the
/// words that are wanted.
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
    // Where nobody asks anything, that it was all answered at once is no news.
    let asked = |figure: &Figure| {
        let place = first.iter().position(|word| *word == figure.word);
        place.filter(|_| by.keeps_zeros || !idle(figure))
    };
    let (mut heads, mut rest) = (Vec::new(), Vec::new());
    // By place and not by a sort: there are few, and a sort is much code.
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
    // Of other figures nobody knows whether more or less is better.
    for figure in heads.iter_mut().filter(|figure| figure.head.is_empty()) {
        figure.cells.iter_mut().for_each(|cell| cell.mark = None);
    }
    (heads, rest)
}

/// What each cluster has of the figure with that word; nothing if there is none.
#[must_use]
pub fn cells<'f>(figures: &'f [Figure], word: &str) -> &'f [Cell] {
    figures.iter().find(|figure| figure.word == word).map_or(&[], |figure| &figure.cells)
}

impl Cell {
    /// The number in its base unit.
    #[must_use]
    pub fn number(&self) -> f64 {
        self.value as f64 / 1e6
    }
}

impl Figure {
    /// What it is called where it stands alone. The head of a column may leave out that it is about reads.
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

/// Marks the best and the worst, unless all are alike.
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
    // Figures that read the same are marked the same.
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

/// Takes away the marks that may be luck. A mark stays where the least and the most of its cluster over other seeds lie
/// wholly on its side of those of every cluster without that mark.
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
        // Every other seed says the opposite.
        assert_eq!(marks(0, [(14.0, 15.0), (8.0, 9.0), (10.0, 11.0)].map(Some)), [None; 3]);
        // Two share a mark.
        assert_eq!(marks(1, [(19.0, 21.0), (7.0, 9.0), (7.0, 8.0)].map(Some)), [worst, best, best]);
    }

    /// Of three clusters.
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
