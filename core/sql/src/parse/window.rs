//! OVER and WINDOW clauses.

use super::Parser;
use super::ast::{Edge, Expr, Frame, FrameUnit, Name, Window, Without};
use super::lexer::Kind;
use crate::problem::Outcome;
use alloc::vec::Vec;

impl Window {
    pub(super) fn exprs(&self) -> impl Iterator<Item = &Expr> {
        let edges = self.frame.iter().flat_map(|it| [&it.from, &it.to]);
        let far = edges.filter_map(|edge| match edge {
            Edge::Before(by) | Edge::After(by) => Some(by),
            _ => None,
        });
        self.partition.iter().chain(self.order.iter().map(|it| &it.by)).chain(far)
    }
}

impl Parser<'_> {
    /// Parses an optional `OVER (…)` or `OVER name`.
    pub(super) fn over(&mut self) -> Outcome<Option<Window>> {
        if !self.is("over") {
            return Ok(None);
        }
        if matches!(self.ahead(1).kind, Kind::Sign("(")) {
            self.at += 1;
            return self.window().map(Some);
        }
        let is_name = match &self.ahead(1).kind {
            Kind::Word => !Self::is_reserved(self.word_ahead(1)),
            Kind::Quoted(_) => true,
            _ => false,
        };
        if !is_name {
            return Ok(None);
        }
        self.at += 1;
        let base = Some((self.name("a window")?, true));
        Ok(Some(Window { base, ..Window::default() }))
    }

    /// WINDOW is not reserved, so this looks ahead for `name AS (`.
    pub(super) fn begins_windows(&self) -> bool {
        self.is("window") && self.is_ahead(2, "as") && matches!(self.ahead(3).kind, Kind::Sign("("))
    }

    pub(super) fn windows(&mut self) -> Outcome<Vec<(Name, Window)>> {
        if !self.begins_windows() {
            return Ok(Vec::new());
        }
        self.at += 1;
        self.listed(|parser| {
            let name = parser.name("a window")?;
            parser.needs("as")?;
            Ok((name, parser.window()?))
        })
    }

    fn window(&mut self) -> Outcome<Window> {
        self.needs_sign("(")?;
        let mut window = Window::default();
        let begins = ["partition", "order", "rows", "range", "groups"];
        if !begins.iter().any(|it| self.is(it)) {
            window.base = self.takes_name().map(|name| (name, false));
        }
        if self.takes_all(&["partition", "by"]) {
            window.partition = self.listed(Self::expression)?;
        }
        if self.takes_all(&["order", "by"]) {
            window.order = self.listed(Self::order_key)?;
        }
        window.frame = self.frame()?;
        self.needs_sign(")")?;
        Ok(window)
    }

    fn frame(&mut self) -> Outcome<Option<Frame>> {
        let from = self.peek().span;
        let unit = if self.takes("rows") {
            FrameUnit::Rows
        } else if self.takes("range") {
            FrameUnit::Range
        } else if self.takes("groups") {
            FrameUnit::Groups
        } else {
            return Ok(None);
        };
        let (first, last) = if self.takes("between") {
            let first = self.edge()?;
            self.needs("and")?;
            (first, self.edge()?)
        } else {
            (self.edge()?, Edge::Here)
        };
        let mut without = Without::Nothing;
        if self.takes("exclude") {
            without = if self.takes_all(&["current", "row"]) {
                Without::Row
            } else if self.takes("group") {
                Without::Group
            } else if self.takes("ties") {
                Without::Ties
            } else if self.takes_all(&["no", "others"]) {
                Without::Nothing
            } else {
                return Err(self.unexpected("CURRENT ROW, GROUP, TIES or NO OTHERS"));
            };
        }
        let span = from.upto(self.last());
        Ok(Some(Frame { span, unit, from: first, to: last, without }))
    }

    fn edge(&mut self) -> Outcome<Edge<Expr>> {
        if self.takes_all(&["current", "row"]) {
            return Ok(Edge::Here);
        }
        let by = if self.takes("unbounded") { None } else { Some(self.operand()?) };
        let is_before = self.takes("preceding");
        if !is_before && !self.takes("following") {
            return Err(self.unexpected("PRECEDING or FOLLOWING"));
        }
        Ok(match (by, is_before) {
            (None, true) => Edge::First,
            (None, false) => Edge::Last,
            (Some(by), true) => Edge::Before(by),
            (Some(by), false) => Edge::After(by),
        })
    }
}
