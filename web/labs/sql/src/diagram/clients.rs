//! The people in a diagram: what each has asked for, and what they were told.
//!
//! An anomaly matters because somebody was told something false, so each client is a person whose
//! speech bubble holds the request and its answer. A transaction counts as one request: while Ann
//! commits, her bubble still says "Book seat 3".

use leptos::prelude::*;
use shardlab_lab_sql::view::inspect::closeup::SETUP_CLIENT;
use shardlab_lab_sql::view::inspect::journal::{Ending, Exchange, ScriptedStatement};
use shardlab_layout::wording::capitalize;

use super::{Scene, name_color};

/// A client's latest statement, together with the earlier ones of its transaction block.
pub(super) struct Request<'s> {
    pub(super) latest: &'s ScriptedStatement,
    /// The block's latest statement that has a comment, or else `latest`.
    pub(super) captioned: &'s ScriptedStatement,
}

/// The text of the statement's `/* comment */`, in which an author says what it is for.
pub(super) fn caption(statement: &ScriptedStatement) -> Option<&str> {
    let (_, rest) = statement.text.split_once("/*")?;
    Some(rest.split_once("*/")?.0.trim())
}

/// The latest request of each client that is not hidden, for at most `limit` clients. The most
/// recent comes last.
pub(super) fn requests(scene: Scene<'_>, limit: usize) -> Vec<Request<'_>> {
    let statements = &scene.journal.statements;
    let started = &statements[..statements.partition_point(|own| own.started_at <= scene.now)];
    let mut requests = Vec::<Request<'_>>::new();
    for latest in started.iter().rev() {
        let client = &latest.client;
        let is_listed = requests.iter().any(|request| request.latest.client == *client);
        if is_listed || client.starts_with(SETUP_CLIENT) || scene.hides(client) {
            continue;
        }
        let captioned = started.iter().rfind(|own| {
            own.client == *client
                && own.block_started_at == latest.block_started_at
                && caption(own).is_some()
        });
        requests.push(Request { latest, captioned: captioned.unwrap_or(latest) });
        if requests.len() == limit {
            break;
        }
    }
    requests.sort_by_key(|request| request.latest.block_started_at);
    requests
}

/// The shard calls that the client makes from `since` until the end of `statement`.
pub(super) fn exchanges<'s>(
    scene: Scene<'s>,
    statement: &'s ScriptedStatement,
    since: u64,
) -> impl Iterator<Item = &'s Exchange> {
    let period = since..statement.ended_at.unwrap_or(u64::MAX);
    let all = scene.journal.exchanges.iter();
    all.filter(move |own| own.client == statement.client && period.contains(&own.sent_at))
}

impl Request<'_> {
    /// The client's name, without the remark and the region of a name such as `ann_before-eu`.
    pub(super) fn name(&self) -> String {
        capitalize(self.latest.client.split(['-', '_']).next().unwrap_or_default())
    }

    /// The color of the client's rows. A client such as `desk` owns none, and must not borrow the
    /// color of Dan.
    pub(super) fn color(&self, scene: Scene<'_>) -> String {
        let name = self.name();
        let owns_row = scene.facts.people.contains(&name);
        if owns_row { name_color(&name) } else { "var(--text-secondary)".to_owned() }
    }

    /// The client and its bubble. `waiting` describes a statement that has not ended, and `tag` is a
    /// remark below the answer.
    pub(super) fn card(&self, scene: Scene<'_>, waiting: &str, tag: &str) -> AnyView {
        let (tone, answer) = match &self.latest.ending {
            _ if !scene.has_passed(self.latest.ended_at) => ("waiting", waiting.to_owned()),
            Ending::Committed => ("good", "✓ confirmed".to_owned()),
            Ending::InBlock => ("waiting", "not committed yet".to_owned()),
            Ending::Rows(rows) if rows.is_empty() => ("answer", "→ nothing found".to_owned()),
            Ending::Rows(rows) => {
                let lines: Vec<_> = rows.iter().map(|cells| cells.join(" ")).collect();
                ("answer", format!("→ {}", lines.join(", ")))
            }
            Ending::Error => ("fault", "✕ refused".to_owned()),
            Ending::TimedOut => ("fault", "✕ no answer".to_owned()),
        };
        let name = self.name();
        let color = self.color(scene);
        let is_highlighted = scene.highlights(&name.to_lowercase());
        let text = caption(self.captioned).unwrap_or(&self.captioned.text).to_owned();
        view! {
            <div class="diagram-client" style=("--hue", color)>
                <b data-pictogram="person">{name}</b>
                <div class="diagram-bubble" data-evidence=is_highlighted>
                    <span>{text}</span>
                    <strong data-tone=tone>{answer}</strong>
                    <small>{tag.to_owned()}</small>
                </div>
            </div>
        }
        .into_any()
    }
}
