//! Passes the operations from each step to its effects, in one pass over the steps and the rows.
use std::iter::Peekable;
use std::ops::Range;

use distlab_sim::{MarkKind, NO_NODE, NodeId, Row, RowKind, Time, Trigger, Waiter};
use pyo3::prelude::*;

use super::kinds::{self, DISK_WORK, DOWN, FREEZE, HOLDER, UNATTRIBUTED, UNNAMED};
use super::lists::{List, Table, Text};
use super::reader::Nodes;
use super::sets::{Member, Members, OwnerSet, Share};
use super::{
    Arrival, Causes, Message, NO_OWNERS, NO_PART, Owner, OwnerId, Scope, ScopeId, SetId, Step, UNKNOWN_OWNERS,
};

/// Smaller names of work are the numbers of operations.
const FIRST_NAME: u64 = 1 << 63;

/// The visits of a short list that are recorded for each of its members. Later ones, and all of a long list, are
/// recorded once for the list, since each of the responses to a batch is a step that serves the whole batch.
const MAX_OWN_VISITS: u32 = 16;

/// The number of steps between checks for Ctrl-C.
const POLL_STEPS: u32 = 64;

/// A recorded step, from a trace or from Python.
pub struct Record<'a> {
    pub number: u64,
    pub time: Time,
    pub node: NodeId,
    pub trigger: Trigger,
    pub input: Option<u64>,
    /// The text of a user's timer, or the kind of a node's message to itself; otherwise empty.
    pub text: &'a str,
    pub rows: Range<u64>,
    pub events: Range<u64>,
    pub waits: &'a [Waiter],
    /// `None` if the run has not recorded them.
    pub marks: Option<&'a [Statement]>,
}

/// A mark whose reason is a text of the causes.
pub struct Statement {
    pub kind: MarkKind,
    /// The numbers of rows, events and waits that its step has made before it.
    pub place: [u64; 3],
    pub names: Vec<u64>,
}

/// Consecutive rows, each with its number.
pub type Rows<'a> = Box<dyn Iterator<Item = (u64, Row)> + 'a>;

/// The records that the steps refer to.
pub struct Source<'a> {
    pub nodes: &'a Nodes,
    pub rows: Peekable<Rows<'a>>,
    pub label: &'a dyn Fn(u32) -> &'a str,
    /// Returns the number in the whole system of a part's operation, if an outside client has sent it.
    pub outside_number: &'a dyn Fn(&str, u64) -> Option<u64>,
}

/// The facts in a step's own rows.
#[derive(Default)]
struct OwnRows {
    timer: Option<Text>,
    /// The number of the operation that a call from another part has begun.
    called: Option<u64>,
    /// The row and the operation of each response that no scope has taken yet, the next one last.
    replies: Vec<(u64, u64)>,
}

/// Builds [`Causes`] from steps in ascending order.
pub struct Inheritance<'a> {
    py: Python<'a>,
    source: Source<'a>,
    causes: Causes,
    /// By whether the input is a request, and its id.
    arrivals: Table<(bool, u64), Arrival>,
    /// The time of each node's latest input that has passed its processor.
    served: Table<NodeId, Time>,
    /// The scope in which a name was given, by the node or by its part.
    parked: Table<(NodeId, u64), ScopeId>,
    parked_in_part: Table<(Text, u64), ScopeId>,
    /// The latest scope at a node that has given or used a name.
    mentions: Table<(NodeId, u64), ScopeId>,
    /// The latest scope in a lane of each operation, and of each shared set.
    visits: Table<(OwnerId, NodeId), ScopeId>,
    shared_visits: Table<(SetId, NodeId), ScopeId>,
}

impl<'a> Inheritance<'a> {
    pub fn new(py: Python<'a>, source: Source<'a>) -> PyResult<Self> {
        let mut causes = Causes::default();
        for name in kinds::NAMES {
            causes.texts.add(name)?;
        }
        causes.sets.push(OwnerSet::default())?;
        causes.sets.push(OwnerSet::unknown())?;
        Ok(Self {
            py,
            source,
            causes,
            arrivals: Table::default(),
            served: Table::default(),
            parked: Table::default(),
            parked_in_part: Table::default(),
            mentions: Table::default(),
            visits: Table::default(),
            shared_visits: Table::default(),
        })
    }

