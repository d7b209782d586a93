//! Tables of the keys moved between each pair of nodes, with each cell shaded by its count. The
//! ring and placement labs use them to show whether only a joining node receives keys.

use leptos::prelude::*;

use super::chart::Tables;
use crate::widgets::focus::focusable;
use shardlab_layout::matrix::TransferMatrix;
use shardlab_layout::unit;

pub use shardlab_layout::matrix::TransferCount;

/// The most rows and columns of a table.
const MAX_NODES: usize = 12;

/// One cluster's table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TitledMatrix {
    title: String,
    matrix: TransferMatrix,
}

/// Returns `None` if no key has moved.
#[must_use]
pub fn titled_matrix(
    cluster: &str,
    transfers: &[TransferCount<'_>],
    node_order: &[&str],
) -> Option<TitledMatrix> {
    let subject = if cluster.is_empty() { "Keys".to_owned() } else { format!("{cluster}: keys") };
    (!transfers.is_empty()).then(|| TitledMatrix {
        title: format!("{subject} moved from source (row) to destination (column)"),
        matrix: TransferMatrix::new(transfers, node_order, MAX_NODES),
    })
}

/// Renders each matrix as a table with an export menu.
pub fn matrices(titled_matrices: Memo<Vec<TitledMatrix>>) -> impl IntoView {
    move || {
        titled_matrices.with(|titled_matrices| {
            titled_matrices.iter().map(|titled| table(&titled.title, &titled.matrix)).collect_view()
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
        let cells = counts.iter().map(cell).collect_view();
        view! { <tr><th scope="row">{source.clone()}</th>{cells}</tr> }
    };
    let headers = matrix
        .destinations
        .iter()
        .map(|destination| view! { <th scope="col">{destination.clone()}</th> });
    let omitted_note = (matrix.omitted > 0).then(|| {
        let count = unit::with_commas(u64::from(matrix.omitted));
        let noun = if matrix.omitted == 1 { "key" } else { "keys" };
        let note = format!("{count} more {noun} moved between other nodes.");
        view! { <p class="muted">{note}</p> }
    });
    let table = view! {
        <div class="compare-scroll" use:focusable role="group" aria-label=title.to_owned()>
            <table class="matrix" data-role="moves">
                <caption>{title.to_owned()}</caption>
                <thead><tr><td></td>{headers.collect_view()}</tr></thead>
                <tbody>{matrix.sources.iter().zip(&matrix.rows).map(row).collect_view()}</tbody>
            </table>
        </div>
        {omitted_note}
    };
    // `Tables` adds a title and an export menu.
    view! { <div class="chart"><Tables title="Keys moved">{table}</Tables></div> }
}
