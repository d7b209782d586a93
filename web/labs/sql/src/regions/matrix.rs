//! The section of the settings form that edits the latencies and prices between regions.
//!
//! Each is a table with an input for every ordered pair of regions. `shardlab_builder::matrix`
//! reads the values from the scenario's text and writes them back.

use leptos::prelude::*;
use shardlab_builder::matrix::{self, Matrix};
use shardlab_lab_sql::parts::egress::{DEFAULT_PRICE, format_price};
use shardlab_ui::player::Player;

use crate::parts::form::Editor;

/// Both tables; shown only if the scenario has several regions.
pub(crate) fn section(player: Player) -> AnyView {
    let regions = Memo::new(move |_| matrix::regions(&player.text.read()));
    let editor = Editor::new(player);
    let tables = move || {
        [Matrix::Latency, Matrix::Price].map(|kind| table(player, editor, kind, &regions.read()))
    };
    view! {
        <Show when=move || { regions.read().len() > 1 }>
            <div class="builder-section" role="group" aria-label="Between regions"
                data-section="Between regions"
            >
                <div class="builder-heading"><h2>"Between regions"</h2></div>
                {editor.feedback()}
                {tables}
            </div>
        </Show>
    }
    .into_any()
}

fn table(player: Player, editor: Editor, matrix: Matrix, regions: &[String]) -> AnyView {
    let heading = |to: &String| view! { <th scope="col">{format!("to {to}")}</th> };
    let row = |from: &String| {
        let input = |to: &String| {
            (from != to).then(|| cell(player, editor, matrix, from.clone(), to.clone()))
        };
        let cells =
            regions.iter().map(input).map(|input| view! { <td>{input}</td> }).collect_view();
        view! { <tr><th scope="row">{from.clone()}</th>{cells}</tr> }
    };
    view! {
        <table class="region-matrix">
            <caption>
                {if matrix == Matrix::Latency {
                    "Latency, one way"
                } else {
                    "Price in dollars per GB"
                }}
            </caption>
            <thead>
                <tr><th scope="col">"From"</th>{regions.iter().map(heading).collect_view()}</tr>
            </thead>
            <tbody>{regions.iter().map(row).collect_view()}</tbody>
        </table>
    }
    .into_any()
}

fn cell(player: Player, editor: Editor, matrix: Matrix, from: String, to: String) -> AnyView {
    let (noun, placeholder) = match matrix {
        Matrix::Latency => ("Latency", "default".to_owned()),
        Matrix::Price => ("Price", format_price(DEFAULT_PRICE)),
    };
    let label = format!("{noun} from {from} to {to}");
    let value = {
        let (from, to) = (from.clone(), to.clone());
        move || matrix.get(&player.text.read(), &from, &to).unwrap_or_default()
    };
    let on_change = move |event| {
        let value = event_target_value(&event);
        editor.submit(|text| matrix.set(text, &from, &to, value.trim()));
    };
    view! {
        <input class="field" autocapitalize="off" aria-label=label placeholder=placeholder
            prop:value=value on:change=on_change />
    }
    .into_any()
}
