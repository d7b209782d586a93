//! Parses the `program` statement.
//!
//! The statement has a part for each program: `3 nodes, raft` and a block, then `2 clients` and a
//! block, then `service oracle` and a block. A comma after a block is optional, so that each part
//! can begin on an indented line of its own.

use crate::language::keywords::OPTIONS;
use crate::system::sandbox::Engine;
use alloc::format;
use alloc::rc::Rc;
use alloc::string::String;
use alloc::vec::Vec;
use shardlab_base::text::{ParseResult, Reader};
use shardlab_check::isolation::{LEVELS, Level};

// Each node needs a WebAssembly instance in each of a session's simulations, and a browser allows
// only about a hundred instances in all.
const MAX_NODES: u64 = 12;
const MAX_SERVICES: usize = 3;

/// The names of the clients, of which there can be no more.
pub(crate) const CLIENT_NAMES: [&str; 6] = ["c1", "c2", "c3", "c4", "c5", "c6"];

/// A parsed `program` statement, apart from the node count, which the runtime keeps.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    /// The program of the numbered nodes.
    pub source: Rc<str>,
    /// The number of Raft groups; zero if the nodes have no Raft.
    pub groups: u32,
    pub isolation: Option<Level>,
    pub client_count: usize,
    pub client_source: Rc<str>,
    pub services: Vec<Service>,
}

/// A node with a name and a program of its own, such as a timestamp oracle.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Service {
    pub name: String,
    pub source: Rc<str>,
}

impl Spec {
    pub(crate) fn parse_parts(reader: &mut Reader<'_, '_>, nodes: &mut u32) -> ParseResult<Self> {
        let mut spec = Self::default();
        while reader.peek().is_some_and(|token| token.block().is_none()) {
            if reader.peek_text().starts_with('"') {
                // This reports the block that is not closed.
                parse_block(reader)?;
            }
            spec.parse_node_option(reader, nodes)?;
            reader.accept(",");
        }
        if !nodes.is_multiple_of(spec.groups.max(1)) {
            let groups = spec.groups;
            return reader.fail(format!("{nodes} nodes cannot form {groups} groups of equal size"));
        }
        // The reference lists statements without their blocks, so a program may be empty.
        if reader.peek().is_some() {
            spec.source = parse_block(reader)?;
        }
        while reader.accept(",") || reader.peek().is_some() {
            spec.parse_further_program(reader)?;
        }
        let has_code =
            !spec.source.is_empty() || spec.client_count > 0 || !spec.services.is_empty();
        if has_code && let Err(reason) = Engine::current() {
            reader.error_at(reader.line().tokens[0].span(), reason, /* suggestion */ None);
            return Err(shardlab_base::text::ErrorReported);
        }
        Ok(spec)
    }

    fn parse_node_option(
        &mut self,
        reader: &mut Reader<'_, '_>,
        nodes: &mut u32,
    ) -> ParseResult<()> {
        if reader.accept("raft") {
            self.groups = self.groups.max(1);
        } else if reader.accept("isolation") {
            let name = reader.one_of(&LEVELS)?;
            self.isolation = LEVELS.into_iter().find(|level| *level == name);
        } else if reader.peek_text().starts_with(|first: char| first.is_ascii_digit()) {
            let count = reader.count("a number of nodes or groups", /* low */ 1, MAX_NODES)? as u32;
            match reader.one_of(&["nodes", "node", "groups", "clients", "client"])? {
                "nodes" | "node" => *nodes = count,
                "groups" => self.groups = count,
                _ => return reader.fail(String::from("clients follow the block of the nodes")),
            }
        } else if reader.accept("service") {
            return reader.fail(String::from("services follow the block of the nodes"));
        } else if let Some(token) = reader.next_token() {
            return reader.fail_unknown_keyword("option", token, OPTIONS);
        }
        Ok(())
    }

    /// Parses the clients or a service.
    fn parse_further_program(&mut self, reader: &mut Reader<'_, '_>) -> ParseResult<()> {
        if reader.accept("service") {
            let name = self.parse_service_name(reader)?;
            self.services.push(Service { name, source: parse_block(reader)? });
            return Ok(());
        }
        let count =
            reader.count("`service` or a number of clients", 1, CLIENT_NAMES.len() as u64)?;
        reader.one_of(&["clients", "client"])?;
        if self.client_count > 0 {
            return reader
                .fail(String::from("a cluster can have only one program for its clients"));
        }
        self.client_count = count as usize;
        self.client_source = parse_block(reader)?;
        Ok(())
    }

    /// A name without digits cannot be mistaken for a node, a client or a group.
    fn parse_service_name(&self, reader: &mut Reader<'_, '_>) -> ParseResult<String> {
        let name = reader.word("a name for the service")?;
        let is_plain = name.starts_with(|first: char| first.is_ascii_lowercase())
            && name.chars().all(|ch| ch.is_ascii_lowercase() || ch == '-');
        if !is_plain || name.len() > 20 || name == "leader" {
            return reader.expected("a short name of lowercase letters, such as `oracle`");
        }
        if self.services.iter().any(|service| service.name == name) {
            return reader.fail(format!("there already is a service named `{name}`"));
        }
        if self.services.len() == MAX_SERVICES {
            return reader.fail(format!("a cluster can have at most {MAX_SERVICES} services"));
        }
        Ok(name.into())
    }
}

fn parse_block(reader: &mut Reader<'_, '_>) -> ParseResult<Rc<str>> {
    match reader.next_token().and_then(|token| token.block()) {
        Some(source) => Ok(source.into()),
        None => reader.fail(String::from(
            "expected a program: end this line with `\"\"\"`, and close the program with a line that \
             begins with `\"\"\"`",
        )),
    }
}
