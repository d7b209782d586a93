//! Starts and edits the what-if of a running scenario. [`WhatIf`] explains its text.

use shardlab_base::{Duration, Time};
use shardlab_runtime::lab::Registry;
use shardlab_runtime::scenario::When;
use shardlab_runtime::scenario::end::MAX_END;
use shardlab_runtime::session::{Session, WhatIf};

use crate::edit::{InvalidActions, apply_with};
use crate::{Change, Edited, SectionId};

/// A shorter run has too few requests to compare. An action also needs this long to show its effect.
pub const MIN_DURATION: Duration = Duration::seconds(5);

/// The end of a comparison that covers all that the user has seen, in whole seconds.
#[must_use]
pub fn horizon(session: &Session) -> Time {
    if !session.scenario().is_endless() {
        return session.scenario().finite_end();
    }
    let last_action = session.frontier_actions().last().map_or(Time::ZERO, |action| action.at);
    let end = session.frontier_time().max(session.seek_target()).max(last_action + MIN_DURATION);
    Time(end.0.next_multiple_of(Duration::seconds(1).0)).min(MAX_END)
}

/// The session's what-if, or else a new one that changes nothing yet. For an endless run, either
/// reaches at least to the [`horizon`].
#[must_use]
pub fn current(session: &Session) -> WhatIf {
    let (text, until) = (session.text().to_owned(), horizon(session));
    match WhatIf::read(session.labs(), &text) {
        Some(open) if session.is_endless() => WhatIf { until: open.until.max(until), ..open },
        Some(open) => open,
        None => WhatIf { before: text.clone(), changed: text, until },
    }
}

/// Like [`current`], for a comparison of designs. The cost of a statement soon settles, so an endless run
/// is compared only until a little after its last action, however long the user has watched it.
#[must_use]
pub fn of_design(session: &Session) -> WhatIf {
    let times = session.scenario().statements.iter().filter_map(|statement| match statement.when {
        When::At(at) => Some(at),
        _ => None,
    });
    let settled = times.max().unwrap_or_default() + MIN_DURATION + MIN_DURATION;
    let settled = Time(settled.0.next_multiple_of(Duration::seconds(1).0)).min(MAX_END);
    let until = if session.is_endless() { settled } else { session.scenario().finite_end() };
    let text = session.text().to_owned();
    match WhatIf::read(session.labs(), &text) {
        Some(open) => WhatIf { until: open.until.max(until), ..open },
        None => WhatIf { before: text.clone(), changed: text, until },
    }
}

/// Whether a change from the start of the run should open a what-if unasked. It should if it would
/// otherwise discard a live run that is long enough to compare.
#[must_use]
pub fn is_worth_comparing(session: &Session) -> bool {
    session.is_endless() && session.frontier_time() >= Time::ZERO + MIN_DURATION
}

/// Like [`crate::apply`] on the changed run, but returns the text of the whole what-if. The change
/// may make earlier actions invalid, as fewer machines do to a crash. The comparison reports those.
///
/// # Errors
/// Explains why the change would make the scenario invalid.
pub fn apply(
    labs: Registry,
    base: WhatIf,
    id: SectionId,
    change: Change<'_>,
) -> Result<Edited, String> {
    let edited = apply_with(labs, &base.changed, id, change, InvalidActions::Tolerated)?;
    Ok(Edited { text: WhatIf { changed: edited.text, ..base }.to_text(), ..edited })
}
