//! Non-modal status messages.

use leptos::prelude::*;

use super::icon::Icon;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Tone {
    #[default]
    Plain,
    Good,
    Fault,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notice {
    pub tone: Tone,
    pub words: String,
}

impl Notice {
    #[must_use]
    pub fn new(tone: Tone, words: impl Into<String>) -> Self {
        Self { tone, words: words.into() }
    }
}

/// Shows the latest notice until it is dismissed.
#[component]
pub fn NoticeBar(notice: RwSignal<Option<Notice>>) -> impl IntoView {
    view! {
        <div class="notice-place" role="status" data-role="notice">
            {move || {
                notice
                    .get()
                    .map(|said| {
                        let (class, mark) = match said.tone {
                            Tone::Plain => ("notice", "i"),
                            Tone::Good => ("notice good", "✓"),
                            Tone::Fault => ("notice fault", "!"),
                        };
                        view! {
                            <div class=class>
                                <span class="notice-mark" aria-hidden="true">{mark}</span>
                                <p>{said.words}</p>
                                <button
                                    type="button"
                                    class="button plain icon small"
                                    aria-label="Close this notice"
                                    on:click=move |_| notice.set(None)
                                >
                                    <Icon name="cross" />
                                </button>
                            </div>
                        }
                    })
            }}
        </div>
    }
}
