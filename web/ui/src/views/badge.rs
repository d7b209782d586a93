//! A status symbol at a node's upper right, clear of its name.

use leptos::prelude::*;
use shardlab_layout::point::format_px;

#[component]
pub fn Badge(
    /// The radius of the node, in pixels.
    radius: Memo<f64>,
    /// An empty string hides the badge.
    #[prop(into)]
    symbol: Signal<&'static str>,
) -> impl IntoView {
    // One closure draws the whole badge. Effects under a `Show` would leak with every fault.
    move || {
        let (radius, symbol) = (radius.get(), symbol.get());
        if symbol.is_empty() {
            return None;
        }
        let badge_radius = (radius * 0.45).clamp(5.5, 7.5);
        let offset = (radius * 0.76).max(badge_radius + 4.0);
        let translation = format!("translate({0}px,-{0}px)", format_px(offset));
        let font_size = format!("{}px", format_px(badge_radius * 1.4));
        Some(view! {
            <g class="node-badge" style:transform=translation>
                <circle r=format_px(badge_radius)></circle>
                <text text-anchor="middle" dy="0.36em" style:font-size=font_size>{symbol}</text>
            </g>
        })
    }
}
