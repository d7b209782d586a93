//! Renders a report.
use alloc::string::String;
use shardlab_advisor_model::Report;
pub const STYLE: &str = "";
/// The sections of the answer as escaped HTML, for the page and for `html`.
pub fn body(_report: &Report) -> String {
    String::new()
}
/// A self-contained document.
pub fn html(_report: &Report) -> String {
    String::new()
}
pub fn text(_report: &Report) -> String {
    String::new()
}
