//! The list of completed statements, and the selection of one of them.
//!
//! The result, plan and trace panels all show the selected statement. The selection follows the
//! newest statement unless the user picks another. A statement is identified by its `seq`, the
//! sequence number of its completion event in the trace.

use leptos::prelude::*;
use shardlab_lab_sql::view::statement_view::{CompletionStatus, StatementView};
use shardlab_lab_sql::view::view_model::{self, StatementSummary};
use shardlab_layout::unit;
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::player::{Player, Target};
use shardlab_ui::widgets::transient_list::transient_list;

use crate::cluster::Cluster;
use crate::statements::status_class;

/// Earlier statements are listed only on request.
const MAX_INITIAL_STATEMENTS: usize = 6;

/// A selection that overrides the default.
#[derive(Clone, Copy)]
enum Choice {
    /// Lapses when another statement becomes the newest.
    Clicked { seq: u32, newest: Option<u32> },
    /// Holds while playback is inside the statement, which has then not completed yet.
    Followed { seq: u32, start: Time, end: Time },
}

/// The statement whose details are shown: by default, the newest.
#[derive(Clone, Copy)]
pub(crate) struct Selection {
    pub(crate) player: Player,
    pub(crate) statement: Memo<Option<StatementView>>,
    cluster: usize,
    choice: RwSignal<Option<Choice>>,
}

fn newest_seq(session: &Session, cluster: usize) -> Option<u32> {
    view_model::statements(session, cluster).last().map(|statement| statement.seq)
}

/// The statement that the scenario's evidence points at, while the page holds that evidence.
fn highlighted_seq(player: Player, session: &Session, cluster: usize) -> Option<u32> {
    player.find_highlight(|target| {
        let Target::Statement(client) = target else { return None };
        let mut statements = view_model::statements(session, cluster).into_iter();
        Some(statements.rfind(|statement| statement.client == *client)?.seq)
    })
}

impl Selection {
    pub(crate) fn new(cluster: Cluster) -> Self {
        let Cluster { player, index: cluster, .. } = cluster;
        let choice = RwSignal::new(None);
        // An edit renumbers the events.
        Effect::new(move || {
            player.text.track();
            choice.set(None);
        });
        let statement = player.watch(move |session| {
            let (latest, now) = (newest_seq(session, cluster), session.seek_target());
            let seq = match choice.get() {
                Some(Choice::Clicked { seq, newest }) if newest == latest => seq,
                Some(Choice::Followed { seq, start, end }) if (start..=end).contains(&now) => seq,
                _ => highlighted_seq(player, session, cluster).or(latest)?,
            };
            view_model::statement(session, seq)
        });
        Self { player, statement, cluster, choice }
    }

    pub(crate) fn seq(self) -> Option<u32> {
        let seq = self.statement.read().as_ref()?.seq;
        Some(seq)
    }

    pub(crate) fn is_highlighted(self) -> bool {
        let client = self.statement.read().as_ref().map(|statement| statement.client.clone());
        client.is_some_and(|client| self.player.is_highlighted(&Target::Statement(client)))
    }

    /// Keeps the statement selected while playback is between `start` and `end`.
    pub(crate) fn follow(self, start: Time, end: Time) {
        self.choice.set(self.seq().map(|seq| Choice::Followed { seq, start, end }));
    }

    fn select(self, seq: u32) {
        let newest = self.player.read(|session| newest_seq(session, self.cluster));
        self.choice.set(Some(Choice::Clicked { seq, newest }));
    }
}

pub(crate) fn history(selection: Selection) -> impl IntoView {
    let statements =
        selection.player.watch(move |session| view_model::statements(session, selection.cluster));
    let shows_all = RwSignal::new(false);
    let listed = move || {
        let limit = if shows_all.get() { usize::MAX } else { MAX_INITIAL_STATEMENTS };
        let selected = selection.seq();
        let list = |statement: StatementSummary| ListedStatement {
            is_selected: selected == Some(statement.seq),
            statement,
        };
        statements.get().into_iter().rev().take(limit).map(list).collect::<Vec<_>>()
    };
    let key = |listed: &ListedStatement| item_key(&listed.statement);
    let items = transient_list(listed, key, move |listed| item(selection, listed));
    let has_more = move || statements.read().len() > MAX_INITIAL_STATEMENTS;
    let label =
        move || if shows_all.get() { "Show fewer statements" } else { "Show earlier statements" };
    view! {
        <div class="sql-history" hidden=move || statements.read().is_empty()>
            <h4>"History"</h4>
            <ol class="sql-list" reversed=true aria-label="Statements, newest first"
                data-role="sql-list"
            >
                {items}
            </ol>
            <Show when=has_more>
                <button type="button" class="link"
                    on:click=move |_| shows_all.update(|shows_all| *shows_all = !*shows_all)
                >
                    {label}
                </button>
            </Show>
        </div>
    }
}

/// Covers all that an item shows, since an edit can give its `seq` to a different statement.
fn item_key(statement: &StatementSummary) -> String {
    format!("{statement:?}")
}

#[derive(Clone, PartialEq)]
struct ListedStatement {
    statement: StatementSummary,
    is_selected: bool,
}

fn item(selection: Selection, listed: ReadSignal<ListedStatement>) -> AnyView {
    let StatementSummary { seq, client, text, status, latency } = listed.get_untracked().statement;
    let prefix = match status {
        CompletionStatus::Succeeded => "",
        CompletionStatus::Failed => "error, ",
        CompletionStatus::Partial => "partial, ",
        CompletionStatus::TimedOut => "timed out, ",
    };
    let latency = format!("{prefix}{}", unit::time(latency.0 as f64));
    let is_selected = move || listed.read().is_selected.to_string();
    view! {
        <li>
            <button type="button" class="link" aria-pressed=is_selected
                on:click=move |_| selection.select(seq)
            >
                <b>{client}</b>
                <code>{text}</code>
                <span class=status_class(status)>{latency}</span>
            </button>
        </li>
    }
    .into_any()
}
