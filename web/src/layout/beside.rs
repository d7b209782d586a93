//! The figures of several clusters side by side: what one asks first as a table with a line for each
//! cluster and a mark at the best and the worst, the rest as a list.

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

/// What one asks first of clusters that are read, and of others, each with the head of its column: speed,
/// cost and truth stand together, so that they are seen without scrolling.
const READS: [(&str, &str); 7] = [
    ("throughput", "answers"),
    ("read-p50", "p50"),
    ("messages-per-read", "messages"),
    ("staleness-max", "stale"),
    ("wrong", "stale reads"),
    ("read-p99", "p99"),
    ("read-p999", "p99.9"),
];
const OTHERS: [(&str, &str); 6] = [
    ("throughput", "answers"),
    ("p50", "p50"),
    ("p99", "p99"),
    ("p999", "p99.9"),
    ("messages", "messages"),
    ("wrong", "stale reads"),
];

const COMMITTED: [(&str, &str); 6] = [
    ("throughput", "commits"),
    ("drift", "lost"),
    ("abort-rate", "refused"),
    ("p50", "p50"),
    ("p99", "p99"),
    ("wasted", "wasted"),
];

const TRANSFERRED: [(&str, &str); 7] = [
    ("throughput", "commits"),
    ("p50", "p50"),
    ("p99", "p99"),
    ("transfer-messages", "messages"),
    ("transfer-writes", "writes"),
    ("lock-time", "locked"),
    ("wrong-time", "total wrong"),
];

const PLACED: [(&str, &str); 7] = [
    ("balance", "max/mean load"),
    ("moved", "keys moved"),
    ("moved-bytes", "data moved"),
    ("spread", "variation"),
    ("fan-out", "nodes a query asks"),
    ("unavailable", "unavailable"),
    ("memory", "memory"),
];

const MOVED: [(&str, &str); 6] = [
    ("dark-time", "dark shard"),
    ("key-dark", "dark key"),
    ("p99", "p99"),
    ("throughput", "answers"),
    ("shard-bytes", "copied"),
    ("turned-away", "refused"),
];

/// What clusters are compared by.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum By {
    /// How they answer.
    #[default]
    Answers,
    /// How they answer reads.
    Reads,
    /// Where they place keys.
    Places,
    /// How many transactions they commit.
    Commits,
    /// How their shards move.
    Moves,
    /// What it costs them to move money across shards.
    Transfers,
}

/// The word of a figure and the place of its cluster, if it is of one of these.
#[must_use]
pub fn of<'a>(name: &'a str, names: &[String]) -> Option<(&'a str, usize)> {
    let (word, of) = name.strip_suffix(')')?.split_once('(')?;
    Some((word, names.iter().position(|name| name == of)?))
}

