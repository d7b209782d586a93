//! Decides in which part of the engine each function lies. The first view needs all that it reaches, but for those that
//! the start page did not run when it was recorded. So what is new since then comes with the first view, if that reaches
//! it, until somebody records again. Some labs have an engine of their own, which comes when they are opened.

use std::collections::{BTreeSet, HashMap, HashSet};

use rustc_demangle::demangle;
use wasmparser::ExternalKind;

use super::links::{Links, Needs};
use super::module::{Module, Told};
use super::unused::{SMALL, Unused};
use super::write::{Cut, FIRST, SHARED};

/// A lab whose engine is a part of its own.
pub(super) struct Lab {
    /// What its file is called.
    pub name: &'static str,
    /// The word that begins its lines in a text, as a regular expression.
    pub word: &'static str,
    /// Paths of what is in it. All else that only this reaches comes with it.
    paths: &'static [&'static str],
}

pub(super) const LABS: [Lab; 6] = [
    Lab {
        name: "transactions",
        word: "database",
        paths: &["shardlab::txn::", "shardlab::check::isolation::", "tenant::transactions::"],
    },
    Lab {
        name: "storage",
        word: "engine",
        paths: &["shardlab::store::disk::", "shardlab::store::mvcc::", "tenant::storage::"],
    },
    Lab { name: "sql", word: "sql", paths: &["shardlab::sql::", "tenant::sql::"] },
    Lab { name: "shards", word: "shards", paths: &["shardlab::raft::host::", "tenant::shards::"] },
    Lab { name: "transfers", word: "transfers", paths: &["tenant::commit::"] },
    Lab { name: "quorum", word: "quorum", paths: &["shardlab::quorum::", "tenant::quorum::"] },
];

/// The reader of other databases' schemas is cut from the engine of SQL: it comes when somebody pastes one, and the page
/// asks for it by its word. So is the cipher by which Vitess places rows, which comes with a text that names it.
pub(super) const SCHEMAS: Lab = Lab {
    name: "schemas",
    word: "(schemas|.*vitess_hash)",
    paths: &[
        "shardlab::sql::adopt::",
        "shardlab::sql::measure::",
        "tenant::sql::rehearsal::",
        "::Ended>::csv",
        "shardlab::sql::csv::",
        "::rehearse::said",
        "::rehearse::first",
        "::product::vitess_hash",
    ],
};
/// The ways into it. The tables for a stopwatch lie there, too, the views of a statement that takes long, and the writer of CSV.
const DOORS: [&str; 8] = [
    "::product::vitess_hash",
    "::Ended>::csv",
    "::rehearse::said",
    "::rehearse::first",
    "::adopt::adopt",
    "::adopt::is_foreign",
    "::measure::Orders>::new",
    "::rehearsal::panel",
];

/// Functions that bring much with them: they come later, whatever was recorded. The first is small and has much constant
/// data; by the others a worker enters the engine of SQL.
const HEAVY: [&str; 4] = [
    "shardlab_web::pages::scenarios::header",
    "shardlab::tenant::sql::rehearse::rehearse",
    "shardlab::tenant::sql::rehearse::said",
    "shardlab::tenant::sql::rehearse::first",
];

