//! Non-modal status messages, which report the outcome of an action such as copying a link.

use leptos::prelude::*;

use super::icon::Icon;

/// Selects the color and symbol of a notice.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NoticeLevel {
    #[default]
    Info,
    Success,
    Error,
}

/// A message for the user, which [`NoticeBar`] shows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Notice {
    pub level: NoticeLevel,
    pub message: String,
}

impl Notice {
    #[must_use]
    pub fn new(level: NoticeLevel, message: impl Into<String>) -> Self {
        Self { level, message: message.into() }
    }
}

/// Shows the latest notice until it is dismissed.
#[component]
pub fn NoticeBar(notice: RwSignal<Option<Notice>>) -> impl IntoView {
    view! {
        <div class="notice-region" role="status" data-role="notice">
            {move || {
                notice
                    .get()
                    .map(|current| {
                        let (class, symbol) = match current.level {
                            NoticeLevel::Info => ("notice", "i"),
                            NoticeLevel::Success => ("notice good", "✓"),
                            NoticeLevel::Error => ("notice fault", "!"),
                        };
                        view! {
                            <div class=class>
                                <span class="notice-mark" aria-hidden="true">{symbol}</span>
                                <p>{current.message}</p>
                                <button
                                    type="button"
                                    class="button plain icon small"
                                    aria-label="Dismiss"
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
