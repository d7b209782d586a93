//! The optional part of the lab interface for statements that declare something other than a
//! cluster.
//!
//! For example, the placement lab's `table users: id 8B, name 40B` declares a table whose size is
//! calculated without simulating anything. The runtime passes such lines to the lab, which collects
//! them in its [`Declarations`]. An expectation can then name a declared object as its subject, as
//! in `expect stored-before(users) < 1GB`.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::any::Any;
use core::fmt::Debug;
use dyn_clone::DynClone;
use shardlab_base::number::Number;
use shardlab_base::text::{
    KeywordDoc, KeywordExample, MetricDoc, ParseResult, Reader, contains_keyword,
};

/// The keywords of a lab's declarations.
#[derive(Debug)]
pub struct DeclarationInfo {
    /// The title of their chapter in the language reference.
    pub title: &'static str,
    /// The keywords that begin a declaration.
    pub keywords: &'static [KeywordDoc],
    /// An example line for each of [`Self::keywords`].
    pub examples: &'static [KeywordExample],
    /// The metrics of declared objects.
    pub metrics: &'static [MetricDoc],
    /// Creates the state of a scenario that has declared nothing yet.
    pub empty: fn() -> Box<dyn Declarations>,
}

impl DeclarationInfo {
    pub(crate) fn has_keyword(&self, keyword: &str) -> bool {
        contains_keyword(self.keywords, keyword)
    }

    pub(crate) fn has_metric(&self, keyword: &str) -> bool {
        contains_keyword(self.metrics, keyword)
    }
}

/// The objects that one scenario has declared with the keywords of one lab.
pub trait Declarations: Any + Debug + DynClone {
    fn info(&self) -> &'static DeclarationInfo;

    /// Parses a declaration, starting at its keyword. An object cannot take one of `cluster_names`,
    /// because the subject of a metric would then be ambiguous.
    fn parse(&mut self, reader: &mut Reader<'_, '_>, cluster_names: &[&str]) -> ParseResult<()>;

    /// The names of the declared objects, in source order.
    fn names(&self) -> Vec<&str>;

    /// Warnings that belong to no single line. Called once the whole scenario is parsed.
    fn warnings(&self) -> Vec<String>;

    /// One of [`DeclarationInfo::metrics`] for the named object, or for all objects if `subject` is
    /// `None`. Returns `None` if there is no such object.
    fn metric(&self, keyword: &str, subject: Option<&str>) -> Option<Number>;

    /// The reason why the value of `metric` must not decide a verdict, if there is one.
    fn unmeasured_reason(&self, keyword: &str, subject: Option<&str>) -> Option<&'static str>;

    /// Whether `other` has the same type and value. If an edit changes it, the run restarts.
    fn equals(&self, other: &dyn Any) -> bool;
}

dyn_clone::clone_trait_object!(Declarations);

impl PartialEq for dyn Declarations {
    fn eq(&self, other: &Self) -> bool {
        self.equals(other)
    }
}
