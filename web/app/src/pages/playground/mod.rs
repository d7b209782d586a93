//! The page on which a user starts a scenario from a preset or reopens a saved one.

pub mod your_work;

use super::site_header::SiteHeader;
use leptos::prelude::*;
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_ui::player::encode_link;
use shardlab_ui::url::UrlState;

use your_work::YourWork;

#[component]
pub fn Playground() -> impl IntoView {
    view! {
        <div class="gallery-page">
            <SiteHeader />
            <main class="playground">
                <h1>"Playground"</h1>
                <p>
                    "Pick a starting point. Then set its nodes, replicas, data and traffic, and \
                     break it while it runs."
                </p>
                <YourWork />
                <h2>"Start from a system"</h2>
                <ul class="presets">{SYSTEMS.iter().map(preset_card).collect_view()}</ul>
                <h2>"Start from a product"</h2>
                <p>
                    "Each is one of the systems above, configured to resemble the product. None \
                     runs the product's code or predicts its performance."
                </p>
                <ul class="presets">{PRODUCTS.iter().map(preset_card).collect_view()}</ul>
            </main>
        </div>
    }
}

fn preset_card(preset: &'static Preset) -> impl IntoView {
    view! {
        <li>
            <h3>
                <a href=builder_link(&preset.scenario()) data-preset=preset.id>{preset.name}</a>
            </h3>
            <p>{preset.models}</p>
            <p class="muted"><b>"Not modelled: "</b>{preset.omits}</p>
        </li>
    }
}

fn builder_link(text: &str) -> String {
    UrlState { encoded_scenario: encode_link(text), builder: true, ..UrlState::default() }
        .to_fragment()
}