    /// Returns the number of a reason, for a [`Statement`].
    pub fn text(&mut self, text: &str) -> PyResult<Text> {
        self.causes.texts.add(text)
    }

    /// Adds the next step, after the rows before it.
    pub fn add(&mut self, record: &Record<'_>) -> PyResult<()> {
        if self.causes.steps.end().is_multiple_of(POLL_STEPS) {
            self.py.check_signals()?;
        }
        while let Some((_, row)) = self.source.rows.next_if(|(number, _)| *number < record.rows.start) {
            self.add_outside_row(&row)?;
        }
        let (first_send, first_drop) = (self.causes.sends.end(), self.causes.drops.end());
        let mut own = self.read_own_rows(record.rows.end)?;
        let text = if record.text.is_empty() { UNNAMED } else { self.text(record.text)? };
        let causes = &mut self.causes;
        let empty_at = |end: u32| end..end;
        let step = causes.steps.push(Step {
            number: record.number,
            time: record.time,
            node: record.node,
            lane: self.source.nodes.lane_of(record.node),
            trigger: record.trigger,
            is_recorded: record.marks.is_some(),
            text,
            arrival: None,
            service_start: None,
            ready: None,
            scopes: empty_at(causes.scopes.end()),
            waits: empty_at(causes.waits.end()),
            held: empty_at(causes.held.end()),
            sends: first_send..causes.sends.end(),
            first_drop,
        })?;
        self.time_input(step, record, own.timer)?;
        let outermost = self.add_outermost(step, record, own.called)?;
        self.add_scopes(outermost, record, &mut own)?;
        let causes = &mut self.causes;
        let step = &mut causes.steps[step];
        (step.scopes.end, step.waits.end, step.held.end) =
            (causes.scopes.end(), causes.waits.end(), causes.held.end());
        step.scopes.clone().try_for_each(|scope| self.record_visit(scope))
    }

    /// Returns the causes, with the drops before the row `end_row`, which may follow the last step.
    pub fn finish(mut self, end_row: u64) -> PyResult<Causes> {
        while let Some((_, row)) = self.source.rows.next_if(|(number, _)| *number < end_row) {
            if row.kind == RowKind::Drop {
                self.add_drop(&row)?;
            }
        }
        Ok(self.causes)
    }

    // --- rows ------------------------------------------------------------------------------------------------

    fn label_of(&mut self, row: &Row) -> PyResult<Text> {
        self.text((self.source.label)(row.label))
    }

    fn message_of(&mut self, row: &Row) -> PyResult<Message> {
        Ok(Message { id: row.id, time: row.time, peer: row.peer, label: self.label_of(row)? })
    }

    fn add_drop(&mut self, row: &Row) -> PyResult<()> {
        let message = self.message_of(row)?;
        self.causes.drops.push(message).map(drop)
    }

