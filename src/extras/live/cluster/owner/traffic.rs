//! Moves inputs from the owner's world to the processes, and their outputs and reports back.
use distlab_sim::{Input, Metrics, NodeId, OpId, Protocol, RowKind, Time, World};

use super::Owner;
use super::member::Phase;
use crate::cluster::control::{self, Activity, Report};
use crate::cluster::frame::{Header, Kind, check_size};
use crate::codec::Codec;
use crate::links::Event;
use crate::pacing::Error;

impl Owner {
    /// Sends an input to the process of its node.
    pub(super) fn forward<P: Codec>(
        &mut self,
        world: &mut World<P>,
        to: NodeId,
        input: Input<P>,
        time: Time,
        cause: u64,
    ) -> Result<(), Error> {
        let version = self.version + u64::from(self.has_changed);
        let header = |kind, node, id| Header { kind, node, id, cause, time, version };
        let frame = &mut self.frame;
        match &input {
            Input::Start => {
                self.launch(world, to);
                return Ok(());
            }
            Input::Message(from, msg) => {
                header(Kind::Message, *from, cause).begin(frame);
                P::encode_msg(msg, frame).map_err(Error::Outside)?;
            }
            Input::Call(op, call) => {
                header(Kind::Call, to, self.earlier.first_op.saturating_add(op.0)).begin(frame);
                P::encode_call(call, frame).map_err(Error::Outside)?;
            }
            Input::Down(node, incarnation) => header(Kind::Down, *node, (*incarnation).into()).begin(frame),
            Input::Timer(_) => {
                return Err(Error::Outside("only a live node itself can fire its timers".into()));
            }
        }
        check_size("a request", frame.len()).map_err(Error::Outside)?;
        let incarnation = &mut self.members.get_mut(&to).expect("it is a process").incarnation;
        let queued = self.links.queued_bytes(to.0) + incarnation.backlog_bytes;
        if !incarnation.limit.admits(queued, frame.len()) && !matches!(input, Input::Down(..)) {
            world.count_remote(
                to,
                &Metrics { lost: 1, notes: [("overflow".into(), 1)].into(), ..Metrics::default() },
            );
        } else if !incarnation.backlog.is_empty() || self.links.send_unbounded(to.0, frame).is_err() {
            if incarnation.phase == Phase::Running
                && !self.links.is_connected(to.0)
                && !matches!(input, Input::Down(..))
            {
                world.count_remote(to, &Metrics { unheard: 1, ..Metrics::default() });
            } else {
                incarnation.backlog_bytes += frame.len();
                incarnation.backlog.push(frame.clone());
            }
        }
        Ok(())
    }

    /// Returns the frames that have arrived, with their senders.
    pub(super) fn read_links(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        let mut frames = Vec::new();
        self.links.poll(&mut |event| match event {
            Event::Message(peer, frame) => frames.push((NodeId(peer), frame.to_vec())),
            Event::Connected(_) => self.has_changed = true,
            Event::Disconnected(_) => {} // only the keeper can tell that a node has ended
        });
        frames
    }

    pub(super) fn receive<P: Codec>(
        &mut self,
        world: &mut World<P>,
        from: NodeId,
        frame: &[u8],
    ) -> Result<(), Error> {
        let (header, body) = Header::parse(frame).map_err(Error::Outside)?;
        let member = self.members.get_mut(&from).expect("only processes have links");
        match header.kind {
            Kind::Message => {
                world.deliver_remote(
                    from,
                    header.node,
                    P::decode_msg(body).map_err(Error::Outside)?,
                    header.id,
                )?;
            }
            Kind::Reply => {
                let reply = P::decode_reply(body).map_err(Error::Outside)?;
                // A node may have stored the id of an operation that the history has lost.
                if let Some(op) = header.id.checked_sub(self.earlier.first_op) {
                    world.reply_remote(from, OpId(op), reply, header.cause);
                }
            }
            Kind::Status => member.status = Some(body.to_vec()),
            Kind::State => {
                member.state = body
                    .split_at_checked(header.id as usize)
                    .map(|(state, disk)| (state.into(), disk.into()));
            }
            Kind::Ping => _ = self.links.send(from.0, &Header::new(Kind::Pong, header.id).with_body(&[])),
            _ => self.apply_report(world, from, control::decode(body).map_err(Error::Outside)?),
        }
        Ok(())
    }

    fn apply_report<P: Protocol>(&mut self, world: &mut World<P>, from: NodeId, report: Report) {
        let member = self.members.get_mut(&from).expect("only processes have links");
        let incarnation = &mut member.incarnation;
        // The world applies a crash shortly before the process is killed.
        let is_current = world.node(from).is_up() && world.node(from).incarnation() == incarnation.number;
        match report {
            Report::Activity(activity) => record(world, from, *activity, is_current),
            _ if !is_current => {}
            Report::Applied(version) => incarnation.conditions.acknowledge(version),
            Report::Connected if incarnation.phase == Phase::Running => {}
            Report::Connected => incarnation.phase = Phase::Connected,
            Report::Serializing => incarnation.is_serializing = true,
            Report::Answered(number, failure) => {
                incarnation.is_serializing = false;
                incarnation.queries.acknowledge(number);
                member.query_failure = failure;
            }
            Report::Role(role) => world.set_remote_role(from, role.map(|(role, term)| (role.into(), term))),
            Report::Watch(watched, after) => world.watch_remote(from, watched, after),
            Report::Measured(results) => {
                (member.measurements, incarnation.is_probing) = (Some(results), false)
            }
        }
    }
}

/// Adds a node's activity to the world. After its crash only the sends are traced, which may still be delivered.
fn record<P: Protocol>(world: &mut World<P>, node: NodeId, activity: Activity, is_up: bool) {
    world.count_remote(node, &activity.counts);
    for (row, label) in activity.rows {
        if is_up || matches!(row.kind, RowKind::Send | RowKind::Duplicate) {
            world.record_remote(row, &label);
        }
    }
    for (report, count) in activity.load.into_iter().filter(|_| is_up) {
        (0..count).for_each(|_| world.report_external_load(node, report));
    }
}
