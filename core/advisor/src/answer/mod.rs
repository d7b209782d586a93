pub fn report(advisor: &crate::Advisor) -> crate::model::Report {
    crate::model::Report { candidates: advisor.ranking.candidates.clone(), ..Default::default() }
}
