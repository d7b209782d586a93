//! The node processes of a Maelstrom run, which exchange JSON lines over standard input and output.
//!
//! Reading a pipe blocks, so each process has a thread that forwards its output to one shared
//! channel. The harness can then wait for all nodes at once, with a timeout. Writing blocks too,
//! once a stuck node has let its pipe fill up, so a second thread feeds each node's input.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::mpsc::{self, Receiver, Sender};

use serde_json::Value as Json;

use super::MaelstromError;

/// What a reader thread reports about its node's standard output.
pub(super) enum NodeOutput {
    Message(Json),
    /// A line of output that is not JSON.
    Invalid {
        node: String,
        line: String,
    },
    /// The named node closed its standard output.
    Exited(String),
}

struct NodeProcess {
    child: Child,
    /// Lines for the thread that writes to the standard input.
    input: Sender<String>,
}

/// The running nodes, by name. Dropping this kills them.
pub(super) struct NodeProcesses {
    processes: BTreeMap<String, NodeProcess>,
    initialized_nodes: BTreeSet<String>,
}

impl NodeProcesses {
    /// Starts `count` processes named `n1`, `n2` and so on. Without a `program`, runs this
    /// executable's `conformance node` subcommand.
    pub(super) fn start(
        program: Option<&Path>,
        arguments: &[String],
        count: u32,
        sender: &Sender<NodeOutput>,
    ) -> Result<Self, MaelstromError> {
        let current_exe = std::env::current_exe().map_err(MaelstromError::CurrentExe)?;
        let mut nodes = Self { processes: BTreeMap::new(), initialized_nodes: BTreeSet::new() };
        for number in 1..=count {
            let name = format!("n{number}");
            let mut command = Command::new(program.unwrap_or(&current_exe));
            if program.is_none() {
                command.args(["conformance", "node"]);
            }
            command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped());
            let mut child = command.spawn().map_err(|source| MaelstromError::Spawn {
                program: program.unwrap_or(&current_exe).into(),
                source,
            })?;
            let stdin = child.stdin.take().expect("stdin is piped");
            let stdout = child.stdout.take().expect("stdout is piped");
            let (sender, node_name) = (sender.clone(), name.clone());
            std::thread::spawn(move || forward_output(stdout, node_name, &sender));
            let (input, input_lines) = mpsc::channel();
            std::thread::spawn(move || forward_input(stdin, &input_lines));
            nodes.processes.insert(name, NodeProcess { child, input });
        }
        Ok(nodes)
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.processes.keys().map(String::as_str)
    }

    /// Returns `false` if the node is unknown.
    pub(super) fn send(&self, name: &str, message: &Json) -> bool {
        let Some(NodeProcess { input, .. }) = self.processes.get(name) else { return false };
        // The reader thread reports a process exit.
        let _ = input.send(format!("{message}\n"));
        true
    }

    pub(super) fn mark_ready(&mut self, name: &str) {
        self.initialized_nodes.insert(name.to_owned());
    }

    /// Whether every node has acknowledged Maelstrom's `init` message.
    pub(super) fn all_ready(&self) -> bool {
        self.names().all(|name| self.initialized_nodes.contains(name))
    }
}

/// Runs until the node closes its input or the harness drops the node.
fn forward_input(mut stdin: ChildStdin, lines: &Receiver<String>) {
    for line in lines {
        if stdin.write_all(line.as_bytes()).is_err() {
            return;
        }
    }
}

/// Runs until the node closes its output or the harness stops listening.
fn forward_output(stdout: ChildStdout, node_name: String, sender: &Sender<NodeOutput>) {
    for line in BufReader::new(stdout).split(b'\n').map_while(Result::ok) {
        let output = match serde_json::from_slice(&line) {
            Ok(message) => NodeOutput::Message(message),
            Err(_) => NodeOutput::Invalid {
                node: node_name.clone(),
                line: String::from_utf8_lossy(&line).trim_end().to_owned(),
            },
        };
        if sender.send(output).is_err() {
            return;
        }
    }
    // The receiver is gone during shutdown.
    let _ = sender.send(NodeOutput::Exited(node_name));
}

impl Drop for NodeProcesses {
    fn drop(&mut self) {
        for NodeProcess { child, .. } in self.processes.values_mut() {
            // The process may have exited already.
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}
