//! The gallery's cards. A card shows one scenario with a recorded picture and result, and lists its
//! *variants*, which are closely related scenarios. A variant may have a *planted bug*, a
//! deliberate error in a protocol that a checker must detect.

use leptos::prelude::*;
use shardlab_ui::url;

use crate::pages::preview::{Picture, VerdictLine};
use crate::pages::scenarios::ScenarioHeader;
use crate::pages::scenarios::topics::Example;

/// The first `initial_count` cards, and a button that shows the rest.
#[component]
pub(super) fn CardList(
    examples: Signal<Vec<Example>>,
    initial_count: usize,
    expanded: RwSignal<bool>,
) -> impl IntoView {
    let shown = move || {
        let limit = if expanded.get() { usize::MAX } else { initial_count };
        examples.get().into_iter().take(limit)
    };
    let remaining = move || examples.with(Vec::len).saturating_sub(initial_count);
    let label = move || {
        if expanded.get() { "Show fewer".to_owned() } else { format!("Show {} more", remaining()) }
    };
    // The button precedes the cards, so that it stays in place when the list grows or shrinks.
    view! {
        <Show when=move || remaining() != 0>
            <button type="button" class="button" data-role="show-more"
                aria-expanded=move || expanded.get().to_string()
                on:click=move |_| expanded.update(|expanded| *expanded = !*expanded)>{label}</button>
        </Show>
        <ul class="cards">
            <For each=shown key=|example| example.main.name let(example)>
                <Card example=example />
            </For>
        </ul>
    }
}

/// A scenario's picture, question, answer and measured result, followed by its variants.
#[component]
fn Card(example: Example) -> impl IntoView {
    let Example { main: header, variants } = example;
    let verdict = RwSignal::new(None);
    let question_len = header.summary.find("? ").map_or(0, |index| index + 1);
    let (question, answer) = header.summary.split_at(question_len);
    view! {
        <li class="card" data-scenario=header.name>
            <a class="card-link" href=url::gallery_href(header.name)>
                <Picture name=header.name verdict />
                <div class="card-text">
                    <h3>{header.title}{bug_label(header)}</h3>
                    <p><b class="card-question">{question}</b>{answer}</p>
                    <p class="card-measured">
                        {move || verdict.get().map(|verdict| view! { <VerdictLine verdict=verdict /> })}
                    </p>
                </div>
            </a>
            {(!variants.is_empty()).then(|| view! { <Variants variants=variants /> })}
        </li>
    }
}

#[component]
fn Variants(variants: Vec<&'static ScenarioHeader>) -> impl IntoView {
    let bugs = variants.iter().filter(|header| header.has_planted_bug()).count();
    let label = variants_label(variants.len() - bugs, bugs);
    let link = |header: &'static ScenarioHeader| {
        view! { <li><a href=url::gallery_href(header.name)>{header.title}</a>{bug_label(header)}</li> }
    };
    view! {
        <details class="card-variants" data-role="variants">
            <summary>{label}</summary>
            <ul>{variants.into_iter().map(link).collect_view()}</ul>
        </details>
    }
}

fn bug_label(header: &'static ScenarioHeader) -> impl IntoView {
    header.has_planted_bug().then(|| view! { " "<small class="card-bug">"planted bug"</small> })
}

fn variants_label(variants: usize, bugs: usize) -> String {
    let counted = |count: usize, noun: &str| match count {
        0 => None,
        1 => Some(format!("1 {noun}")),
        _ => Some(format!("{count} {noun}s")),
    };
    let parts = [counted(variants, "variant"), counted(bugs, "planted bug")];
    parts.into_iter().flatten().collect::<Vec<_>>().join(" and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use wasm_bindgen_test::wasm_bindgen_test;

    #[wasm_bindgen_test]
    fn label_omits_empty_groups() {
        assert_eq!(variants_label(1, 2), "1 variant and 2 planted bugs");
        assert_eq!(variants_label(0, 1), "1 planted bug");
    }
}
