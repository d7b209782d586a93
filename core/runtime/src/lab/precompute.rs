//! The optional part of the lab interface for a lab that computes its results in bulk.
//!
//! A computation can take no simulated time, but far more real time than the page can spend between
//! two frames. The runtime therefore lets a lab do such work in steps, while simulated time stands
//! still. This happens before the run, as a [`Precomputation`], and before each request that the
//! lab sends with [`BuildContext::request_after_precompute`].
//!
//! A step's budget is counted in *work units*, an estimate of CPU time. One unit takes a few
//! nanoseconds. For example, a request that costs a million units is prepared in four steps of
//! 250,000, and only then delivered to its node.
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
/// [`Lab::PRECOMPUTE`] can hold a trait object.
pub trait PrecomputeHooks<L: Lab> {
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
    fn precompute_progress(&self, process: &L) -> Option<Progress>;

    /// The limit on the work that one run may spend in `precompute_request`.
    fn work_limit(&self) -> WorkLimit;
}

/// The amount of work on requests at which a run is truncated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WorkLimit {
    pub units: u64,
    /// The plural noun by which the notice of truncation refers to the work.
    pub subject: &'static str,
}

/// Work that one lab must finish before a run starts, together with its results so far.
pub trait Precomputation: Any + Debug + DynClone {
    /// Does about `budget` work units. Returns true if no work is left.
    fn step(&mut self, scenario: &Scenario, budget: u64) -> bool;

    /// The progress in work units.
    fn progress(&self) -> Progress;
}

dyn_clone::clone_trait_object!(Precomputation);
