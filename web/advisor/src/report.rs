//! Shows the sections of the report, which the worker has rendered as HTML.
//!
//! The structure is that of the exported `report.html`, so both use `advice.css`. Each section
//! keeps its element from one answer to the next, and its content is replaced only if it differs. A
//! section that the user has opened therefore stays open when an option changes.

use leptos::prelude::*;
use shardlab_advisor_model::{HtmlSection, ReportPart};
use shardlab_ui::widgets::focus::focus;

use crate::state::State;

const OVERVIEW_ID: &str = "advisor-result";

/// The content of one section in the latest answer.
struct Content {
    heading: Memo<String>,
    body: Memo<String>,
}

impl Content {
    fn of(state: State, id: &str) -> Self {
        let field = |select: fn(&HtmlSection) -> &String| {
            let id = id.to_owned();
            Memo::new(move |_| {
                state.with_answer(|answer| {
                    let section = answer.sections.iter().find(|section| section.id == id);
                    section.map(select).cloned().unwrap_or_default()
                })
            })
        };
        Self { heading: field(|section| &section.heading), body: field(|section| &section.body) }
    }
}

fn title(state: State, part: ReportPart) -> &'static str {
    part.title(state.with_answer(|answer| answer.should_shard))
}

fn section_ids(state: State, part: ReportPart) -> Vec<String> {
    state.with_answer(|answer| {
        let sections = answer.sections.iter().filter(|section| section.part == part);
        sections.map(|section| section.id.clone()).collect()
    })
}

/// The verdict, the design and its routes.
pub(crate) fn overview(state: State) -> AnyView {
    // The panel of the files folds when a first answer arrives, and would take the focus with it.
    Effect::new(|| {
        focus(OVERVIEW_ID);
        window().scroll_to_with_x_and_y(0.0, 0.0);
    });
    let section = move |id: String| {
        let Content { heading, body } = Content::of(state, &id);
        view! {
            <section data-section=id>
                <header inner_html=move || heading.get()></header>
                <div class="advice-body" inner_html=move || body.get()></div>
            </section>
        }
    };
    view! {
        <div class="advice advice-overview" id=OVERVIEW_ID data-role="advisor-result" tabindex="-1"
            role="region" aria-label=move || title(state, ReportPart::Overview)>
            <For each=move || section_ids(state, ReportPart::Overview) key=String::clone
                children=section />
        </div>
    }
    .into_any()
}

/// The folded sections of a part of the report, followed by the page's `own_sections`.
pub(crate) fn part(state: State, part: ReportPart, own_sections: AnyView) -> AnyView {
    let section = move |id: String| {
        let Content { heading, body } = Content::of(state, &id);
        view! {
            <details data-section=id>
                <summary inner_html=move || heading.get()></summary>
                <div class="advice-body" inner_html=move || body.get()></div>
            </details>
        }
    };
    view! {
        <section class="advice-part">
            <h2>{move || title(state, part)}</h2>
            <div class="advice-folds">
                <For each=move || section_ids(state, part) key=String::clone children=section />
                {own_sections}
            </div>
        </section>
    }
    .into_any()
}

/// A section of the page that is folded like those of the report.
pub(crate) fn fold(
    id: &'static str,
    title: &'static str,
    note: Signal<String>,
    content: AnyView,
) -> AnyView {
    view! {
        <details data-section=id>
            <summary><h3>{title}</h3>" "<small>{move || note.get()}</small></summary>
            <div class="advice-body advisor-section">{content}</div>
        </details>
    }
    .into_any()
}
