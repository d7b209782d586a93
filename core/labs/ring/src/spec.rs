//! Parses failure detector options: `suspect after 400ms, rebuild never`.

use super::controller::ControllerConfig;
use super::map::Plan;
use alloc::string::String;
use shardlab_base::Span;
use shardlab_base::text::reader::{Read, Reader};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Spec {
    pub beat: Span,
    pub suspect: Span,
    /// Downtime after which a node's data is re-replicated; `None` means never.
    pub rebuild: Option<Span>,
}

impl Default for Spec {
    fn default() -> Self {
        Self {
            beat: Span::millis(100),
            suspect: Span::millis(400),
            rebuild: Some(Span::seconds(3)),
        }
    }
}

impl Spec {
    /// Returns false, consuming nothing, if the next token is not one of these options.
    pub fn option(&mut self, reader: &mut Reader<'_, '_>) -> Read<bool> {
        match reader.ahead() {
            "suspect" => {
                reader.take();
                reader.accept("after");
                self.suspect = reader.time("how long a node may be silent")?;
            }
            "rebuild" => {
                reader.take();
                self.rebuild = if reader.accept("never") {
                    None
                } else {
                    reader.accept("after");
                    Some(reader.time("how long a node may stay away")?)
                };
            }
            "beat" => {
                reader.take();
                self.beat = reader.time("how often the controller asks")?;
                if self.beat < Span::millis(1) {
                    return reader.refuse(String::from("No more often than every 1ms."));
                }
            }
            _ => return Ok(false),
        }
        Ok(true)
    }

    #[must_use]
    pub fn build(&self, plan: Plan) -> ControllerConfig {
        let Self { beat, suspect, rebuild } = *self;
        ControllerConfig { plan, beat, suspect, rebuild }
    }
}

#[cfg(test)]
mod tests {
    use super::super::ClusterMap;
    use super::*;
    use alloc::rc::Rc;
    use alloc::vec::Vec;
    use shardlab_placement::Strategy;

    #[test]
    fn what_is_said_is_what_is_built_and_another_option_is_none_of_its_own() {
        let lines =
            shardlab_base::text::token::lines("suspect after 2s, rebuild never, beat 5ms, scans");
        let mut problems = Vec::new();
        let mut reader = Reader::new(&lines[0], &mut problems);
        let mut spec = Spec::default();
        while matches!(spec.option(&mut reader), Ok(true)) && reader.accept(",") {}
        assert_eq!(reader.ahead(), "scans");
        assert!(matches!(spec.option(&mut reader), Ok(false)));
        let built = spec.build(Plan::new(ClusterMap::empty(&Rc::new(Strategy::Modulo), 1)));
        assert_eq!((built.beat, built.suspect), (Span::millis(5), Span::seconds(2)));
        assert_eq!(built.rebuild, None);
        let lines = shardlab_base::text::token::lines("beat 0ms");
        let mut reader = Reader::new(&lines[0], &mut problems);
        assert!(spec.option(&mut reader).is_err());
    }
}
