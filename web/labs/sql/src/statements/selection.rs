//! Decides which statement the view shows.
//!
//! Until the user chooses, that is the costliest one of the workload, or else the newest scripted one.
//! A scripted statement is identified by its `seq`, the sequence number of its completion event. An edit
//! renumbers the events, so a choice also remembers the text, and thereby survives a cure.

use leptos::prelude::*;
use shardlab_lab_sql::view::profile::{Profile, StatementId};
use shardlab_lab_sql::view::statement_view::StatementView;
use shardlab_lab_sql::view::view_model::{self, StatementSummary};
use shardlab_ui::player::session::{Session, Time};
use shardlab_ui::player::{Player, Target};

use super::editor::is_users_client;
use crate::cluster::Cluster;

/// A selection that overrides the default.
#[derive(Clone, PartialEq)]
enum Choice {
    Request(StatementId),
    /// Lapses while a statement with another text than `newest` is the newest.
    Scripted {
        seq: u32,
        text: String,
        newest: String,
    },
    /// Holds while playback is inside the statement, which has then not completed yet.
    Followed {
        seq: u32,
        start: Time,
        end: Time,
    },
}

/// The selected statement, which is either a kind of request or a scripted statement.
#[derive(Clone, Copy)]
pub(super) struct Selection {
    pub(super) player: Player,
    pub(super) request: Memo<Option<StatementId>>,
    pub(super) statement: Memo<Option<StatementView>>,
    /// The scripted statements up to the playhead, oldest first.
    pub(super) history: Memo<Vec<StatementSummary>>,
    choice: RwSignal<Option<Choice>>,
}

/// The statement that the scenario's evidence points at, while the page holds that evidence.
pub(super) fn highlighted_seq(player: Player, session: &Session, cluster: usize) -> Option<u32> {
    player.find_highlight(|target| {
        let Target::Statement(client) = target else { return None };
        let mut statements = view_model::statements(session, cluster).into_iter();
        Some(statements.rfind(|statement| statement.client == *client)?.seq)
    })
}

impl Selection {
    pub(super) fn new(Cluster { player, index, .. }: Cluster, workload: Memo<Profile>) -> Self {
        let choice = RwSignal::new(None);
        let history = player.watch(move |session| view_model::statements(session, index));
        let costliest = Memo::new(move |_| Some(workload.read().workload.first()?.id.clone()));
        let statement = player.watch(move |session| {
            let (history, now) = (history.read(), session.seek_target());
            let chosen = match choice.get() {
                Some(Choice::Request(_)) if costliest.read().is_some() => return None,
                Some(Choice::Scripted { seq, text, newest }) if history.last()?.text == newest => {
                    let same = history.iter().filter(|statement| statement.text == text);
                    same.min_by_key(|statement| statement.seq.abs_diff(seq)).map(|found| found.seq)
                }
                Some(Choice::Followed { seq, start, end }) if (start..=end).contains(&now) => {
                    Some(seq)
                }
                _ => None,
            };
            let is_of_interest = |statement: &&StatementSummary| {
                costliest.read().is_none() || is_users_client(&statement.client)
            };
            let newest = history.iter().rfind(is_of_interest).map(|statement| statement.seq);
            view_model::statement(
                session,
                chosen.or(highlighted_seq(player, session, index)).or(newest)?,
            )
        });
        let request = Memo::new(move |_| match choice.get() {
            _ if statement.read().is_some() => None,
            Some(Choice::Request(id)) if workload.read().get(&id).is_some() => Some(id),
            _ => costliest.get(),
        });
        Self { player, request, statement, history, choice }
    }

    pub(super) fn seq(self) -> Option<u32> {
        let seq = self.statement.read().as_ref()?.seq;
        Some(seq)
    }

    pub(super) fn is_highlighted(self) -> bool {
        let client = self.statement.read().as_ref().map(|statement| statement.client.clone());
        client.is_some_and(|client| self.player.is_highlighted(&Target::Statement(client)))
    }

    /// Keeps the statement selected while playback is between `start` and `end`.
    pub(super) fn follow(self, start: Time, end: Time) {
        self.choice.set(self.seq().map(|seq| Choice::Followed { seq, start, end }));
    }

    pub(super) fn select_request(self, id: StatementId) {
        self.choice.set(Some(Choice::Request(id)));
    }

    pub(super) fn select_scripted(self, seq: u32, text: String) {
        let newest =
            self.history.read_untracked().last().map_or_default(|newest| newest.text.clone());
        self.choice.set(Some(Choice::Scripted { seq, text, newest }));
    }

    /// Keeps the selection through a change that may reorder the workload's statements.
    pub(super) fn pin(self) {
        if let Some(id) = self.request.get_untracked() {
            self.select_request(id);
        }
    }

    /// Returns to the default, so that a statement that the user runs is shown when it completes.
    pub(super) fn clear(self) {
        self.choice.set(None);
    }
}
