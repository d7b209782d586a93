//! The picture beside a lesson's recap, in which the reader can page through the lesson's steps.
//!
//! Each narrated step is shown at its last beat, where its run has played out, together with that
//! beat's sentence. The pictures come from the same runs as in the steps themselves.

use leptos::prelude::*;
use shardlab_ui::closeup::NameColors;
use shardlab_ui::widgets::button::Button;

use super::run::Run;
use super::story;
use crate::href;
use crate::model::library::Step;

/// `None` if no step of the document has beats.
pub(super) fn view(recap: Step) -> Option<AnyView> {
    let steps = Vec::from_iter(recap.siblings().filter(|step| !step.section().beats().is_empty()));
    let last = steps.len().checked_sub(1)?;
    // The first step usually shows the problem, whereas the reader should remember the solution.
    let key_step = recap.section().meta.key_step.as_ref();
    let opening = steps.iter().position(|step| Some(&step.section().title) == key_step);
    let position = RwSignal::new(opening.unwrap_or(last));
    let steps = StoredValue::new(steps);
    let step = move || steps.read_value()[position.get()];
    let is_first = Signal::derive(move || position.get() == 0);
    let is_last = Signal::derive(move || position.get() == last);
    let earlier = move |()| position.update(|index| *index = index.saturating_sub(1));
    let later = move |()| position.update(|index| *index = last.min(*index + 1));
    let panel = view! {
        <section class="learn-review" aria-label="The lesson's pictures">
            <nav aria-label="Pictures">
                <Button label="Previous picture" data_role="previous-picture" disabled=is_first
                    on_press=earlier />
                <a href=move || href(&step().path())>{move || step().section().title.clone()}</a>
                <Button label="Next picture" data_role="next-picture" disabled=is_last
                    on_press=later />
            </nav>
            // A new key disposes of the previous step's run.
            <For each=move || [position.get()] key=|index| *index
                children=move |_| untrack(|| closing_picture(step())) />
        </section>
    };
    Some(panel.into_any())
}

fn closing_picture(step: Step) -> Option<AnyView> {
    provide_context(NameColors::default());
    Run::open(step).map(|run| story::last_beat(step, run))
}
