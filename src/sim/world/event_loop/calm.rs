//! Calm stretches of a run, in which nothing is faulty or watched. Machines may have costs.
//!
//! The event loop tests that once, and then executes events with the parameter `CALM`, which leaves out the tests for
//! each message, and lets the inboxes [look ahead](super::arrivals). That leaves the same world behind.
//!
//! Each `is_calm` names all fields of its type, without `..`, so a new field does not compile until it is considered.
//! Test it if code that `CALM` skips depends on it. Otherwise ignore it, and give the reason.
use crate::machine::node::Machine;
use crate::world::{Core, Event, World};
use crate::{Clock, Node, NodeId, Protocol, Time};

impl<P: Protocol> World<P> {
    /// Begins a calm stretch, if the world is calm. Only a call from outside or [`ends_calm`] ends that. Takes O(n)
    /// time.
    pub(super) fn begin_calm(&mut self) -> bool {
        if !self.is_calm() {
            return false;
        }
        let has_interfaces = self.core.links.network.interface.is_some();
        for (id, node) in (0..).map(NodeId).zip(&mut self.nodes) {
            node.machine.only_counts_writes =
                !has_interfaces && node.machine.disk.stays_instant(self.core.disk_of(id));
        }
        self.look_ahead();
        true
    }

    fn is_calm(&self) -> bool {
        let Self {
            core,
            nodes,
            watch,
            // No loop starts while one of these is set.
            manual: _,
            violation: _,
            // `CALM` changes nothing about these.
            service: _,
            services: _,
            seed: _,
            fingerprint: _,
            last_node: _,
            at_this_instant: _,
            // Only faults and external nodes use these.
            struck: _,
            in_force: _,
            handoffs: _,
            remote_roles: _,
            first_starts: _,
        } = self;
        (watch.is_none() && core.is_calm())
            && nodes.iter().all(|node| {
                // A calm step tests whether the node is up, and treats its state and disk contents as any other does.
                let Node { machine, state: _, content: _, spawned: _, name: _, fingerprint: _ } = node;
                machine.is_calm(core.now)
            })
    }
}

impl<P: Protocol> Machine<P> {
    fn is_calm(&self, now: Time) -> bool {
        let Self {
            paused,
            starts_on_resume,
            resumed: (resumed_at, backlog),
            external,
            remote,
            clock,
            omissions,
            lies,
            // Messages and requests to a node that is down take the general path.
            down: _,
            killed: _,
            // `CALM` changes nothing about these.
            disk: _,
            only_counts_writes: _,
            processor: _,
            interface: _,
            incarnation: _,
            first_start: _,
            timers: _,
            timer_rng: _,
            rng: _,
            isolated: _,
            // These matter only with a pause, a cut or an omission.
            boots_paused: _,
            waiting: _,
            always_reachable: _,
            // These act through an event that ends the calm.
            wander: _,
            clock_rng: _,
        } = self;
        !(*paused || *starts_on_resume || *external || *remote)
            && (omissions.is_empty() && lies.is_empty() && *clock == Clock::default())
            && (*backlog == 0 || *resumed_at < now)
    }
}

/// Returns `true` if an event may make a calm world faulty.
#[inline(always)]
pub(super) fn ends_calm<P: Protocol>(event: &Event<P>) -> bool {
    match event {
        Event::Fault(_) | Event::Step(_) | Event::Wander { .. } => true,
        // A handler can cause a fault only by queueing one of the events above.
        Event::Arrive { .. } | Event::Transit { .. } | Event::Loopback { .. } | Event::Local { .. } => false,
        Event::Call { .. } | Event::Next { .. } | Event::CallTimeout(_) | Event::Served { .. } => false,
        Event::Start { .. } | Event::Timer { .. } | Event::Sync { .. } | Event::Notice { .. } => false,
    }
}

impl<P: Protocol> Core<P> {
    fn is_calm(&self) -> bool {
        let Self {
            links,
            trace,
            collecting,
            inputs,
            activity,
            scheduled,
            crash_points,
            // `retransmitted` tests these.
            transits: _,
            inboxes: _,
            tcp: _,
            // `CALM` changes nothing about these.
            joined: _,
            disk_model: _,
            free: _,
            limited: _,
            latest_arrival: _,
            digest: _,
            lasted: _,
            now: _,
            cause: _,
            queue: _,
            limits: _,
            script: _,
            watchers: _,
            expired: _,
            loads: _,
            remote_calls: _,
            abandoned: _,
            refusals: _,
            first_unanswered: _,
            history: _,
            completed: _,
            metrics: _,
            node_load: _,
            states: _,
            // These matter only with a monitor, a full trace, a fault or a varied disk.
            collected: _,
            payloads: _,
            contents: _,
            starting: _,
            fault_log: _,
            shortest_timer: _,
        } = self;
        !(trace.full() || *collecting)
            && (inputs.is_none() && activity.is_none() && scheduled.is_none() && crash_points.is_none())
            && (links.is_calm() && self.retransmitted().next().is_none())
    }
}
