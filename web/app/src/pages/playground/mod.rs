//! The page on which a user starts a scenario from a preset or reopens a saved one.

pub mod your_work;

use super::preview::{Patterns, Picture};
use super::site_header::SiteHeader;
use leptos::prelude::*;
use shardlab_builder::presets::{PRODUCTS, Preset, SYSTEMS};
use shardlab_ui::player::encode_link;
use shardlab_ui::url::{self, LEARN_ROUTE, UrlState};
use shardlab_ui::widgets::info::InfoButton;

use your_work::YourWork;

#[component]
pub fn Playground() -> impl IntoView {
    view! {
        <div class="gallery-page">
            <SiteHeader />
            <main class="playground">
                <h1>"Playground"</h1>
                <p>
                    "Pick a question, break the system while it runs, and read what happened."
                </p>
                <nav class="preset-shortcuts" aria-label="Shortcuts">
                    <span>"Or open a product:"</span>
                    {PRODUCTS.iter().map(preset_link).collect_view()}
                    {your_work::shortcut()}
                </nav>
                <Patterns />
                <h2>"Start from a question"</h2>
                <ul class="presets">{SYSTEMS.iter().map(preset_card).collect_view()}</ul>
                {own_code_links()}
                <h2>"Start from a product"</h2>
                <p>
                    "Each is one of the systems above, configured to resemble the product. None \
                     runs the product's code or predicts its performance."
                </p>
                <ul class="presets">{PRODUCTS.iter().map(preset_card).collect_view()}</ul>
                <YourWork />
            </main>
        </div>
    }
}

/// Tables and programs have no presets, because they are edited as code and not through the playground's
/// form.
fn own_code_links() -> impl IntoView {
    view! {
        <h2>"Start from your own tables"</h2>
        <p>
            <a class="link" data-role="design-example" href=url::gallery_href("sql-own")>
                "Which shard key should I choose?"
            </a>
            " See where each statement of a small shop goes, try the cures, and then paste your own tables."
        </p>
        <h2>"Start from your own code"</h2>
        <p>
            "You can also write the nodes yourself, in JavaScript. Edit "
            <a class="link" data-role="program-example" href=url::gallery_href("program-gossip")>
                "a small gossip protocol"
            </a>
            " in its Program panel, or work through "
            <a class="link" href=url::href(&format!("{LEARN_ROUTE}/build"))>"the exercises"</a>"."
        </p>
    }
}

fn preset_link(preset: &'static Preset) -> impl IntoView {
    view! { <a class="link" href=builder_link(&preset.scenario())>{preset.name}</a> }
}

fn preset_card(preset: &'static Preset) -> impl IntoView {
    view! {
        <li class="preset">
            <Picture name=preset.preview_name() />
            <h3>
                <a href=builder_link(&preset.scenario()) data-preset=preset.id>
                    {preset.question.unwrap_or(preset.name)}
                </a>
            </h3>
            <InfoButton label=format!("What {} leaves out", preset.name)>
                <p><b>"Not modelled: "</b>{preset.omits}</p>
            </InfoButton>
            <p>{preset.question.map(|_| view! { <b>{preset.name}". "</b> })}{preset.models}</p>
        </li>
    }
}

pub(super) fn builder_link(text: &str) -> String {
    UrlState { encoded_scenario: encode_link(text), builder: true, ..UrlState::default() }.href()
}
