//! The top of the lab page: the scenario's title, the toolbar, and the question that the scenario
//! asks together with its measured answer.

use leptos::prelude::*;
use web_sys::MouseEvent;

use super::state::PageState;
use super::url_state_of;
use crate::app::record_in_history;
use crate::pages::playground::builder_link;
use crate::pages::site_header::SiteNav;
use crate::panels::evidence::EvidenceBar;
use crate::panels::verdicts::answer::reveal_at_end;
use shardlab_builder::presets;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::widgets::button::Button;
use shardlab_ui::widgets::focus::focus;
use shardlab_ui::widgets::icon::{Icon, Wordmark};
use shardlab_ui::widgets::info::InfoButton;
use shardlab_ui::widgets::menu::Menu;
use shardlab_ui::widgets::notice::{Notice, NoticeLevel};
use shardlab_ui::widgets::seed::NewSeed;
use shardlab_ui::widgets::theme::ThemeSwitch;
use shardlab_ui::{export, url};

#[component]
pub(super) fn Header(page: PageState) -> impl IntoView {
    let player = page.player;
    let scenario_title = player.watch_text(Session::title);
    let is_playground = page.is_preset;
    let heading = move || {
        let title = scenario_title.get();
        let subject = title.strip_suffix(" playground").filter(|_| is_playground.get());
        subject.unwrap_or(&title).to_owned()
    };
    reveal_at_end(player);
    view! {
        <a class="skip" href="#play" on:click=skip_to("play")>"Skip to play"</a>
        <a class="skip" href="#stage" on:click=skip_to("stage")>"Skip to the stage"</a>
        <header class="header">
            <a class="wordmark" href=url::href("") title="Back to the gallery"
                aria-label="Shardlab, to the gallery"><Wordmark /></a>
            <div class="header-title">
                <h1>{heading}</h1>
                <Show when=move || is_playground.get()><PlaygroundMenu /></Show>
                <ModelNotes player />
            </div>
            <Show when=move || !page.has_tabs.get()><SiteNav /></Show>
            <Toolbar page />
        </header>
        <Show when=move || !is_playground.get()>
            <section class="brief" aria-label="Question and result">
                <Question player />
                <EvidenceBar player on_details=move |()| page.show_verdicts() />
            </section>
        </Show>
    }
}

/// The menu beside a playground's title, which leads to the other playgrounds.
#[component]
fn PlaygroundMenu() -> impl IntoView {
    let link = |preset: &'static presets::Preset| {
        view! { <a class="button" href=builder_link(&preset.scenario())>{preset.name}</a> }
    };
    view! {
        <Menu label="Switch playground" icon="down">
            {presets::SYSTEMS.iter().map(link).collect_view()}
            <a class="button" href=url::href(url::NEW_ROUTE)>"All playgrounds…"</a>
        </Menu>
    }
}

/// A playground's hardware, and a button that tells what the playground does and does not model.
#[component]
fn ModelNotes(player: Player) -> impl IntoView {
    move || {
        player.text.track();
        let preset = player.read(|session| presets::of(session.scenario()))?;
        Some(view! {
            <InfoButton label="About this model">
                <p><b>"Modelled: "</b>{preset.models}</p>
                <p><b>"Not modelled: "</b>{preset.omits}</p>
                <p><b>"Starts with: "</b>{preset.hardware}</p>
            </InfoButton>
            <span class="hardware-note">{preset.hardware}</span>
        })
    }
}

/// The click handler of a skip link. Following the link would replace the URL's fragment, which
/// holds the scenario, so the handler moves the focus itself.
fn skip_to(id: &'static str) -> impl Fn(MouseEvent) + Copy + Send + Sync {
    move |event: MouseEvent| {
        event.prevent_default();
        focus(id);
    }
}

/// The header of an embedded page, which only links to the full one.
#[component]
pub(super) fn EmbedHeader(player: Player) -> impl IntoView {
    let scenario_title = player.watch_text(Session::title);
    let link = move || {
        player.clock.track();
        url::absolute(&url_state_of(player, /* embed */ false))
    };
    view! {
        <header>
            <h1 class="visually-hidden">{move || scenario_title.get()}</h1>
            <a class="embed-open" target="_blank" rel="noopener" href=link>
                <Icon name="open" />
                "Shardlab"
            </a>
        </header>
    }
}