/// What one asks first, and the rest, where a figure that is zero everywhere comes last: first of all the words that
/// are wanted. A metric is its name, how it reads, its value and what it means.
#[must_use]
pub fn side_by_side<'m>(
    metrics: impl Iterator<Item = (&'m str, &'m str, i64, &'static str)>,
    names: &[String],
    by: By,
    wanted: &[String],
) -> (Vec<Figure>, Vec<Figure>) {
    let usual: &[(&str, &'static str)] = match by {
        By::Answers => &OTHERS,
        By::Reads => &READS,
        By::Places => &PLACED,
        By::Commits => &COMMITTED,
        By::Moves => &MOVED,
        By::Transfers => &TRANSFERRED,
    };
    let is_wanted = |word: &str| wanted.iter().any(|one| one == word);
    let head = |word: &str| usual.iter().find(|one| one.0 == word).map_or("", |one| one.1);
    let mut first: Vec<(&str, &'static str)> =
        wanted.iter().map(|word| (&**word, head(word))).collect();
    first.extend(usual.iter().filter(|one| !is_wanted(one.0)));
    let mut figures: Vec<(Figure, Vec<Option<i64>>)> = Vec::new();
    for (name, shown, value, means) in metrics {
        let Some((word, column)) = of(name, names) else { continue };
        let at = figures.iter().position(|(figure, _)| figure.word == word).unwrap_or_else(|| {
            let head = first.iter().find(|(first, _)| *first == word).map_or("", |(_, head)| head);
            let cells = vec![Cell { shown: "–".to_owned(), ..Cell::default() }; names.len()];
            figures.push((
                Figure { word: word.to_owned(), head, means, cells },
                vec![None; names.len()],
            ));
            figures.len() - 1
        });
        figures[at].0.cells[column].shown = shown.to_owned();
        figures[at].1[column] = Some(value);
    }
    let idle = |values: &[Option<i64>]| values.iter().flatten().all(|value| *value == 0);
    // Where nobody asks anything, that it was all answered at once is no news.
    let asked = |(figure, values): &(Figure, Vec<Option<i64>>)| {
        let place = first.iter().position(|(word, _)| *word == figure.word);
        place.filter(|_| by == By::Reads || !idle(values))
    };
    let (mut heads, mut rest) = (Vec::new(), Vec::new());
    // By place and not by a sort: there are few, and a sort is much code.
    for place in 0..first.len() + 2 {
        let kept = core::mem::take(&mut figures);
        for one in kept {
            let asked = asked(&one);
            if asked.unwrap_or(first.len() + usize::from(idle(&one.1))) != place {
                figures.push(one);
            } else if asked.is_some() {
                heads.push(one);
            } else {
                rest.push(one);
            }
        }
    }
    let balance = heads.iter().find(|it| it.0.word == "balance").map(|it| it.1.clone());
    for (figure, values) in &mut heads {
        compare(&mut figure.cells, values, figure.word == "throughput");
        if let Some(balance) = balance.as_ref().filter(|_| figure.word == "moved") {
            mark_among_balanced(&mut figure.cells, values, balance);
        }
        // Of other figures nobody knows whether more or less is better.
        if figure.head.is_empty() {
            figure.cells.iter_mut().for_each(|cell| cell.mark = None);
        }
    }
    let figures = |list: Vec<(Figure, _)>| list.into_iter().map(|(figure, _)| figure).collect();
    (figures(heads), figures(rest))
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

/// A node that happens to get too few keys moves fewer than it should: within this part of the least, none is better.
const NEARLY: i64 = 10;

/// The fullest node of a placement that is lopsided has more than so many times the mean, in millionths.
const LOPSIDED: i64 = 2_000_000;

/// Who leaves all keys on one node moves none, and is not the best for it.
fn mark_among_balanced(cells: &mut [Cell], values: &[Option<i64>], balance: &[Option<i64>]) {
    let counts = |(value, balance): (&Option<i64>, _)| value.filter(|_| balance <= &Some(LOPSIDED));
    let values: Vec<Option<i64>> = values.iter().zip(balance).map(counts).collect();
    let mut ranked: Vec<Cell> = cells.iter().map(|it| Cell { mark: None, ..it.clone() }).collect();
    compare(&mut ranked, &values, false);
    let least = values.iter().flatten().min().copied().unwrap_or(0);
    let is_near = |value: &i64| *value <= least + least / NEARLY;
    let differ = !values.iter().flatten().all(is_near);
    for ((cell, ranked), value) in cells.iter_mut().zip(ranked).zip(&values) {
        let mark = if value.as_ref().is_some_and(is_near) { Some(Mark::Best) } else { ranked.mark };
        cell.mark = value.and(mark).filter(|_| differ);
    }
}

/// Marks the best and the worst, unless all are alike.
fn compare(cells: &mut [Cell], values: &[Option<i64>], more_is_better: bool) {
    let known = || values.iter().flatten();
    let (Some(least), Some(most)) = (known().min(), known().max()) else { return };
    for (cell, value) in cells.iter_mut().zip(values) {
        cell.value = value.unwrap_or(0);
        cell.share = value.map_or(0, |value| (value.max(0) * 1_000 / (*most).max(1)) as u32);
    }
    if least == most {
        return;
    }
    let (best, worst) = if more_is_better { (most, least) } else { (least, most) };
    // Figures that read the same are marked the same.
    let shown = |wanted: &i64| {
        Some(cells[values.iter().position(|it| *it == Some(*wanted))?].shown.clone())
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

    #[test]
    fn who_moves_nothing_by_being_lopsided_is_not_the_best() {
        let metrics = [
            ("moved(a)", "0 %", 0, ""),
            ("moved(b)", "11 %", 110_000, ""),
            ("moved(c)", "89 %", 890_000, ""),
            ("balance(a)", "9", 9_000_000, ""),
            ("balance(b)", "1.1", 1_100_000, ""),
            ("balance(c)", "1", 1_000_000, ""),
        ];
        let names = ["a", "b", "c"].map(String::from);
        let (heads, _) = side_by_side(metrics.into_iter(), &names, By::Places, &[]);
        let moved = heads.iter().find(|it| it.word == "moved").expect("it is asked first");
        let marks: Vec<_> = moved.cells.iter().map(|it| it.mark).collect();
        assert_eq!(marks, [None, Some(Mark::Best), Some(Mark::Worst)]);
    }

    #[test]
    fn who_moves_a_little_less_is_no_better() {
        let marks = |values: [i64; 3]| {
            let names = ["a", "b", "c"].map(String::from);
            let words =
                names.each_ref().map(|name| [format!("moved({name})"), format!("balance({name})")]);
            let shown = values.map(|it| it.to_string());
            let metrics = (0..3).flat_map(|at| {
                [
                    (&*words[at][0], &*shown[at], values[at], ""),
                    (&*words[at][1], "1", 1_000_000, ""),
                ]
            });
            let (heads, _) = side_by_side(metrics, &names, By::Places, &[]);
            let moved = heads.iter().find(|it| it.word == "moved").expect("it is asked first");
            moved.cells.iter().map(|it| it.mark).collect::<Vec<_>>()
        };
        assert_eq!(marks([106, 111, 890]), [Some(Mark::Best), Some(Mark::Best), Some(Mark::Worst)]);
        assert_eq!(marks([106, 111, 112]), [None; 3]);
    }

    const NAMES: [&str; 3] = ["log", "lease", "local"];
    const METRICS: [(&str, &str, i64, &str); 12] = [
        ("failed(log)", "0", 0, ""),
        ("keys(log)", "4", 4, ""),
        ("read-p50(log)", "20 ms", 20, ""),
        ("read-p50(lease)", "8 ms", 8, ""),
        ("read-p50(local)", "8 ms", 8, ""),
        ("throughput(log)", "9 /s", 9, ""),
        ("throughput(lease)", "12 /s", 12, ""),
        ("throughput(local)", "11 /s", 11, ""),
        ("wrong(log)", "0", 0, ""),
        ("wrong(lease)", "0", 0, ""),
        ("wrong(local)", "0", 0, ""),
        ("read-after(orders)", "7", 7, ""),
    ];

    fn both(reads: bool) -> (Vec<Figure>, Vec<Figure>) {
        let by = if reads { By::Reads } else { By::Answers };
        side_by_side(METRICS.into_iter(), &NAMES.map(String::from), by, &[])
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
        let names = NAMES.map(String::from);
        let (heads, _) = side_by_side(METRICS.into_iter(), &names, By::Answers, &wanted);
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
