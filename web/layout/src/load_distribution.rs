//! Plots sorted node loads to show how balanced a placement (an assignment of keys to nodes) is.
//!
//! Each placement's key counts are divided by their mean and sorted in descending order, so a
//! perfect balance is a horizontal line at 1. For example, nodes with 10, 60 and 20 keys give a
//! line through 2, 0.67 and 0.33.

use super::chart::{AxisSpec, Plot, PlotPoint, PlotSeries};

/// The number of keys that one placement assigns to each node.
pub struct PlacementLoad {
    pub name: String,
    /// Key count per node.
    pub key_counts: Vec<u32>,
    /// Maximum keys per node, if the placement uses consistent hashing with bounded loads.
    pub node_capacity: Option<u32>,
}

/// Added to a palette index to get the same color, dashed.
const DASHED_COLOR_OFFSET: usize = 8;

/// The size of the chart's palette. Further placements would repeat a color.
const MAX_PLACEMENTS: usize = 8;

/// One descending line per placement, and a horizontal one at its `node_capacity`, if any. `None`
/// with fewer than three nodes, no keys or too many placements.
#[must_use]
pub fn plot(placements: &[PlacementLoad]) -> Option<Plot> {
    let max_nodes = placements.iter().map(|placement| placement.key_counts.len()).max()?;
    if max_nodes < 3
        || placements.len() > MAX_PLACEMENTS
        || placements.iter().all(|placement| total_keys(placement) == 0.0)
    {
        return None;
    }
    let mut lines = Vec::new();
    for (palette_index, placement) in placements.iter().enumerate() {
        let mean = total_keys(placement) / placement.key_counts.len().max(1) as f64;
        let relative = |keys: u32| f64::from(keys) / mean.max(f64::MIN_POSITIVE);
        let mut keys = placement.key_counts.clone();
        keys.sort_by(|left, right| right.cmp(left));
        let points =
            (1..).zip(&keys).map(|(rank, keys)| PlotPoint::new(f64::from(rank), relative(*keys)));
        lines.push(PlotSeries {
            name: placement.name.clone(),
            palette_index,
            points: points.collect(),
        });
        // Without keys, the capacity would be an infinite multiple of the mean.
        if let Some(bound) = placement.node_capacity
            && mean > 0.0
        {
            let points = [1.0, keys.len() as f64].map(|rank| PlotPoint::new(rank, relative(bound)));
            let name = format!("{} max", placement.name);
            lines.push(PlotSeries {
                name,
                palette_index: palette_index + DASHED_COLOR_OFFSET,
                points: points.into(),
            });
        }
    }
    Some(Plot {
        title: "Node load relative to the mean, sorted".to_owned(),
        x_axis: AxisSpec { title: "nodes", unit: "", log: false },
        y_axis: AxisSpec { title: "load / mean", unit: "", log: false },
        lines,
        shaded_ranges: Vec::new(),
        bands: Vec::new(),
    })
}

fn total_keys(placement: &PlacementLoad) -> f64 {
    placement.key_counts.iter().map(|keys| f64::from(*keys)).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn placement(name: &str, keys: &[u32], node_capacity: Option<u32>) -> PlacementLoad {
        PlacementLoad { name: name.to_owned(), key_counts: keys.into(), node_capacity }
    }

    #[test]
    fn sorts_descending_and_plots_bound() {
        let ring = placement("ring", &[10, 60, 20], None);
        let bounded = placement("bounded", &[33, 24, 33], Some(33));
        let plot = plot(&[ring, bounded]).expect("three loaded nodes should produce a plot");
        let loads = |line: &PlotSeries| -> Vec<f64> {
            line.points.iter().map(|point| point.y.unwrap_or(0.0)).collect()
        };
        let [ring, bounded, bound] = &plot.lines[..] else { panic!("expected three lines") };
        assert_eq!(loads(ring), [2.0, 20.0 / 30.0, 10.0 / 30.0]);
        assert_eq!((bounded.name.as_str(), bound.name.as_str()), ("bounded", "bounded max"));
        assert!(
            (loads(bound)[0] - loads(bounded)[0]).abs() < 1e-9,
            "the most loaded node should be at the bound"
        );
    }

    #[test]
    fn no_bound_for_an_empty_placement() {
        let placements =
            [placement("ring", &[1, 2, 3], None), placement("empty", &[0, 0, 0], Some(5))];
        assert_eq!(plot(&placements).map(|plot| plot.lines.len()), Some(2));
    }

    #[test]
    fn no_plot_for_trivial_input() {
        assert_eq!(plot(&[]), None);
        assert_eq!(plot(&[placement("two", &[1, 2], None)]), None);
        assert_eq!(plot(&[placement("empty", &[0, 0, 0, 0], None)]), None);
    }
}
