//! The state of a Web Worker job that runs variants of the current scenario: one per seed, or one
//! per value of its `vary` parameter.

use leptos::prelude::*;
use shardlab_ui::player::Player;
use shardlab_ui::player::session::Session;
use shardlab_worker::parameter_sweep::{
    ParameterSweepJob, ParameterSweepResponse, VariantResult, Variants,
};
use shardlab_worker::{Attachments, Worker};

/// The finished runs of the `vary` statement. The results view runs them, and shares them with the
/// example's claims through this context.
#[derive(Clone, Copy, Default)]
pub struct SweepResults(pub RwSignal<Vec<VariantResult>>);

impl SweepResults {
    /// Provides the context, and discards its results whenever the scenario is edited.
    pub fn provide(player: Player) {
        let results = Self::default();
        provide_context(results);
        Effect::new(move || {
            player.text.track();
            results.0.set(Vec::new());
        });
    }
}

/// The variants that have run so far.
#[derive(Clone, Copy, Default)]
pub struct VariantRuns {
    /// The finished runs, in order.
    pub results: RwSignal<Vec<VariantResult>>,
    /// The number of variants; zero until the worker has reported it.
    pub total: RwSignal<u32>,
    /// Stopping the worker keeps the finished runs.
    pub worker: Worker,
}

impl VariantRuns {
    /// Runs variants of the player's scenario, replacing earlier results.
    pub fn start(self, player: Player, variants: Variants) {
        self.clear();
        let scenario = player.read(Session::finite_text);
        let files = player.read(|session| Attachments::new(&session.files()));
        self.worker.start(ParameterSweepJob { scenario, files, variants }, move |response| {
            match response {
                ParameterSweepResponse::Total(total) => self.total.set(total),
                ParameterSweepResponse::Variant(result) => {
                    self.results.update(|results| results.push(result));
                }
                ParameterSweepResponse::Done => self.worker.stop(),
            }
        });
    }

    /// Cancels the job and discards its results.
    pub fn clear(self) {
        self.worker.reset();
        self.results.set(Vec::new());
        self.total.set(0);
    }

    /// Whether more results are expected. Reactive.
    #[must_use]
    pub fn is_pending(self) -> bool {
        self.worker.is_running() && self.results.with(Vec::len) < self.total.get() as usize
    }
}
