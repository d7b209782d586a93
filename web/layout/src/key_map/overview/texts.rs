//! The texts of an overview: its heading, its summary, and the formula of modulo hashing.

use super::areas::EXPLAINED_HEADING_HEIGHT;
use super::{Areas, Focus, Overview, Summary};
use crate::key_map::Scheme;
use crate::picture::shape::{Shape, first_fitting, shortened};
use crate::point::Rect;

pub(super) const LINE_HEIGHT: f64 = 18.0;

pub(super) fn lay_out(overview: &Overview, focus: Focus<'_>, areas: &Areas) -> Vec<Shape> {
    if areas.heading.width <= 0.0 {
        return Vec::new();
    }
    let mut shapes = heading(overview, areas);
    let map = &overview.map;
    if map.scheme == Scheme::Modulo && areas.diagram.width > 0.0 {
        let modulus = map.nodes.iter().filter(|node| node.is_member).count();
        let center = areas.diagram.center();
        shapes.push(Shape::text("centered", center.x, center.y - 14.0, "hash(key) "));
        shapes.push(Shape::text(
            "centered key-figure compact",
            center.x,
            center.y + 12.0,
            format!("mod {modulus}"),
        ));
    }
    let mut summary = overview.summary.clone();
    if let Some(key) = focus.key {
        let owners = Vec::from_iter(key.owners.iter().map(|owner| map.node_name(*owner)));
        summary
            .lines
            .insert(summary.lines.len().min(1), format!("{} → {}", key.name, owners.join(", ")));
    }
    // A zoomed ring runs through the place of its summary.
    let is_covered =
        !focus.zoom.is_whole() && areas.summary.center().distance(areas.diagram.center()) < 1.0;
    if areas.is_compact {
        shapes.extend(compact_summary(summary, areas.summary));
    } else if !is_covered {
        shapes.extend(full_summary(summary, areas.summary));
    }
    shapes
}

fn heading(overview: &Overview, areas: &Areas) -> Vec<Shape> {
    let Rect { x, y, width, height } = areas.heading;
    let fitting = |wordings: &[String], width: f64| {
        let last_resort = shortened(wordings.last().map_or("", String::as_str), width);
        first_fitting(
            &Vec::from_iter(wordings.iter().chain([&last_resort]).map(String::as_str)),
            width,
        )
    };
    if height < EXPLAINED_HEADING_HEIGHT {
        return vec![Shape::text(
            "heading medium",
            x,
            y + 10.0,
            fitting(&overview.headlines, width / 1.42),
        )];
    }
    vec![
        Shape::text("heading large", x, y + 16.0, fitting(&overview.headlines, width / 1.7)),
        Shape::text("", x, y + 37.0, fitting(&overview.explanations, width)),
    ]
}

/// The large figure, and as many of its lines as fit.
fn full_summary(Summary { figure, mut lines }: Summary, area: Rect) -> Vec<Shape> {
    let is_large = area.height >= 120.0;
    let figure_height = if is_large { 42.0 } else { 26.0 };
    lines.truncate((((area.height - figure_height) / LINE_HEIGHT) as usize).max(1));
    let x = area.center().x;
    let divide = area.center().y + (figure_height - lines.len() as f64 * LINE_HEIGHT) / 2.0;
    let size = if is_large { "" } else { "compact" };
    let class = format!("centered key-figure {size} {}", figure.tone.class());
    let mut shapes = vec![Shape::text(class, x, divide - figure_height * 0.4, figure.text)];
    for (index, line) in lines.into_iter().enumerate() {
        let class = if index == 0 { "centered strong" } else { "centered faint" };
        let y = divide + 6.0 + index as f64 * LINE_HEIGHT;
        shapes.push(Shape::text(class, x, y, shortened(&line, area.width + 24.0)));
    }
    shapes
}

/// The figure shares a line with the words that say what it is.
fn compact_summary(Summary { figure, lines }: Summary, area: Rect) -> Vec<Shape> {
    let mut lines = lines.into_iter();
    let first = format!("{} {}", figure.text, lines.next().unwrap_or_default());
    let first = (format!("strong {}", figure.tone.class()), shortened(&first, area.width / 1.15));
    let others = lines.map(|line| ("faint".to_owned(), shortened(&line, area.width)));
    let rows =
        (0..(area.height / LINE_HEIGHT).round() as usize).zip([first].into_iter().chain(others));
    rows.map(|(row, (class, text))| {
        Shape::text(class, area.x, area.y + (row as f64 + 0.5) * LINE_HEIGHT, text)
    })
    .collect()
}
