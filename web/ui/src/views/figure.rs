//! Renders a [`Figure`], the list of shapes with which a lab describes a static diagram, as SVG.

use leptos::html;
use leptos::prelude::*;
use shardlab_layout::figure::{Figure, Shape, StyledShape};
use shardlab_layout::point::format_px;

use crate::widgets::measure::use_element_size;

/// A narrower figure is scaled down instead of laid out again.
const MIN_LAYOUT_WIDTH: f64 = 320.0;

/// A figure that `draw` lays out for the available width, so that text keeps its size.
pub fn responsive(
    data_role: &'static str,
    draw: impl Fn(f64) -> Option<Figure> + Send + Sync + 'static,
) -> AnyView {
    let container = NodeRef::<html::Div>::new();
    let size = use_element_size(container);
    let width = Memo::new(move |_| size.get().width.max(MIN_LAYOUT_WIDTH));
    let drawing = move || {
        let width = width.get();
        let figure = draw(width)?;
        let (view_box, label) =
            (format!("0 0 {width} {}", figure.height), figure.description.clone());
        Some(view! {
            <svg viewBox=view_box role="img" aria-label=label data-role=data_role>
                {shapes(figure)}
            </svg>
        })
    };
    view! { <div class="figure-frame" node_ref=container>{drawing}</div> }.into_any()
}

/// The figure as a group within an existing drawing.
pub fn shapes(figure: Figure) -> AnyView {
    let shapes = figure.shapes.into_iter().map(|StyledShape { class, shape }| match shape {
        Shape::Rect { bounds, corner_radius } => {
            let [x, y, rx] = [bounds.x, bounds.y, corner_radius].map(format_px);
            let [width, height] = [bounds.width.max(0.0), bounds.height.max(0.0)].map(format_px);
            view! { <rect class=class x=x y=y rx=rx width=width height=height></rect> }.into_any()
        }
        Shape::Path(path) => view! { <path class=class d=path></path> }.into_any(),
        Shape::Text { x, y, text } => {
            // SVG positions text by its baseline, which lies about 4 px below its middle.
            let [x, baseline] = [x, y + 4.0].map(format_px);
            view! { <text class=class x=x y=baseline>{text}</text> }.into_any()
        }
    });
    view! { <g class="mechanism">{shapes.collect_view()}</g> }.into_any()
}