/// The few tools that are used all the time. The others are in the menu.
#[component]
fn Toolbar(page: PageState) -> impl IntoView {
    let PageState { player, script_open, has_program, program_open, .. } = page;
    let cannot_undo = player.watch_text(|session| !session.can_undo());
    view! {
        <div class="header-tools">
            <Button label="Undo" icon="undo" class="plain" shortcut="Ctrl+Z" data_role="undo"
                disabled=cannot_undo on_press=move |()| player.undo() />
            <Show when=move || has_program.get()>
                <Button label="Program" icon="code" class="plain only-wide"
                    data_role="toggle-program" pressed=program_open
                    on_press=move |()| page.toggle_program() />
            </Show>
            <Button label="Script" icon="code" class="plain only-wide" data_role="toggle-script"
                pressed=script_open on_press=move |()| page.toggle_script() />
            <Menu label="Menu" icon="menu" keeps_items=true><MenuItems page /></Menu>
            <Button label="Share" icon="share" class="main" shortcut="S" data_role="share"
                on_press=move |()| page.share() />
        </div>
    }
}

#[component]
fn MenuItems(page: PageState) -> impl IntoView {
    let PageState { player, notice, inspector, has_tabs, .. } = page;
    let cannot_redo = player.watch_text(|session| !session.can_redo());
    view! {
        <Show when=move || has_tabs.get()><SiteNav /></Show>
        <Button label="Redo" icon="redo" shortcut="Ctrl+Y" data_role="redo" disabled=cannot_redo
            on_press=move |()| player.redo() />
        <NewSeed player />
        <Button label="Inspector" icon="panel" class="only-wide" data_role="toggle-inspector"
            pressed=inspector.is_open on_press=move |()| inspector.toggle() />
        <Button label="Keyboard shortcuts" icon="keys" class="only-wide" shortcut="?"
            data_role="show-shortcuts" on_press=move |()| page.toggle_help() />
        <ThemeSwitch />
        <p class="menu-heading">"Export"</p>
        <Exports player notice />
    }
}

/// The scenario's summary, with its opening question emphasized.
#[component]
fn Question(player: Player) -> impl IntoView {
    let summary = player.watch_text(Session::summary);
    move || {
        let mut question = summary.get();
        if question.is_empty() {
            return None;
        }
        let question_len = question.find('?').map_or(0, |index| index + 1);
        let explanation = question.split_off(question_len);
        Some(view! {
            <p class="question" data-role="question"><strong>{question}</strong>{explanation}</p>
        })
    }
}

/// The menu items that export the scenario, its trace or its picture.
#[component]
fn Exports(player: Player, notice: RwSignal<Option<Notice>>) -> impl IntoView {
    let download_scenario = move |()| {
        export::download_text("scenario.lab", "text/plain", &player.text.get_untracked());
    };
    let download_trace = move |()| player.read(|session| export::download_trace(session, notice));
    let download_drawing = move |save: fn(Option<&export::SvgImage>, &str)| {
        wasm_bindgen_futures::spawn_local(async move {
            let image = export::capture_visible_drawing().await;
            if image.is_none() {
                let text = "This view has no image to export.";
                notice.try_set(Some(Notice::new(NoticeLevel::Info, text)));
            }
            save(image.as_ref(), /* title */ "");
        });
    };
    let download_svg = move |()| download_drawing(export::download_svg);
    let download_png = move |()| download_drawing(export::download_png);
    let download_page = move |()| {
        record_in_history(&url_state_of(player, /* embed */ false));
        export::page::download();
    };
    let copy_embed_code = move |()| {
        let link = url::absolute(&url_state_of(player, /* embed */ true));
        let code = format!(
            "<iframe src=\"{link}\" width=\"800\" height=\"560\" title=\"Shardlab\"></iframe>"
        );
        let message = format!("The browser blocked copying. Embed code: {code}");
        export::copy_to_clipboard(&code, move |is_copied| {
            notice.set(Some(if is_copied {
                Notice::new(NoticeLevel::Success, "Embed code copied to the clipboard.")
            } else {
                Notice::new(NoticeLevel::Info, message)
            }));
        });
    };
    view! {
        <Button label="Scenario as text" on_press=download_scenario />
        <Button label="Trace as JSON" on_press=download_trace />
        <Button label="Image as SVG" on_press=download_svg />
        <Button label="Image as PNG" on_press=download_png />
        <Button label="Page with its link" on_press=download_page />
        <Button label="Embed code" on_press=copy_embed_code />
        <Button label="Print" on_press=move |()| { let _ = window().print(); } />
    }
}
