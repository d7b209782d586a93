//! Shrinks the scenario of a failing seed in a web worker, and shows the result. Shrinking removes
//! statements for as long as the same expectation still fails, which leaves a minimal reproduction.

use leptos::prelude::*;
use shardlab_layout::unit;
use shardlab_ui::export;
use shardlab_ui::player::encode_link;
use shardlab_ui::widgets::button::Button;
use shardlab_worker::Worker;
use shardlab_worker::shrink::ShrinkJob;

use super::worker_boundary::WorkerBoundary;

/// How far a shrink job has come.
#[derive(Clone, Copy, Default)]
struct ShrinkProgress {
    /// The number of candidate scenarios tried.
    attempts: u32,
    /// The number of statements in the smallest candidate that still fails.
    statements: u32,
}

/// The state of a shrink job.
#[derive(Clone, Copy, Default)]
pub struct Shrink {
    /// `None` until a job is started.
    seed: RwSignal<Option<u64>>,
    /// The failing `expect` assertion, without its keyword.
    expectation: RwSignal<String>,
    progress: RwSignal<ShrinkProgress>,
    minimized: RwSignal<Option<String>>,
    worker: Worker,
}

impl Shrink {
    pub(super) fn start(self, seed: u64, job: ShrinkJob) {
        self.clear();
        self.seed.set(Some(seed));
        self.expectation.set(job.expectation.clone());
        self.worker.start(job, move |response| {
            let (attempts, statements) = (response.attempts, response.statements);
            self.progress.set(ShrinkProgress { attempts, statements });
            if response.minimized.is_some() {
                self.worker.stop();
                self.minimized.set(response.minimized);
            }
        });
    }

    /// Cancels the job and discards its result.
    pub(super) fn clear(self) {
        self.worker.reset();
        self.seed.set(None);
        self.progress.set(ShrinkProgress::default());
        self.minimized.set(None);
    }

    fn status(self) -> String {
        let ShrinkProgress { attempts, statements } = self.progress.get();
        let progress = format!(
            "{} tried, {} left",
            unit::format_value(attempts.into(), "candidates"),
            unit::format_value(statements.into(), "statements")
        );
        if self.worker.is_running() {
            format!("Shrinking: {progress}")
        } else if self.minimized.with(Option::is_none) {
            format!("Stopped: {progress}")
        } else if attempts <= 1 {
            // The first attempt runs the unchanged scenario.
            "The failure did not reproduce with this seed, so there is nothing to shrink."
                .to_owned()
        } else {
            progress
        }
    }
}

/// The progress and result of a shrink job.
#[component]
pub fn ShrinkPanel(shrink: Shrink) -> impl IntoView {
    let title = move || {
        format!("Minimal failing scenario for seed {}", shrink.seed.get().unwrap_or_default())
    };
    view! {
        <Show when=move || shrink.seed.with(Option::is_some)>
            <section class="shrink" data-role="shrink" aria-label="Minimal failing scenario">
                <h3>{title}</h3>
                <p><code>{move || format!("expect {}", shrink.expectation.get())}</code></p>
                <WorkerBoundary worker=shrink.worker>
                    <div class="button-row">
                        <p role="status" data-role="shrink-progress">{move || shrink.status()}</p>
                        <Show when=move || shrink.worker.is_running()>
                            <Button label="Stop" class="small" data_role="shrink-stop"
                                on_press=move |()| shrink.worker.stop() />
                        </Show>
                    </div>
                </WorkerBoundary>
                {move || shrink.minimized.get().map(|scenario| view! {
                    <Minimized scenario=scenario />
                })}
            </section>
        </Show>
    }
}

#[component]
fn Minimized(scenario: String) -> impl IntoView {
    let link = format!("#{}", encode_link(&scenario));
    let copy_status = RwSignal::new("");
    let source = scenario.clone();
    let copy = move |()| {
        export::copy_to_clipboard(&source, move |copied| {
            copy_status.set(if copied { "Copied." } else { "The browser blocked copying." });
        });
    };
    view! {
        <pre class="shrunk" data-role="shrunk" tabindex="0" role="region" aria-label="Scenario">
            {scenario}
        </pre>
        <div class="button-row">
            <a class="button small" data-role="shrink-open" href=link>"Open in the lab"</a>
            <Button label="Copy" class="small" data_role="shrink-copy" on_press=copy />
            <span role="status">{copy_status}</span>
        </div>
    }
}
