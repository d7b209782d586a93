//! Compares placement strategies by load balance and data movement.

use super::answer::row;
use super::beside::{Cell, Figure, Mark, cells, compare};
use super::chart::{Line, Measure, Plot};
use super::yardstick::{ANSWERS, Curve, Yardstick};

pub const PLACES: Yardstick = Yardstick {
    heads: &[
        ("balance", "max/mean load"),
        ("moved", "keys moved"),
        ("moved-bytes", "data moved"),
        ("spread", "variation"),
        ("fan-out", "nodes a query asks"),
        ("unavailable", "unavailable"),
        ("memory", "memory"),
    ],
    curves: [
        Curve("balance", "max/mean load", "", 1.0),
        SPREAD,
        Curve("moved", "keys moved", "%", 1.0),
    ],
    answer: |asked| (!asked.is_told || asked.is_laid).then(|| of_places(asked.heads, asked.names)),
    ..ANSWERS
};

pub const SPREAD: Curve = Curve("spread", "coefficient of variation", "", 1.0);
/// In theory, load variation falls with the square root of this parameter.
pub const EVENS: &str = "vnodes";

/// The standard term for a metric whose keyword differs from it.
#[must_use]
pub fn term(word: &str) -> Option<&'static str> {
    PLACES.curves[..2].iter().find(|curve| curve.0 == word).map(|curve| curve.1)
}

/// Movement within a tenth of the minimum ties for best, because a node may get too few keys by
/// chance.
const NEARLY: i64 = 10;

/// Max/mean load, in millionths.
const LOPSIDED: i64 = 2_000_000;

/// Excludes badly imbalanced placements: leaving all keys on one node moves none.
pub(super) fn mark(heads: &mut [Figure]) {
    let balance = cells(heads, "balance").to_vec();
    let moved = heads.iter_mut().find(|figure| figure.word == "moved" && !balance.is_empty());
    let Some(Figure { cells, .. }) = moved else { return };
    let counted = |(cell, balance): (&Cell, &Cell)| {
        let is_there = cell.is_there && balance.value <= LOPSIDED;
        Cell { mark: None, is_there, ..cell.clone() }
    };
    let mut ranked: Vec<Cell> = cells.iter().zip(&balance).map(counted).collect();
    compare(&mut ranked, false);
    let values = || ranked.iter().filter(|it| it.is_there).map(|it| it.value);
    let least = values().min().unwrap_or(0);
    let is_near = |value: i64| value <= least + least / NEARLY;
    let differ = !values().all(is_near);
    for (cell, ranked) in cells.iter_mut().zip(&ranked) {
        let mark = if is_near(ranked.value) { Some(Mark::Best) } else { ranked.mark };
        cell.mark = mark.filter(|_| differ && ranked.is_there);
    }
}

fn of_places(heads: &[Figure], names: &[String]) -> String {
    let best = heads.iter().filter_map(|figure| {
        let marked =
            figure.cells.iter().zip(names).filter(|(cell, _)| cell.mark == Some(Mark::Best));
        let (cells, best): (Vec<_>, Vec<&str>) =
            marked.map(|(cell, name)| (cell, name.as_str())).unzip();
        let shown = &cells.first()?.shown;
        let what = match figure.word.as_str() {
            "balance" => "The most even load",
            "moved" => "The fewest keys moved",
            _ => return None,
        };
        (best.len() <= 3).then(|| format!("{what}: {} with {shown}.", row(&best)))
    });
    best.take(2).collect::<Vec<_>>().join(" ")
}

/// Scatter plot of keys moved against balance; `None` unless both were measured.
#[must_use]
pub fn moved(heads: &[Figure], names: &[String]) -> Option<Plot> {
    let find = |word: &str| heads.iter().find(|figure| figure.word == word);
    let (moved, balance) = (find("moved")?, find("balance")?);
    let cells = names.iter().zip(&moved.cells).zip(&balance.cells).enumerate();
    let line = |(color, ((name, moved), balance)): (usize, ((&String, _), _))| {
        let point = (Cell::number(moved), Some(Cell::number(balance)));
        Line { name: name.clone(), color, points: vec![point] }
    };
    Some(Plot {
        title: "Moved against balance: best at the lower left".to_owned(),
        across: Measure { title: "keys moved", unit: "%", log: false },
        up: Measure { title: "max/mean load", unit: "", log: false },
        lines: cells.map(line).collect(),
        shades: Vec::new(),
        bands: Vec::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::beside::{Measured, side_by_side};

    fn marks(moved: [i64; 3], balance: [i64; 3]) -> Vec<Option<Mark>> {
        let shown = moved.map(|it| it.to_string());
        let metrics =
            (0..3).flat_map(|column| {
                let shown = &shown[column];
                [("moved", moved[column]), ("balance", balance[column])]
                    .map(|(word, value)| Measured { word, column, shown, value, means: "" })
            });
        let (heads, _) = side_by_side(metrics, 3, &PLACES, &[]);
        cells(&heads, "moved").iter().map(|it| it.mark).collect()
    }

    #[test]
    fn who_moves_nothing_by_being_lopsided_is_not_the_best() {
        let found = marks([0, 110_000, 890_000], [9_000_000, 1_100_000, 1_000_000]);
        assert_eq!(found, [None, Some(Mark::Best), Some(Mark::Worst)]);
    }

    #[test]
    fn who_moves_a_little_less_is_no_better() {
        let marks = |moved| marks(moved, [1_000_000; 3]);
        assert_eq!(marks([106, 111, 890]), [Some(Mark::Best), Some(Mark::Best), Some(Mark::Worst)]);
        assert_eq!(marks([106, 111, 112]), [None; 3]);
    }

    #[test]
    fn places_name_the_best_twice() {
        let cell = |shown: &str, mark| Cell { shown: shown.into(), mark, ..Cell::default() };
        let figure = |word: &str, cells| Figure { word: word.into(), head: "", means: "", cells };
        let heads = [
            figure("balance", vec![cell("1.2", None), cell("1.01", Some(Mark::Best))]),
            figure("moved", vec![cell("9 %", Some(Mark::Best)), cell("80 %", Some(Mark::Worst))]),
        ];
        let names = ["ring", "maglev"].map(String::from);
        let wanted = "The most even load: maglev with 1.01. The fewest keys moved: ring with 9 %.";
        assert_eq!(of_places(&heads, &names), wanted);
    }
}
