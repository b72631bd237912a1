//! Upgrades worlds that earlier versions have saved. The bindings call these methods when they open such a file.
//!
//! Two things cannot be restored. The queued jobs of a disk of 0.3.0 or earlier are not in its backlog, so they keep
//! their ends under a new slowdown. The parts of a joined world of 0.5.0 have no counters.
use crate::machine::backlog::Job;
use crate::machine::inbox::Letter;
use crate::network::transfer::{Transfer, Transit};
use crate::recorders::timeline::ChangeKind;
use crate::workload::RequestTrace;
use crate::world::{Event, World};
use crate::{Input, NodeId, Protocol, Storage};

#[doc(hidden)]
impl<P: Protocol> World<P> {
    /// Upgrades the engine's own state. Each step leaves a world alone that does not need it.
    pub fn migrate(&mut self) {
        self.postpone_paused_starts();
        self.fill_inboxes();
        self.restore_fault_log();
        self.restore_faults_in_force();
        // Early versions recorded neither of these, so their records begin now.
        self.record_node_load();
        self.begin_states();
    }

    /// Lets `migrate` change the present and the initial state of each node. Nothing records that.
    pub fn migrate_states(&mut self, mut migrate: impl FnMut(&mut P)) {
        for node in &mut self.nodes {
            node.state.iter_mut().chain([&mut node.spawned]).for_each(&mut migrate);
        }
    }

    /// Returns each disk with the inverses of its writes that are not durable, oldest first.
    pub fn undo_logs(
        &mut self,
    ) -> impl Iterator<Item = (&P::Disk, impl DoubleEndedIterator<Item = &mut <P::Disk as Storage>::Write>)>
    {
        self.nodes
            .iter_mut()
            .map(|node| (&node.content, node.machine.disk.undo.iter_mut().map(|(_, write)| write)))
    }

    /// Lets `migrate` change the trace of each workload that has a client for which `is_selected` holds.
    pub fn migrate_traces(&mut self, is_selected: fn(&P) -> bool, migrate: fn(&mut RequestTrace)) {
        for generator in &mut self.core.loads {
            let mut clients = generator.workload().clients.iter().filter_map(|id| self.nodes.get(id.index()));
            if clients.any(|client| is_selected(&client.spawned)) {
                generator.migrate_trace(migrate);
            }
        }
    }

    /// Up to 0.3.0, a node that was started during a pause was up, although its start handler had not run.
    fn postpone_paused_starts(&mut self) {
        for node in &mut self.nodes {
            if matches!(node.machine.waiting.front(), Some(Input::Start)) {
                node.machine.waiting.pop_front();
                (node.state, node.machine.starts_on_resume) = (None, true);
            }
        }
    }

    /// Up to 0.8.0, each input in the queue of a processor was an event.
    fn fill_inboxes(&mut self) {
        let is_job = |event: &Event<P>| matches!(event, Event::Served { node, incarnation, in_processor: true, .. } if self.is_current(*node, *incarnation));
        let jobs = self.core.queue.in_order().into_iter().filter(|(_, _, event)| is_job(event));
        for number in jobs.map(|(_, number, _)| number).collect::<Vec<_>>() {
            let Some((end, Event::Served { node, input, .. })) = self.core.queue.remove(number) else {
                continue;
            };
            let (processor, inboxes) = (&self.nodes[node.index()].machine.processor, &mut self.core.inboxes);
            let lasted = processor.lasted.binary_search_by_key(&number, |(event, _)| *event);
            let passing = Transfer { first: 0, last: lasted.map_or(0, |index| processor.lasted[index].1) };
            let slot = inboxes.letters.add(Letter {
                input,
                transit: Transit::arrived(node, node, 0, passing),
                transfer: 0,
            });
            inboxes.cover(node.index() + 1);
            let jobs = &mut inboxes.of_nodes[node.index()].jobs;
            let duration = end.saturating_sub(jobs.back().map_or(self.core.now, |(earlier, _)| earlier.end));
            let work = (duration.saturating_sub(processor.extra) as f64 / processor.factor) as u64;
            jobs.push_back((Job { number, work, end }, slot));
        }
        self.nodes.iter_mut().for_each(|node| node.machine.processor.lasted.clear());
        self.core.inboxes.has_all_alarms = false;
    }

    /// Up to 0.8.0, no fault had an end of its own, so the log tells which faults are in force.
    fn restore_faults_in_force(&mut self) {
        if self.in_force.is_empty() {
            for (_, fault) in self.core.fault_log.iter().flat_map(|log| log.iter()) {
                self.in_force.update(fault);
            }
            (0..self.nodes.len() as u32).for_each(|node| self.forget_ended_outages(NodeId(node)));
        }
    }

    /// Up to 0.5.0, only the timeline had the faults. They stay unknown unless it is complete.
    fn restore_fault_log(&mut self) {
        let timeline = self.core.trace.timeline();
        let has_gap = timeline.dropped() > 0
            || timeline.changes().len() == 0
            || timeline
                .changes()
                .any(|change| matches!(change.kind, ChangeKind::Suspend | ChangeKind::Restate));
        if self.core.fault_log.is_none() && !has_gap {
            let faults = timeline.changes().filter_map(|change| Some((change.time, *change.fault.clone()?)));
            self.core.fault_log = Some(faults.collect::<Vec<_>>().into());
        }
    }
}
