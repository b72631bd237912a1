//! The operating system of a node whose process was killed. The machine is still running, so it can close the
//! process's connections and refuse new ones. It also accepts connections for a paused process.
use crate::world::World;
use crate::world::event_loop::port::Port;
use crate::{Cx, Effect, NodeId, Protocol};

type Responder<'a, P> = dyn Fn(&P, &mut Cx<'_, P>, NodeId) + 'a;

impl<P: Protocol> World<P> {
    /// Calls [`Protocol::on_kill`] if the node is running, and marks its process as killed.
    pub(crate) fn kill(&mut self, id: NodeId) {
        let node = &mut self.nodes[id.index()];
        node.machine.killed |= !node.machine.down;
        if node.is_up() {
            let is_recorded = self.core.records_steps();
            if is_recorded {
                self.core.begin_kill(id);
            }
            self.run_operating_system(id, &|node, cx| node.on_kill(cx));
            if is_recorded {
                self.core.end_step();
            }
        }
        self.reset_all_unread(id);
    }

    /// Calls [`Protocol::on_message_after_kill`], unless the sender is in another part.
    pub(crate) fn refuse_after_kill(&mut self, sender: NodeId, to: NodeId, msg: &P::Msg) {
        self.respond_for_process(sender, to, &|node, cx, sender| node.on_message_after_kill(cx, sender, msg));
    }

    /// Lets the operating system of `to` respond to a sender of its own part, whose local id `handler` gets.
    pub(crate) fn respond_for_process(&mut self, sender: NodeId, to: NodeId, handler: &Responder<'_, P>) {
        if self.part_of(sender) == self.part_of(to) {
            let sender = self.core.joined().map_or(sender, |joined| joined.members[sender.index()].local);
            self.run_operating_system(to, &|node, cx| handler(node, cx, sender));
        }
    }

    /// Calls `handler` with the node's state, or its initial state if it is down. It can only send messages
    /// and record notes.
    #[cold]
    pub(crate) fn run_operating_system(&mut self, id: NodeId, handler: &dyn Fn(&P, &mut Cx<'_, P>)) {
        let count = self.nodes.len() as u32;
        let node = &mut self.nodes[id.index()];
        let state = node.state.as_ref().unwrap_or(&node.spawned);
        let now = node.machine.clock.reading(self.core.now);
        let mut port = Port {
            id,
            core: &mut self.core,
            machine: &mut node.machine,
            count,
            effects: 0,
            is_calm: false,
            deferred: None,
        };
        Cx::new(port.local_id(), now, &mut node.content, &mut port).lift_through::<P>(
            |disk| disk,
            |it| matches!(it, Effect::Send(..) | Effect::Note(..) | Effect::Remark(..)).then_some(it),
            |cx| handler(state, cx),
        );
    }
}
