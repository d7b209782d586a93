//! Folds ALTER TABLE statements into table drafts.

use super::draft::{Draft, Spread};
use super::reader::{Reader, listed};
use super::{IDLE, Schema};
use alloc::format;
use alloc::string::String;

impl Schema {
    pub(super) fn alter(&mut self, mut reader: Reader<'_>, line: u32) {
        if reader.takes(&["database"]) {
            self.regions_of(reader);
            return;
        }
        if !reader.takes(&["table"]) {
            // Ignore ALTER INDEX, ALTER SEQUENCE and similar statements.
            return;
        }
        reader.takes(&["if", "exists"]);
        reader.takes(&["only"]);
        let Some(path) = reader.path() else { return };
        if reader.takes(&["attach", "partition"]) {
            if let Some(piece) = reader.path().and_then(|it| self.draft(&it)) {
                piece.is_piece = true;
            }
            self.piece(&path, reader, line);
            return;
        }
        let Some(at) = self.place(&path) else {
            // Dumps also use ALTER TABLE … OWNER for views and sequences.
            if !reader.is(&["owner"]) {
                self.leave(line, &path.name, "ALTER TABLE for a table that is not there");
            }
            return;
        };
        let mut draft = core::mem::take(&mut self.drafts[at]);
        if reader.is(&["partition", "by"])
            || reader.is(&["shard", "by"])
            || reader.takes(&["set", "locality"])
        {
            self.tail(&mut draft, reader);
        } else if !draft.is_piece {
            for action in listed(reader.tokens) {
                self.action(&mut draft, Reader::new(action), line);
            }
        }
        self.drafts[at] = draft;
    }

    fn action(&mut self, draft: &mut Draft, mut reader: Reader<'_>, line: u32) {
        let whole = reader;
        if reader.takes(&["add"]) {
            reader.takes(&["column"]);
            reader.takes(&["if", "not", "exists"]);
            // MySQL adds several columns in parentheses.
            match reader.group() {
                Some(parts) => {
                    listed(parts).into_iter().for_each(|it| self.part(draft, Reader::new(it)));
                }
                None => self.part(draft, reader),
            }
        } else if reader.takes(&["modify"]) || reader.takes(&["change"]) {
            reader.takes(&["column"]);
            let old = reader.peek().map(|it| it.text.clone());
            if whole.is(&["change"]) {
                reader.next();
            }
            let place = draft.columns.iter().position(|it| Some(&it.name) == old.as_ref());
            self.column(draft, reader);
            if let (Some(place), Some(new)) = (place, draft.columns.pop()) {
                draft.columns[place] = new;
            }
        } else if reader.takes(&["alter"]) {
            reader.takes(&["column"]);
            let name = reader.name().unwrap_or_default();
            let Some(column) = draft.columns.iter_mut().find(|it| it.name == name) else {
                self.leave(line, &format!("{}.{name}", draft.name), "there is no such column");
                return;
            };
            if reader.takes(&["set", "default"]) {
                column.default = Some(reader.tokens.into());
            } else if reader.takes(&["drop", "default"]) {
                column.default = None;
            } else if reader.takes(&["set", "not", "null"]) {
                column.required = true;
            } else if reader.takes(&["drop", "not", "null"]) {
                column.required = false;
            } else if reader.takes(&["add"]) && self.identity(&mut reader) {
                column.counts = true;
            } else if reader.takes(&["type"]) || reader.takes(&["set", "data", "type"]) {
                self.leave(
                    line,
                    &format!("{}.{name}", draft.name),
                    "it keeps the type that it had",
                );
            }
        } else if !whole.is(&["owner"]) && !whole.is(&["auto_increment"]) {
            let said = whole.tokens.iter().take(3).map(|it| it.text.to_uppercase());
            let said: alloc::vec::Vec<String> = said.collect();
            let reshapes = whole.is(&["drop"]) || whole.is(&["rename"]);
            let why = if reshapes { "a pasted table stays as it was defined" } else { IDLE };
            self.leave(line, &format!("{}: {}", draft.name, said.join(" ")), why);
        }
    }

    /// Reads CockroachDB's PRIMARY REGION, REGIONS and ADD REGION.
    pub(super) fn regions_of(&mut self, mut reader: Reader<'_>) {
        while let Some(token) = reader.next() {
            let is_primary = token.text == "primary";
            if !is_primary && token.text != "region" && token.text != "regions" {
                continue;
            }
            reader.takes_any(&["region", "regions"]);
            reader.takes(&["="]);
            while let Some(region) = reader.peek().filter(|it| it.text != "regions") {
                reader.next();
                if !self.regions.contains(&region.text) {
                    let place = if is_primary { 0 } else { self.regions.len() };
                    self.regions.insert(place, region.text.clone());
                }
                if !reader.takes(&[","]) {
                    break;
                }
            }
        }
    }

    /// Sets the distribution from Citus or a VSchema, overriding PARTITION BY.
    pub(super) fn spread(&mut self, at: usize, spread: Spread) {
        self.drafts[at].spread = spread;
        self.drafts[at].pieces.clear();
    }
}
