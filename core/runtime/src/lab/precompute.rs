//! The optional part of the lab interface for a lab that computes its results in bulk.
//!
//! Placing a million keys takes no simulated time, but far more real time than the page can spend
//! between two frames. The runtime therefore lets the lab do such work in steps, while simulated
//! time stands still. This happens before the run, as a [`Precomputation`], and before each request
//! that the lab sends with [`BuildContext::request_after_precompute`].
//!
//! A step's budget is counted in *work units*, an estimate of CPU time. One unit is about the cost
//! of examining one node, ring token or lookup table entry while placing a key.
//!
//! [`BuildContext::request_after_precompute`]: super::BuildContext::request_after_precompute

use super::Lab;
use crate::scenario::Scenario;
use crate::session::key_source::Files;
use crate::session::precomputed::{Precomputed, Progress};
use alloc::boxed::Box;
use alloc::rc::Rc;
use core::any::Any;
use core::fmt::Debug;
use dyn_clone::DynClone;

/// Divides the long computations of lab `L` into steps.
///
/// A lab implements this trait for a unit struct. The methods take `&self` only so that
/// [`Lab::ANALYSIS`] can hold a trait object.
pub trait AnalysisHooks<L: Lab> {
    /// Plans the work that must precede the scenario's run, without doing any of it. `previous`
    /// holds the results for the scenario before its last edit, which the lab may reuse.
    fn plan(
        &self,
        scenario: &Scenario,
        files: &Rc<Files>,
        previous: &Precomputed,
    ) -> Box<dyn Precomputation>;

    /// Computes part of the result of a request, and deducts the work from `budget`. Returns true
    /// when the result is complete.
    fn precompute_request(&self, process: &mut L, request: &L::Request, budget: &mut u64) -> bool;

    /// The progress of `precompute_request`; `None` between requests.
    fn precompute_progress(&self, process: &L) -> Option<RequestProgress>;
}

/// How far a node has come with a request that places its keys again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestProgress {
    pub placed_keys: usize,
    pub total_keys: usize,
}

/// Work that one lab must finish before a run starts, together with its results so far.
pub trait Precomputation: Any + Debug + DynClone {
    /// Does about `budget` work units. Returns true if no work is left.
    fn step(&mut self, scenario: &Scenario, budget: u64) -> bool;

    fn progress(&self) -> Progress;
}

dyn_clone::clone_trait_object!(Precomputation);
