//! The field in which the learner types SQL, with the database's errors beneath it.

use leptos::prelude::*;
use shardlab_course::{Control, SqlControl};
use shardlab_lab_sql::Process;
use shardlab_lab_sql::view::statement_view::CompletionStatus;
use shardlab_lab_sql::view::view_model;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_ui::widgets::button::Button;
use web_sys::{Event, KeyboardEvent};

use super::form::Form;

/// Later alerts are usually consequences of the first ones.
const MAX_ALERTS: usize = 2;

/// Typing only saves a draft, because unfinished SQL would break the run. "Try it" submits the text,
/// as does Ctrl+Enter, or a plain Enter if the control takes only a fragment of a statement.
pub(super) fn editor(
    form: Form,
    control: &'static Control,
    rules: &'static SqlControl,
    player: Player,
) -> AnyView {
    let value = form.value(control);
    let run = move || form.set(control, value.get_untracked());
    let run_on_enter = move |event: KeyboardEvent| {
        if event.key() == "Enter" && (event.ctrl_key() || event.meta_key() || rules.is_fragment()) {
            event.prevent_default();
            run();
        }
    };
    let rows = move || (value.read().lines().count() + 1).clamp(3, 14);
    // The error stays while the learner corrects the text, until the next run.
    let submitted = player
        .watch_text(move |_| rules.statements(&form.shown_value(control)).unwrap_or_default());
    let error = Memo::new(move |_| {
        player.revision.track();
        let submitted = submitted.get();
        let is_learners = |text: &str| submitted.iter().any(|sql| text.contains(sql));
        player.read(|session| first_error(session, is_learners))
    });
    let note =
        |message| view! { <pre class="learn-note fault" data-role="sql-error">{message}</pre> };
    let save_draft = move |event: Event| form.save_draft(control, event_target_value(&event));
    let field = if rules.is_fragment() && !rules.start.contains('\n') {
        view! {
            <input type="text" class="field task-sql" spellcheck="false" autocapitalize="off"
                aria-label=control.label.as_str() prop:value=move || value.get()
                on:input=save_draft on:keydown=run_on_enter />
        }
        .into_any()
    } else {
        view! {
            <textarea class="field task-sql" rows=rows spellcheck="false" autocapitalize="off"
                aria-label=control.label.as_str() prop:value=move || value.get()
                on:input=save_draft on:keydown=run_on_enter></textarea>
        }
        .into_any()
    };
    view! {
        <div class="task-row">
            {field}
            <Button label="Try it" shortcut="Control+Enter" data_role="run-sql" on_press=move |()| run() />
            <Button label="Reset" class="plain" data_role="reset-sql"
                on_press=move |()| form.set(control, rules.start.clone()) />
        </div>
        <div role="status">{move || error.get().map(note)}</div>
    }
    .into_any()
}

/// The error of the first failed statement so far whose text `is_relevant`.
fn first_error(session: &Session, is_relevant: impl Fn(&str) -> bool) -> Option<String> {
    let clusters = session.clusters_of::<Process>().into_iter();
    let mut statements = clusters.flat_map(|cluster| view_model::statements(session, cluster));
    let failed = statements.find(|statement| {
        statement.status == CompletionStatus::Failed && is_relevant(&statement.text)
    })?;
    Some(view_model::statement(session, failed.seq)?.message)
}

/// Lists the errors that a design causes elsewhere, as when the workload needs a missing column.
pub(super) fn run_errors(player: Player) -> impl IntoView {
    let errors = Memo::new(move |_| {
        player.coarse_revision.track();
        player.read(errors_so_far)
    });
    let note =
        |text| view! { <p class="learn-note" data-role="run-error">"In this run: "{text}</p> };
    view! { <div>{move || errors.get().into_iter().map(note).collect_view()}</div> }
}

/// The first alerts, each workload's latest error, and the first failed statement.
fn errors_so_far(session: &Session) -> Vec<String> {
    let past_alerts = session.alerts().into_iter().filter(|alert| alert.at <= session.now());
    let mut errors = Vec::from_iter(past_alerts.take(MAX_ALERTS).map(|alert| alert.text));
    for cluster in session.clusters_of::<Process>() {
        let workload = view_model::workload(session, cluster);
        errors.extend(workload.and_then(|workload| Some(workload.last_error?.text)));
    }
    errors.extend(first_error(session, |_| true));
    errors
}
