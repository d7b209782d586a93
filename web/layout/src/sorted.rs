//! Plots sorted node loads to show how balanced a placement is.

use super::chart::{Line, Measure, Plot};

pub struct Placement {
    pub name: String,
    /// Key count per node.
    pub keys: Vec<u32>,
    /// Per-node capacity under bounded loads.
    pub bound: Option<u32>,
}

/// Added to a palette index to get the same color, dashed.
const DASHED: usize = 8;

const LINES_MAX: usize = 8;

/// One descending line per placement and one line per bound. `None` with fewer than three nodes, no
/// keys or too many placements.
#[must_use]
pub fn plot(placements: &[Placement]) -> Option<Plot> {
    let most = placements.iter().map(|it| it.keys.len()).max()?;
    if most < 3 || placements.len() > LINES_MAX || placements.iter().all(|it| sum(it) == 0.0) {
        return None;
    }
    let mut lines = Vec::new();
    for (color, placement) in placements.iter().enumerate() {
        let mean = sum(placement) / placement.keys.len().max(1) as f64;
        let over = |keys: u32| f64::from(keys) / mean.max(f64::MIN_POSITIVE);
        let mut keys = placement.keys.clone();
        keys.sort_by(|a, b| b.cmp(a));
        let points = (1..).zip(&keys).map(|(at, keys)| (f64::from(at), Some(over(*keys))));
        lines.push(Line { name: placement.name.clone(), color, points: points.collect() });
        if let Some(bound) = placement.bound {
            let points = [1.0, keys.len() as f64].map(|at| (at, Some(over(bound))));
            let name = format!("{} max", placement.name);
            lines.push(Line { name, color: color + DASHED, points: points.into() });
        }
    }
    Some(Plot {
        title: "Load of each node over the mean, sorted".to_owned(),
        across: Measure { title: "nodes", unit: "", log: false },
        up: Measure { title: "of the mean", unit: "", log: false },
        lines,
        shades: Vec::new(),
        bands: Vec::new(),
    })
}

fn sum(placement: &Placement) -> f64 {
    placement.keys.iter().map(|keys| f64::from(*keys)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placement(name: &str, keys: &[u32], bound: Option<u32>) -> Placement {
        Placement { name: name.to_owned(), keys: keys.into(), bound }
    }

    #[test]
    fn the_fullest_comes_first_and_a_bound_is_a_line() {
        let ring = placement("ring", &[10, 60, 20], None);
        let bounded = placement("bounded", &[33, 24, 33], Some(33));
        let plot = plot(&[ring, bounded]).expect("there is something to see");
        let values = |line: &Line| line.points.iter().map(|it| it.1.unwrap_or(0.0)).collect();
        let lines: Vec<(&str, Vec<f64>)> =
            plot.lines.iter().map(|line| (line.name.as_str(), values(line))).collect();
        assert_eq!(lines[0].1, [2.0, 20.0 / 30.0, 10.0 / 30.0]);
        assert_eq!((lines[1].0, lines[2].0), ("bounded", "bounded max"));
        assert!((lines[2].1[0] - lines[1].1[0]).abs() < 1e-9, "the fullest is at the bound");
    }

    #[test]
    fn where_there_is_no_order_there_is_no_picture() {
        assert_eq!(plot(&[]), None);
        assert_eq!(plot(&[placement("two", &[1, 2], None)]), None);
        assert_eq!(plot(&[placement("empty", &[0, 0, 0, 0], None)]), None);
    }
}