    /// Reads a row that no handler has made.
    fn add_outside_row(&mut self, row: &Row) -> PyResult<()> {
        match row.kind {
            RowKind::Deliver | RowKind::Call => {
                let is_request = row.kind == RowKind::Call;
                let sender = (!is_request && row.peer != NO_NODE).then_some(row.peer);
                let arrival = Arrival { time: row.time, label: self.label_of(row)?, sender };
                self.arrivals.insert((is_request, row.id), arrival)
            }
            // An operating system responds for a node that is paused or killed.
            RowKind::Duplicate | RowKind::Send => {
                let originals = &mut self.causes.originals;
                originals.insert(row.id, originals.get(row.cause).unwrap_or(row.cause))
            }
            RowKind::Drop => self.add_drop(row),
            RowKind::Crash => self.add_outage_edge(row, DOWN, true),
            RowKind::Start => self.add_outage_edge(row, DOWN, false),
            RowKind::Fault => match (self.source.label)(row.label) {
                "clock_freeze" => self.add_outage_edge(row, FREEZE, true),
                "clock_thaw" => self.add_outage_edge(row, FREEZE, false),
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    fn add_outage_edge(&mut self, row: &Row, kind: Text, begins: bool) -> PyResult<()> {
        let causes = &mut self.causes;
        causes.has_halts |= kind == FREEZE;
        let id = match causes.outage_ids.get((row.node, kind)) {
            Some(id) => id,
            None => causes.outages.push(List::default())?,
        };
        causes.outage_ids.insert((row.node, kind), id)?;
        let outages = &mut causes.outages[id];
        if let Some(last) = outages.end().checked_sub(1) {
            outages[last].end = outages[last].end.min(row.time);
        } else if !begins {
            outages.push(0..row.time)?; // it has begun before these rows
        }
        if begins {
            outages.push(row.time..Time::MAX)?;
        }
        Ok(())
    }

    fn read_own_rows(&mut self, end: u64) -> PyResult<OwnRows> {
        let (mut own, mut replies) = (OwnRows::default(), List::default());
        while let Some((number, row)) = self.source.rows.next_if(|(number, _)| *number < end) {
            match row.kind {
                RowKind::Send => {
                    let message = self.message_of(&row)?;
                    self.causes.sends.push(message)?;
                }
                RowKind::Drop => self.add_drop(&row)?,
                RowKind::Reply => replies.push((number, row.id)).map(drop)?,
                RowKind::Timer if own.timer.is_none() => own.timer = Some(self.label_of(&row)?),
                RowKind::Remark if row.peer != NO_NODE && (self.source.label)(row.label) == "called" => {
                    own.called = own.called.or(Some(row.id));
                }
                _ => {}
            }
        }
        own.replies = replies.into_vec();
        own.replies.reverse();
        Ok(own)
    }

    // --- the input of a step ---------------------------------------------------------------------------------

    /// Sets the times at which a step's input has arrived, has reached the processor, and was ready.
    fn time_input(&mut self, step: u32, record: &Record<'_>, timer: Option<Text>) -> PyResult<()> {
        let step = &mut self.causes.steps[step];
        let first_mark = record.marks.and_then(<[Statement]>::first);
        step.ready = first_mark
            .filter(|mark| mark.kind == MarkKind::Held)
            .and_then(|mark| mark.names.first().copied());
        self.causes.has_halts |= step.ready.is_some();
        if record.trigger == Trigger::Timer {
            step.arrival = Some(Arrival { time: step.time, label: timer.unwrap_or(UNNAMED), sender: None });
        }
        if !matches!(record.trigger, Trigger::Message | Trigger::Call) {
            return Ok(());
        }
        step.arrival = record.input.and_then(|id| self.arrivals.get((record.trigger == Trigger::Call, id)));
        if let Some(arrival) = step.arrival
            && arrival.time < step.time
        {
            // A processor serves its inputs in order.
            step.service_start = Some(arrival.time.max(self.served.get(step.node).unwrap_or(0)));
        }
        // Without an arrival, the input is a node's message to itself, or it has arrived before these rows.
        if step.arrival.is_some() || record.text.is_empty() {
            self.served.insert(step.node, step.ready.unwrap_or(step.time))?;
        }
        Ok(())
    }

    /// Returns the scope that has made a step's input.
    fn take_cause(&mut self, record: &Record<'_>) -> Option<ScopeId> {
        let causes = &mut self.causes;
        match record.trigger {
            Trigger::Message | Trigger::Timer => causes.of_event(record.input?),
            Trigger::Release => {
                let maker = causes.step_numbered(record.input?)?;
                let oldest = causes.steps[maker].held.next()?;
                Some(causes.held[oldest])
            }
            _ => None,
        }
    }

    /// Adds the scope of a step's input.
    fn add_outermost(&mut self, step: u32, record: &Record<'_>, called: Option<u64>) -> PyResult<ScopeId> {
        let (scope, cause) = (self.causes.scopes.end(), self.take_cause(record));
        let has_cause = matches!(record.trigger, Trigger::Message | Trigger::Timer | Trigger::Release);
        let without_cause = if has_cause { UNKNOWN_OWNERS } else { NO_OWNERS };
        let mut owners = cause.map_or(without_cause, |cause| self.causes.scopes[cause].owners);
        if record.trigger == Trigger::Timer {
            owners = self.causes.unanswered(owners)?;
        }
        let begun = match (record.trigger, record.input, called) {
            (Trigger::Call, Some(number), _) => Some(self.owner_id(NO_PART, number)?),
            (_, _, Some(number)) => {
                let call = self.owner_id(self.source.nodes.part_of(record.node), number)?;
                self.causes.set_callers(call, owners)?;
                Some(call)
            }
            _ => None,
        };
        if let Some(owner) = begun {
            self.causes.owners[owner].begin.get_or_insert(scope);
            let mut members = Members::default();
            self.causes.add_members(&mut members, owners, scope)?;
            members.list.push(Member { owner, since: scope })?;
            owners = self.causes.new_set(members)?;
        }
        let owners = if record.marks.is_some() { owners } else { NO_OWNERS };
        self.causes.scopes.push(Scope { step, owners, cause, reason: None })
    }

    // --- sets of operations ----------------------------------------------------------------------------------

    fn owner_id(&mut self, part: Text, number: u64) -> PyResult<OwnerId> {
        if let Some(id) = self.causes.owner_ids.get((part, number)) {
            return Ok(id);
        }
        let id = self.causes.owners.push(Owner { part, number, ..Owner::default() })?;
        self.causes.owner_ids.insert((part, number), id)?;
        Ok(id)
    }

    /// Returns the operation that has a number in a node's part.
    fn owner_at(&mut self, node: NodeId, number: u64) -> PyResult<OwnerId> {
        let part = self.source.nodes.part_of(node);
        match (self.source.outside_number)(self.source.nodes.parts.get(part), number) {
            Some(outside) => self.owner_id(NO_PART, outside),
            None => self.owner_id(part, number),
        }
    }

    /// Makes a scope the latest of its operations, in its lane and anywhere.
    fn record_visit(&mut self, scope: ScopeId) -> PyResult<()> {
        let Scope { owners, reason, .. } = self.causes.scopes[scope];
        if matches!(owners, NO_OWNERS | UNKNOWN_OWNERS) || reason == Some(HOLDER) {
            return Ok(());
        }
        // This also visits the answered operations that a share leaves out. Their paths have ended before.
        let mut position = 0;
        while let Some(list) = self.causes.list_at(owners, position) {
            self.record_list_visit(scope, list)?;
            position += 1;
        }
        Ok(())
    }

    fn record_list_visit(&mut self, scope: ScopeId, list: SetId) -> PyResult<()> {
        let (lane, causes) = (self.causes.step_of(scope).lane, &mut self.causes);
        let set = &mut causes.sets[list];
        let own_visits = if set.is_long() { 1 } else { MAX_OWN_VISITS };
        set.visits += 1;
        if set.visits >= own_visits {
            set.latest = Some(scope);
            self.shared_visits.insert((list, lane), scope)?;
        }
        if set.visits > own_visits {
            return Ok(());
        }
        for member in causes.members.slice(&set.members) {
            let owner = &mut causes.owners[member.owner];
            owner.latest = Some(scope);
            causes.visit_count += 1;
            self.visits.insert((member.owner, lane), scope)?;
            if set.visits == own_visits {
                owner.shared_sets.push(list)?;
            }
        }
        Ok(())
    }

    /// Returns the latest scope of an operation in a lane, among the earlier steps.
    fn visit(&self, owner: OwnerId, lane: NodeId) -> Option<ScopeId> {
        let shared = self.causes.owners[owner].shared_sets.iter();
        shared.map(|set| self.shared_visits.get((*set, lane))).fold(self.visits.get((owner, lane)), Ord::max)
    }

    /// Adds an operation and those that it serves to a list, each with its latest scope in a lane, or else anywhere.
    fn add_as_left(&self, members: &mut Members, owner: OwnerId, lane: NodeId) -> PyResult<()> {
        let causes = &self.causes;
        members.is_partial |= causes.may_have_earlier_steps(owner);
        let callers = causes.owners[owner].callers;
        for share in causes.long_lists(callers) {
            let since = self.shared_visits.get((share.set, lane)).or(causes.sets[share.set].latest);
            members.shares.push(Share { since, ..share })?;
        }
        for owner in std::iter::once(owner).chain(causes.short_list(callers).map(|member| member.owner)) {
            let left =
                self.visit(owner, lane).or_else(|| causes.latest(owner)).or(causes.owners[owner].begin);
            if let Some(since) = left {
                members.list.push(Member { owner, since })?;
            }
        }
        Ok(())
    }

    /// Returns the scope in which operations were parked, unless a later message has brought them to their `visit`.
    fn followed(
        &self,
        parked: ScopeId,
        visit: Option<ScopeId>,
        is_served: impl Fn(ScopeId) -> bool,
    ) -> ScopeId {
        let (causes, visit) = (&self.causes, visit.unwrap_or(parked));
        let input = causes.outermost(visit);
        let has_arrived =
            matches!(causes.step_of(visit).trigger, Trigger::Message | Trigger::Release) && is_served(input);
        let is_later = |sent: ScopeId| causes.scopes[sent].step >= causes.scopes[parked].step;
        if has_arrived && causes.scopes[input].cause.is_some_and(is_later) { visit } else { parked }
    }

    // --- the scopes within a step ----------------------------------------------------------------------------

    /// Adds a scope for each mark that opens one, and gives all scopes their effects.
    fn add_scopes(&mut self, outermost: ScopeId, record: &Record<'_>, own: &mut OwnRows) -> PyResult<()> {
        let (mut scope, mut outer, mut place) = (outermost, Vec::new(), [0; 3]);
        for mark in record.marks.unwrap_or_default() {
            self.add_effects(scope, record, place, mark.place, own)?;
            place = mark.place;
            match (mark.kind, mark.names.first()) {
                (MarkKind::Serves(reason), _) => {
                    outer.push(scope);
                    scope = self.serving(scope, &mark.names, reason)?;
                }
                (MarkKind::Returns, Some(number)) => {
                    outer.push(scope);
                    let owner = self.owner_at(record.node, *number)?;
                    scope = self.returning(scope, owner)?;
                }
                (MarkKind::Ends, _) => scope = outer.pop().unwrap_or(scope),
                (MarkKind::Parks, Some(name)) => self.park(scope, record.node, *name)?,
                _ => {}
            }
        }
        let length = |numbers: &Range<u64>| numbers.end - numbers.start;
        let end = [length(&record.rows), length(&record.events), record.waits.len() as u64];
        self.add_effects(scope, record, place, end, own)
    }

    /// Gives a scope the rows, events and waits of its step between two places.
    fn add_effects(
        &mut self,
        scope: ScopeId,
        record: &Record<'_>,
        from: [u64; 3],
        until: [u64; 3],
        own: &mut OwnRows,
    ) -> PyResult<()> {
        let between = |first: u64, at: usize| first.saturating_add(from[at])..first.saturating_add(until[at]);
        let (rows, events) = (between(record.rows.start, 0), between(record.events.start, 1));
        while let Some((_, number)) = own.replies.pop_if(|(row, _)| *row < rows.end) {
            let owner = self.owner_id(NO_PART, number)?;
            let response = self.responding(scope, owner)?;
            self.causes.owners[owner].end.get_or_insert(response);
        }
        for (effects, numbers) in [(&mut self.causes.rows, rows), (&mut self.causes.events, events)] {
            if !numbers.is_empty() {
                effects.0.push((numbers, scope))?;
            }
        }
        for waiter in record.waits.iter().take(until[2] as usize).skip(from[2] as usize) {
            let maker = match waiter {
                Waiter::Reply(op) => {
                    let owner = self.owner_at(record.node, op.0)?;
                    self.responding(scope, owner)?
                }
                _ => scope,
            };
            self.causes.waits.push(maker)?;
            if *waiter != Waiter::Write {
                self.causes.held.push(maker)?;
            }
        }
        Ok(())
    }

    fn park(&mut self, scope: ScopeId, node: NodeId, name: u64) -> PyResult<()> {
        if name >= FIRST_NAME {
            self.parked_in_part.insert((self.source.nodes.part_of(node), name), scope)?;
        }
        self.parked.insert((node, name), scope)?;
        self.mentions.insert((node, name), scope)
    }

    /// Returns the scope in which a node, or else another node of its part, has given a name.
    fn parked_as(&self, node: NodeId, name: u64) -> Option<ScopeId> {
        let in_part = || self.parked_in_part.get((self.source.nodes.part_of(node), name));
        self.parked.get((node, name)).or_else(in_part)
    }

    fn enclosed(&mut self, outer: ScopeId, reason: Text, members: Members) -> PyResult<ScopeId> {
        let (step, owners) = (self.causes.scopes[outer].step, self.causes.new_set(members)?);
        self.causes.scopes.push(Scope { step, owners, cause: Some(outer), reason: Some(reason) })
    }

    /// Adds the scope that serves some named work.
    fn serving(&mut self, outer: ScopeId, names: &[u64], reason: Text) -> PyResult<ScopeId> {
        let (&Step { node, lane, .. }, mut members) = (self.causes.step_of(outer), Members::default());
        if reason == DISK_WORK && names.is_empty() {
            self.causes.add_members(&mut members, self.causes.scopes[outer].owners, outer)?;
        }
        for &name in names {
            if let Some(parked) = self.parked_as(node, name) {
                self.add_parked(&mut members, outer, name, parked)?;
            } else if name < FIRST_NAME {
                let owner = self.owner_at(node, name)?;
                self.add_as_left(&mut members, owner, lane)?;
            } else {
                members.is_partial = true;
            }
        }
        let scope = self.enclosed(outer, reason, members)?;
        for &name in names {
            if reason != HOLDER && self.parked_as(node, name).is_some() {
                self.mentions.insert((node, name), scope)?;
            }
        }
        Ok(scope)
    }

    /// Adds the operations that have a name to a list, each with the scope at which its wait begins.
    fn add_parked(&self, members: &mut Members, outer: ScopeId, name: u64, parked: ScopeId) -> PyResult<()> {
        let (causes, step) = (&self.causes, self.causes.step_of(outer));
        let Scope { owners, step: parked_in, .. } = causes.scopes[parked];
        let mention = self.mentions.get((step.node, name));
        if let Some(mention) = mention.filter(|mention| causes.scopes[*mention].step >= parked_in) {
            return self.causes.add_members(members, owners, mention);
        }
        if causes.scopes[outer].reason == Some(HOLDER) {
            // They have waited where their holders are, whatever else they have done here.
            return self.causes.add_members(members, owners, parked);
        }
        members.is_partial |= causes.sets[owners].is_partial;
        for Member { owner, .. } in causes.short_list(owners) {
            let since =
                self.followed(parked, self.visit(owner, step.lane), |input| causes.serves(input, owner));
            members.list.push(Member { owner, since })?;
        }
        for share in causes.long_lists(owners) {
            let visit = self.shared_visits.get((share.set, step.lane));
            let since = self.followed(parked, visit, |input| causes.served_share(input, share.set).is_some());
            members.shares.push(Share { since: Some(since), ..share })?;
        }
        Ok(())
    }

    /// Returns the scope of the response to an operation.
    fn responding(&mut self, scope: ScopeId, owner: OwnerId) -> PyResult<ScopeId> {
        let (step, mut members) = (self.causes.step_of(scope), Members::default());
        if self.causes.serves(scope, owner) || !step.is_recorded {
            return Ok(scope);
        }
        self.add_as_left(&mut members, owner, step.lane)?;
        self.enclosed(scope, UNATTRIBUTED, members)
    }

    /// Ends a call between parts, and returns the scope of its result, which serves only its callers.
    ///
    /// A response to a client node ends no operation: that of the client goes on.
    fn returning(&mut self, scope: ScopeId, owner: OwnerId) -> PyResult<ScopeId> {
        let (end, mut members) = (self.responding(scope, owner)?, Members::default());
        let causes = &mut self.causes;
        members.is_partial =
            causes.may_have_earlier_steps(owner) || causes.sets[causes.scopes[end].owners].is_partial;
        if self.source.nodes.part_of(causes.step_of(scope).node) == NO_PART {
            members.list.push(Member { owner, since: end })?;
        } else {
            causes.owners[owner].end.get_or_insert(end);
            let callers = causes.owners[owner].callers;
            let mut others: Vec<Member> = causes.short_list(callers).collect();
            for share in causes.long_lists(callers) {
                if let Some(served) = causes.served_share(end, share.set) {
                    members.shares.push(Share {
                        since: Some(end),
                        from: share.from.max(served.from),
                        ..share
                    })?;
                } else {
                    others.extend(causes.shared_members(share));
                }
            }
            for caller in others.into_iter().filter(|caller| causes.serves(end, caller.owner)) {
                members.list.push(Member { since: end, ..caller })?;
            }
        }
        self.enclosed(end, UNNAMED, members)
    }
}
