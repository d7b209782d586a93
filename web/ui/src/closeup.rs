//! Close-ups: pictures of a cluster's individual rows, keys or log entries.
//!
//! A lab's usual picture shows machines and rates, which suits a large run. An idea such as a
//! shuffle join is easier to see on a dozen named rows, so a lab can also draw a *close-up*. Lessons
//! are told on close-ups, and the lab page offers the same picture as a stage mode.
//!
//! A close-up knows nothing of lessons. It reads highlights from the player, and this module gives
//! it optional links to the page around it: [`NameColors`], [`MessageLabels`] and [`PictureInputs`].

pub mod marks;

use std::collections::BTreeMap;

use leptos::prelude::*;
pub use shardlab_runtime::scenario::closeup::CloseupOptions;

/// The color in which the picture draws each name, such as `Ann` or `n2`, so that a sentence can
/// use the same one. Names are in lower case, and colors are CSS values such as `var(--node-1)`.
#[derive(Clone, Copy, Default)]
pub struct NameColors(pub RwSignal<BTreeMap<String, String>>);

/// Whether the picture is part of the course, and not of a lab. Only the course has sentences that
/// ask for the colors of names. Call this while building a view, since it reads the context.
#[must_use]
pub fn is_in_course() -> bool {
    use_context::<NameColors>().is_some()
}

/// Whether the picture belongs to a task. Like [`is_in_course`], this reads the context.
#[must_use]
pub fn is_in_task() -> bool {
    use_context::<PictureInputs>().is_some()
}

/// Whether the run is still the one that a lesson's author wrote, and so is cheap to repeat. Tasks
/// and labs do not provide this.
#[derive(Clone, Copy)]
pub struct IsAuthoredRun(pub Memo<bool>);

/// Keeps the page's [`NameColors`] up to date with `colors`, if the page provides any.
pub fn publish_name_colors(colors: impl Fn() -> BTreeMap<String, String> + Send + Sync + 'static) {
    let Some(NameColors(published)) = use_context() else { return };
    let colors = Memo::new(move |_| colors());
    Effect::new(move || {
        let entries = colors.get().into_iter().map(|(name, color)| (name.to_lowercase(), color));
        published.write().extend(entries);
    });
}

/// A decision that the user makes on the picture, such as the positions of a node's tokens.
#[derive(Clone)]
pub struct PictureInput {
    /// Says what the input controls, in words that a close-up recognizes, such as `key orders`.
    pub binding: String,
    /// The values that one item may take, in order.
    pub allowed: Vec<String>,
    /// The current items. A simple choice has one, and three split points are three items.
    pub items: Signal<Vec<String>>,
    /// Replaces the items, which rewrites the scenario.
    pub set_items: Callback<Vec<String>>,
}

/// The inputs that the page offers as context. Without any, a close-up has no handles.
#[derive(Clone, Default)]
pub struct PictureInputs(pub Vec<PictureInput>);

impl PictureInputs {
    #[must_use]
    pub fn from_context() -> Self {
        use_context().unwrap_or_default()
    }

    #[must_use]
    pub fn find(&self, binding: &str) -> Option<&PictureInput> {
        self.0.iter().find(|input| input.binding == binding)
    }
}

/// The words in which the pictures describe each message in flight, so that a list of the same
/// messages can use the same words.
///
/// Each cluster's close-up replaces all of its labels at once. They are therefore kept by cluster
/// first, and then by the sequence number of the message's send event.
#[derive(Clone, Copy, Default)]
pub struct MessageLabels(RwSignal<BTreeMap<usize, BTreeMap<u32, String>>>);

impl MessageLabels {
    /// Returns `None` unless some picture has words for the message.
    #[must_use]
    pub fn find(self, send_seq: u32) -> Option<String> {
        self.0.with(|clusters| {
            let mut labels = clusters.values().filter_map(|labels| labels.get(&send_seq));
            labels.find(|label| !label.is_empty()).cloned()
        })
    }
}

/// Keeps this cluster's share of the page's [`MessageLabels`] up to date with `labels`, if the page
/// provides any.
pub fn publish_message_labels(
    cluster: usize,
    labels: impl Fn() -> BTreeMap<u32, String> + 'static,
) {
    let Some(MessageLabels(published)) = use_context() else { return };
    Effect::new(move || {
        let labels = labels();
        published.write().insert(cluster, labels);
    });
    // An edit gives the sequence numbers to other messages, so labels must go with their picture.
    on_cleanup(move || {
        published.try_update(|clusters| clusters.remove(&cluster));
    });
}

/// Whether the scenario has a comment such as `# closeup: hide total`, which names this `part`.
/// Each call scans the whole scenario, so a loop should parse the [`CloseupOptions`] once instead.
#[must_use]
pub fn is_hidden(scenario: &str, part: &str) -> bool {
    CloseupOptions::parse(scenario).hides(part)
}
