//! A coordinator embedded in the client node, as in Percolator and XA. It saves a round trip but
//! crashes with the clients.

use super::books::Books;
use super::clients::Clients;
use super::machine::Process;
use super::message::{Message, Purpose, Timer};
use super::node::{Node, Out};
use alloc::vec::Vec;
use shardlab_base::machine::{Input, Turn};

impl Clients {
    pub(super) fn start_own(&mut self, books: &Books, turn: Out<'_, '_>) {
        if self.config.coordinator == Some(turn.id) {
            self.lives.insert(turn.id, turn.now);
            self.own.insert(Node::new(&self.config.setting, books, turn.now)).recover(turn);
        }
    }

    /// Forwards an input to the local coordinator, unless it is addressed to a client or auditor.
    pub(super) fn coordinate(&mut self, input: &Input<Process>, turn: Out<'_, '_>) {
        let Some(node) = &mut self.own else { return };
        let input = match input.clone() {
            Input::Message { message: Message::Stamped(_, _, Purpose::Read), .. } => return,
            Input::Message { from, message } => {
                Input::Message { from: self.routes.heard(from), message }
            }
            own @ (Input::Timer(Timer::Waited(_)) | Input::WriteFailed(_)) => own,
            Input::Timer(_) | Input::Request { .. } => return,
        };
        let mut effects = Vec::new();
        let mut inner = Turn::new(turn.id, turn.now, turn.rng, &mut effects);
        inner.wall = turn.wall;
        node.step(input, &mut inner);
        for effect in effects {
            self.routes.pass_on(effect, turn);
        }
    }
}
