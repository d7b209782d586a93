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
    let badge_radius = move || (radius.get() * 0.45).clamp(5.5, 7.5);
    let offset = move || (radius.get() * 0.76).max(badge_radius() + 4.0);
    let translation = move || format!("translate({0}px,-{0}px)", format_px(offset()));
    let font_size = move || format!("{}px", format_px(badge_radius() * 1.4));
    view! {
        <Show when=move || !symbol.get().is_empty()>
            <g class="node-badge" style:transform=translation>
                <circle r=move || format_px(badge_radius())></circle>
                <text text-anchor="middle" dy="0.36em" style:font-size=font_size>
                    {move || symbol.get()}
                </text>
            </g>
        </Show>
    }
}
