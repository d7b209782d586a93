use crate::access::Analysis;
use crate::model::*;
use alloc::string::String;
use alloc::vec::Vec;
pub struct Ranking {
    /// The finalists, best first.
    pub candidates: Vec<Candidate>,
}
pub fn rank(_input: &Input, _analysis: &Analysis, _options: &Options) -> Result<Ranking, String> {
    todo!()
}
/// Lets the measurements correct the order, once all finalists have one.
pub fn rerank(_ranking: &mut Ranking) {}
