use crate::Advisor;
use crate::model::*;
use alloc::string::String;
use alloc::vec::Vec;
/// Rows and statements for a design, with backfilled keys added as last columns.
pub struct Dataset {
    /// By table.
    pub rows: Vec<Vec<Vec<Cell>>>,
    /// Each statement with its template.
    pub transactions: Vec<Vec<(usize, String)>>,
}
pub fn dataset(_advisor: &Advisor, _design: &Design) -> Dataset {
    todo!()
}
/// Creates the design's tables with the target's hash, and loads the rows.
pub fn load(
    _advisor: &Advisor,
    _design: &Design,
    _dataset: &Dataset,
) -> Result<shardlab_sql::Cluster, String> {
    todo!()
}
pub fn measure(_advisor: &Advisor, _design: &Design) -> Measurement {
    Measurement::default()
}
/// A playground scenario of the design under its traffic, without the user's rows or literals.
pub fn scenario(_advisor: &Advisor, _design: &Design) -> Result<String, String> {
    Err("".into())
}
