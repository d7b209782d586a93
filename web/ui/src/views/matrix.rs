//! Tables of keys moved between each pair of nodes.

use leptos::prelude::*;

use super::chart::Tables;
use crate::widgets::focus::focusable;
use shardlab_layout::matrix::Matrix;
use shardlab_layout::unit;

const MOST: usize = 12;

/// Returns `None` if no key has moved.
#[must_use]
pub fn of(
    party: &str,
    pairs: &[(String, String, u32)],
    order: &[&str],
) -> Option<(String, Matrix)> {
    let whose = if party.is_empty() { "Keys".to_owned() } else { format!("{party}: keys") };
    (!pairs.is_empty())
        .then(|| (format!("{whose} from a row to a column"), Matrix::of(pairs, order, MOST)))
}

pub fn matrices(all: Memo<Vec<(String, Matrix)>>) -> impl IntoView {
    move || all.with(|all| all.iter().map(|(title, matrix)| table(title, matrix)).collect_view())
}

fn table(title: &str, matrix: &Matrix) -> impl IntoView + use<> {
    let most = f64::from(matrix.most().max(1));
    let cell = |count: &u32| {
        let share = format!("{:.2}", f64::from(*count) / most);
        let shown = if *count == 0 { String::new() } else { unit::count(f64::from(*count)) };
        view! { <td style=("--share", share)>{shown}</td> }
    };
    let row = |(giver, counts): (&String, &Vec<u32>)| {
        view! { <tr><th scope="row">{giver.clone()}</th>{counts.iter().map(cell).collect_view()}</tr> }
    };
    let heads = matrix.takers.iter().map(|taker| view! { <th scope="col">{taker.clone()}</th> });
    let rest = (matrix.rest > 0)
        .then(|| view! { <p class="quiet">{format!("{} keys more went between others.", unit::grouped(u64::from(matrix.rest)))}</p> });
    let table = view! {
        <div class="compare-scroll" use:focusable role="group" aria-label=title.to_owned()><table class="matrix" data-role="moves">
            <caption>{title.to_owned()}</caption>
            <thead><tr><td></td>{heads.collect_view()}</tr></thead>
            <tbody>{matrix.givers.iter().zip(&matrix.rows).map(row).collect_view()}</tbody>
        </table></div>
        {rest}
    };
    view! { <div class="chart"><Tables title="Keys moved">{table}</Tables></div> }
}