/// Cuts a module; `fetch` is in the name of the import that fetches a part.
pub(super) fn choose(
    module: &Module<'_>,
    links: &Links<'_>,
    unused: &Unused,
    fetch: &str,
) -> Told<Cut> {
    let fetch = module.imports.iter().position(|import| import.name.contains(fetch));
    let fetch = fetch.ok_or("nothing is imported that fetches a part")? as u32;
    let mut walk = Walk::new(module, links);
    let count = module.functions.len() as u32;
    let named = |it: &dyn Fn(&str) -> bool| -> Vec<bool> {
        (0..count).map(|at| module.names.get(&at).is_some_and(|name| it(name))).collect()
    };
    let later =
        named(&|name| unused.has(name) || HEAVY.contains(&&*format!("{:#}", demangle(name))));
    let mut labs: Vec<Option<usize>> = (0..count).map(|at| lab(module, at)).collect();
    walk.share(&mut labs)?;
    // What may be written to is there from the start, and what it names is known.
    let fixed = links.data.iter().enumerate().filter(|(_, piece)| piece.fixed);
    let exports = module.exports.iter().filter(|export| export.kind == ExternalKind::Func);
    let exports: Vec<u32> = exports.map(|export| export.index).collect();
    let first = walk.reach(&exports, fixed.map(|(at, _)| at), |it| later[it as usize])?;
    walk.take(&first, FIRST);
    // What the first part calls but does not have, and so on; the engines of labs have parts of their own.
    let mut called = exports;
    for function in &first.functions {
        called.extend(module.called(*function)?);
        called.extend(walk.needs(*function).into_iter().flat_map(|it| walk.named(it)));
    }
    for piece in &first.data {
        called.extend(walk.named(&links.data[*piece].needs));
    }
    let second = walk.reach(&called, [], |it| labs[it as usize].is_some())?;
    walk.take(&second, SHARED);
    let mut reached = Vec::new();
    for own in 0..LABS.len() {
        let starts: Vec<u32> = (0..count).filter(|it| labs[*it as usize] == Some(own)).collect();
        let other = |it: u32| labs[it as usize].is_some_and(|lab| lab != own);
        reached.push(walk.reach(&starts, [], other)?);
    }
    let sql = LABS.iter().position(|lab| lab.name == "sql").ok_or("SQL has no part")?;
    let adopts =
        named(&|name| SCHEMAS.paths.iter().any(|it| format!("{:#}", demangle(name)).contains(it)));
    let door = named(&|name| DOORS.iter().any(|it| format!("{:#}", demangle(name)).ends_with(it)));
    let is_start = |it: &u32| labs[*it as usize] == Some(sql) && !adopts[*it as usize];
    let starts: Vec<u32> = (0..count).filter(is_start).collect();
    let without = walk.reach(&starts, [], |it| door[it as usize])?;
    for (own, reached) in reached.iter().enumerate() {
        walk.take(reached, SHARED + 1 + own as u8);
    }
    let (sql_part, schemas) = (SHARED + 1 + sql as u8, SHARED + 1 + LABS.len() as u8);
    walk.shift(&reached[sql], sql_part, schemas);
    walk.shift(&without, schemas, sql_part);
    walk.cut(fetch)
}

/// The lab in whose engine a function is, if it has a part of its own.
fn lab(module: &Module<'_>, function: u32) -> Option<usize> {
    if module.body(function)?.as_bytes().len() < SMALL {
        return None;
    }
    let path = format!("{:#}", demangle(module.names.get(&function)?));
    let mut found =
        (0..LABS.len()).filter(|lab| LABS[*lab].paths.iter().any(|it| path.contains(it)));
    found.next().filter(|_| found.next().is_none())
}

/// Parts of the engine that are about all labs, and call whichever a text is of.
const COMMON: [&str; 6] = ["machine", "metric", "scenario", "session", "sim", "text"];

/// True if a function is about one thing alone, such as a protocol: it never chooses between labs.
fn is_particular(path: &str) -> bool {
    let of_page = path.find("shardlab_web::").unwrap_or(usize::MAX);
    let Some(at) = path.find("shardlab::").filter(|at| *at < of_page) else { return false };
    let mut modules = path[at..].split("::").skip(1);
    match modules.next() {
        Some("tenant") => {
            let is_own =
                |it: &str| LABS.iter().any(|lab| lab.paths.contains(&&*format!("tenant::{it}::")));
            modules.next().is_some_and(|it| is_own(it) || OTHERS.contains(&it))
        }
        Some(module) => !COMMON.contains(&module),
        None => false,
    }
}

/// Tenants that have no part of their own.
const OTHERS: [&str; 4] = ["ids", "paper", "replicated", "ring"];

/// Functions and pieces of data.
struct Reached {
    functions: Vec<u32>,
    data: Vec<usize>,
}

/// Gives every function and every piece of data its part.
struct Walk<'m, 'a> {
    module: &'m Module<'a>,
    links: &'m Links<'a>,
    by_name: HashMap<&'a str, u32>,
    functions: Vec<Option<u8>>,
    data: Vec<Option<u8>>,
}

impl<'m, 'a> Walk<'m, 'a> {
    fn new(module: &'m Module<'a>, links: &'m Links<'a>) -> Self {
        let imported = |at: usize| (at < module.imported as usize).then_some(FIRST);
        Self {
            module,
            links,
            by_name: module.names.iter().map(|(number, name)| (*name, *number)).collect(),
            functions: (0..module.functions.len()).map(imported).collect(),
            data: vec![None; links.data.len()],
        }
    }

