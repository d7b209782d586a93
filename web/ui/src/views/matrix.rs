//! Tables of keys moved between each pair of nodes.

use leptos::prelude::*;

use super::chart::Tables;
use crate::widgets::focus::focusable;
use shardlab_layout::matrix::TransferMatrix;
use shardlab_layout::unit;

const MAX_NODES: usize = 12;

/// `pairs` holds (source, destination, keys moved). Returns `None` if no key has moved.
#[must_use]
pub fn titled_matrix(
    cluster: &str,
    pairs: &[(String, String, u32)],
    node_order: &[&str],
) -> Option<(String, TransferMatrix)> {
    let subject = if cluster.is_empty() { "Keys".to_owned() } else { format!("{cluster}: keys") };
    (!pairs.is_empty()).then(|| {
        (
            format!("{subject} moved from source (row) to destination (column)"),
            TransferMatrix::from_pairs(pairs, node_order, MAX_NODES),
        )
    })
}

pub fn matrices(titled_matrices: Memo<Vec<(String, TransferMatrix)>>) -> impl IntoView {
    move || {
        titled_matrices.with(|titled_matrices| {
            titled_matrices.iter().map(|(title, matrix)| table(title, matrix)).collect_view()
        })
    }
}

fn table(title: &str, matrix: &TransferMatrix) -> impl IntoView + use<> {
    let max = f64::from(matrix.max_count().max(1));
    let cell = |count: &u32| {
        let fraction_of_max = format!("{:.2}", f64::from(*count) / max);
        let text = if *count == 0 { String::new() } else { unit::count(f64::from(*count)) };
        view! { <td style=("--share", fraction_of_max)>{text}</td> }
    };
    let row = |(source, counts): (&String, &Vec<u32>)| {
        view! { <tr><th scope="row">{source.clone()}</th>{counts.iter().map(cell).collect_view()}</tr> }
    };
    let headers = matrix
        .destinations
        .iter()
        .map(|destination| view! { <th scope="col">{destination.clone()}</th> });
    let omitted_note = (matrix.omitted > 0)
        .then(|| view! { <p class="muted">{format!("{} more keys moved between other nodes.", unit::with_commas(u64::from(matrix.omitted)))}</p> });
    let table = view! {
        <div class="compare-scroll" use:focusable role="group" aria-label=title.to_owned()><table class="matrix" data-role="moves">
            <caption>{title.to_owned()}</caption>
            <thead><tr><td></td>{headers.collect_view()}</tr></thead>
            <tbody>{matrix.sources.iter().zip(&matrix.rows).map(row).collect_view()}</tbody>
        </table></div>
        {omitted_note}
    };
    // `Tables` adds a title and an export menu.
    view! { <div class="chart"><Tables title="Keys moved">{table}</Tables></div> }
}
