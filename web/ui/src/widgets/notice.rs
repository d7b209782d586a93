//! Non-modal status messages, which report the outcome of an action such as copying a link.

use std::time::Duration;

use leptos::prelude::*;

use super::button::Button;
use super::icon::Icon;

/// How long a confirmation stays on the screen.
const CONFIRMATION_TIME: Duration = Duration::from_secs(6);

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
    /// Adds a button that saves the page as an image.
    pub offers_image: bool,
}

impl Notice {
    #[must_use]
    pub fn new(level: NoticeLevel, message: impl Into<String>) -> Self {
        Self { level, message: message.into(), offers_image: false }
    }
}

/// Shows the latest notice. A confirmation goes away by itself. Other notices ask something of the
/// user, and so stay until they are dismissed.
#[component]
pub fn NoticeBar(notice: RwSignal<Option<Notice>>) -> impl IntoView {
    Effect::new(move || {
        let level = notice.read().as_ref().map(|current| current.level);
        let dismiss = move || {
            notice.try_set(None);
        };
        if level == Some(NoticeLevel::Success)
            && let Ok(timer) = set_timeout_with_handle(dismiss, CONFIRMATION_TIME)
        {
            // A newer notice reruns the effect, and must not be dismissed by this timer.
            on_cleanup(move || timer.clear());
        }
    });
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
                                {current.offers_image.then(|| view! {
                                    <Button label="Save as image" class="small"
                                        data_role="share-image"
                                        on_press=|()| crate::export::page::download() />
                                })}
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