    /// The compiler makes one function of several that do the same, and it has the name of one of them. So what
    /// somebody else calls is of no lab alone, whatever its name says.
    fn share(&self, labs: &mut [Option<usize>]) -> Told<()> {
        let mut open: Vec<u32> = (0..labs.len() as u32).collect();
        while let Some(function) = open.pop() {
            let Some(name) = self.module.names.get(&function) else { continue };
            let own = labs[function as usize];
            if own.is_none() && !is_particular(&format!("{:#}", demangle(name))) {
                continue;
            }
            let named = self.needs(function).map_or_else(Vec::new, |needs| self.named(needs));
            for other in self.module.called(function)?.into_iter().chain(named) {
                if labs[other as usize].is_some_and(|lab| own != Some(lab)) {
                    labs[other as usize] = None;
                    open.push(other);
                }
            }
        }
        Ok(())
    }

    /// What a function needs without calling it.
    fn needs(&self, function: u32) -> Option<&'m Needs<'a>> {
        self.links.functions.get(self.module.names.get(&function)?)
    }

    /// The functions whose places in the table are needed.
    fn named(&self, needs: &Needs<'_>) -> Vec<u32> {
        needs.functions.iter().filter_map(|name| self.by_name.get(name).copied()).collect()
    }

    /// All that has no part yet and is reached from there without a function at which to `stop`.
    fn reach(
        &self,
        functions: &[u32],
        data: impl IntoIterator<Item = usize>,
        stop: impl Fn(u32) -> bool,
    ) -> Told<Reached> {
        let (mut functions, mut data) = (functions.to_vec(), Vec::from_iter(data));
        let (mut ran, mut read) = (HashSet::new(), HashSet::new());
        loop {
            let needs = if let Some(function) = functions.pop() {
                let known = self.functions[function as usize].is_some();
                if known || stop(function) || !ran.insert(function) {
                    continue;
                }
                functions.extend(self.module.called(function)?);
                self.needs(function)
            } else if let Some(piece) = data.pop() {
                if self.data[piece].is_some() || !read.insert(piece) {
                    continue;
                }
                Some(&self.links.data[piece].needs)
            } else {
                break;
            };
            let Some(needs) = needs else { continue };
            functions.extend(self.named(needs));
            data.extend(&needs.data);
        }
        Ok(Reached { functions: ran.into_iter().collect(), data: read.into_iter().collect() })
    }

    /// Puts things into a part; what another one has taken becomes shared.
    fn take(&mut self, reached: &Reached, part: u8) {
        let put = |place: &mut Option<u8>| *place = Some(place.map_or(part, |_| SHARED));
        reached.functions.iter().for_each(|it| put(&mut self.functions[*it as usize]));
        reached.data.iter().for_each(|it| put(&mut self.data[*it]));
    }

    /// Puts those of these things into another part that are in one.
    fn shift(&mut self, reached: &Reached, from: u8, to: u8) {
        let put =
            |place: &mut Option<u8>| *place = place.map(|it| if it == from { to } else { it });
        reached.functions.iter().for_each(|it| put(&mut self.functions[*it as usize]));
        reached.data.iter().for_each(|it| put(&mut self.data[*it]));
    }

    /// The whole cut; what nothing reaches lies with what all labs share.
    fn cut(self, fetch: u32) -> Told<Cut> {
        let of: Vec<u8> = self.functions.iter().map(|part| part.unwrap_or(SHARED)).collect();
        let parts: Vec<u8> = self.data.iter().map(|part| part.unwrap_or(SHARED)).collect();
        let mut known = BTreeSet::new();
        for function in 0..of.len() as u32 {
            let named = self.needs(function).map_or_else(Vec::new, |needs| self.named(needs));
            known.extend(named.into_iter().map(|it| (it, of[function as usize])));
        }
        let mut later = Vec::new();
        for (piece, part) in self.links.data.iter().zip(parts) {
            known.extend(self.named(&piece.needs).into_iter().map(|it| (it, part)));
            if part != FIRST {
                later.push((piece.start, piece.end, part));
            }
        }
        Ok(Cut { of, known, later, fetch, count: SHARED + 2 + LABS.len() as u8 })
    }
}
