//! The statements view, which answers "Is this a good design?".
//!
//! The view has three columns, as the reader's questions follow each other:
//!
//! | Column | Question | Modules |
//! | --- | --- | --- |
//! | left | Which statement costs most, and how are the tables placed? | `list`, `tables` |
//! | middle | Where does the selected statement go? | `editor`, `panes`, `details` |
//! | right | Why, and what would help? | `cures` |
//!
//! The figures of the run on the page come from its player. Those of any other run, such as the earlier
//! one of a what-if or one with a cure, come from `trials`, which simulates it in a worker.
//! `shardlab_lab_sql::view::profile` computes them in both cases.

mod cures;
mod details;
mod editor;
mod heat;
mod list;
mod panes;
mod plan;
mod result_table;
mod selection;
mod tables;
pub mod trials;
mod waterfall;

use leptos::prelude::*;
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::profile::{self, Profile, StatementId, StatementProfile};
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;

use crate::cluster::Cluster;
use crate::topology::Topology;
use editor::Editor;
use selection::Selection;
use trials::Trials;

/// The state that the columns share.
#[derive(Clone, Copy)]
struct Statements {
    cluster: Cluster,
    selection: Selection,
    editor: Editor,
    trials: Trials,
    /// The workload of the run on the page.
    workload: Memo<Profile>,
    /// The selected statement in that run.
    selected: Memo<Option<StatementProfile>>,
    /// The same statement in the earlier run of a what-if, once that has been measured.
    earlier: Memo<Option<StatementProfile>>,
}

impl Statements {
    fn new(cluster: Cluster) -> Self {
        let Cluster { player, index, .. } = cluster;
        let trials = Trials::new(player);
        let at_playhead = player.watch_text(move |session| {
            player.coarse_revision.track();
            Profile::of_workload(session, index)
        });
        // The two sides of a what-if must be measured at the same moment, wherever the playhead is.
        let workload = Memo::new(move |_| match trials.changed_run() {
            Some(run) => run.profile.clone(),
            None => at_playhead.get(),
        });
        let selection = Selection::new(cluster, workload);
        let seq = Memo::new(move |_| selection.seq());
        let scripted = player.watch_text(move |session| profile::of_scripted(session, seq.get()?));
        let selected = Memo::new(move |_| match selection.request.get() {
            Some(id) => workload.read().get(&id).cloned(),
            None => scripted.get(),
        });
        let earlier = Memo::new(move |_| {
            let id = selected.read().as_ref()?.id.clone();
            find_earlier(&trials.earlier_run()?.profile, &id).cloned()
        });
        Self {
            cluster,
            selection,
            editor: Editor::new(cluster),
            trials,
            workload,
            selected,
            earlier,
        }
    }
}

/// The statement of an earlier run that has become `id`, perhaps because a cure has rewritten it.
fn find_earlier<'p>(earlier: &'p Profile, id: &StatementId) -> Option<&'p StatementProfile> {
    let is_rewritten =
        |old: &&StatementProfile| old.cures.iter().any(|cure| cure.id_after(&old.id) == *id);
    earlier.get(id).or_else(|| earlier.scripted.iter().find(is_rewritten))
}

/// With several clusters, the user chooses whose statements are listed.
pub(crate) fn view(player: Player) -> AnyView {
    let clusters = player.watch_text(|session| {
        let name = |index: usize| (index, session.scenario().clusters[index].name.clone());
        Vec::from_iter(session.clusters_of::<Process>().into_iter().map(name))
    });
    let chosen = RwSignal::new(None::<usize>);
    let highlighted = player.watch(move |session| {
        let mut all = Session::clusters_of::<Process>(session).into_iter();
        all.find(|index| selection::highlighted_seq(player, session, *index).is_some())
    });
    let shown = Memo::new(move |_| {
        let exists = |wanted: &usize| clusters.read().iter().any(|(index, _)| index == wanted);
        let first = clusters.read().first().map(|(index, _)| *index);
        chosen.get().filter(exists).or(highlighted.get()).or(first)
    });
    let button = move |(index, name): (usize, String)| {
        view! {
            <button type="button" aria-pressed=move || (shown.get() == Some(index)).to_string()
                on:click=move |_| chosen.set(Some(index))>{name}</button>
        }
    };
    let columns = move || shown.get().map(|index| untrack(|| columns(Cluster::new(player, index))));
    view! {
        <div class="statements" data-role="statements">
            <div class="switch" role="group" aria-label="Cluster" hidden=move || clusters.read().len() < 2>
                <For each=move || clusters.get() key=Clone::clone children=button />
            </div>
            {columns}
        </div>
    }
    .into_any()
}

fn columns(cluster: Cluster) -> AnyView {
    let state = Statements::new(cluster);
    let open_transactions = move || {
        let text = cluster.view.read().open_transaction_descriptions.join(", ");
        (!text.is_empty()).then(|| view! { <p data-role="sql-open-transactions">{text}"."</p> })
    };
    view! {
        <div class="statements-columns">
            <div class="statements-index">{list::lists(state)}{tables::section(state)}</div>
            <section class="statements-subject" aria-label="Selected statement">
                {editor::source(state)}
                {open_transactions}
                {crate::jobs::list(cluster)}
                // An example's recorded page shows its start, and should have a picture too.
                <Show when=move || state.selected.read().is_none()>
                    <Topology cluster is_thumbnail=false />
                </Show>
                {panes::pictures(state)}
                {details::tabs(state)}
            </section>
            {cures::column(state)}
        </div>
    }
    .into_any()
}

/// The element that takes the focus from a control that is about to disappear.
const SUBJECT_ID: &str = "selected-statement";
