//! Serialization of histories. Human-readable formats list the operations one by one. Saved files, in which
//! the history is often the largest part, store columns with delta-encoded times and event numbers.
use distlab_data::{Deserialize, Serialize};
use serde::Serializer;
use serde::ser::{SerializeSeq, SerializeStruct};

use super::Op;
use crate::{Chunked, NodeId, Protocol};

/// The deserialized form, which accepts both representations.
#[derive(Deserialize)]
#[serde(bound = "")]
pub struct History<P: Protocol> {
    answered: u64,
    #[serde(default)]
    events: u64,
    #[serde(default)]
    ops: Chunked<Op<P>>,
    columns: Option<Columns<P>>,
}

/// The numeric columns, with one entry per operation. Deltas use wrapping arithmetic.
#[derive(Default, Serialize, Deserialize)]
struct Numbers {
    node: Vec<NodeId>,
    /// The workload index plus one, wrapping, so that the sentinel `NO_LOAD` (`u32::MAX`) becomes 0.
    load: Vec<u32>,
    /// The invocation time, relative to the previous invocation.
    called_at: Vec<u64>,
    /// The response time, relative to the invocation, or 0 if there is no response.
    answered_at: Vec<u64>,
    /// The event number of the invocation, relative to that of the previous invocation.
    question: Vec<u64>,
    /// The event number of the response, relative to that of the invocation.
    answer: Vec<u64>,
}

/// The numeric columns, the requests and the responses.
type Columns<P> = (Numbers, Vec<<P as Protocol>::Call>, Vec<Option<<P as Protocol>::Reply>>);

impl<P: Protocol> TryFrom<History<P>> for super::History<P> {
    type Error = &'static str;

    fn try_from(History { answered, events, mut ops, columns }: History<P>) -> Result<Self, &'static str> {
        let (it, calls, replies) = columns.unwrap_or_default();
        let lengths = [
            it.node.len(),
            it.load.len(),
            it.called_at.len(),
            it.answered_at.len(),
            it.question.len(),
            it.answer.len(),
        ];
        if lengths.into_iter().chain([replies.len()]).any(|length| length != calls.len()) {
            return Err("a history whose columns are not equally long");
        }
        let (mut called_at, mut question) = (0_u64, 0_u64);
        for (at, (call, reply)) in calls.into_iter().zip(replies).enumerate() {
            called_at = called_at.wrapping_add(it.called_at[at]);
            question = question.wrapping_add(it.question[at]);
            let (node, load) = (it.node[at], it.load[at].wrapping_sub(1));
            let answer = reply.map(|reply| (called_at.wrapping_add(it.answered_at[at]), reply));
            ops.push(Op {
                node,
                load,
                called_at,
                call,
                answer,
                events: (question, question.wrapping_add(it.answer[at])),
            });
        }
        Ok(Self { ops, answered, events })
    }
}

impl<P: Protocol> Serialize for super::History<P> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let (ops, human_readable) = (&self.ops, serializer.is_human_readable());
        let mut history = serializer.serialize_struct("History", if human_readable { 3 } else { 4 })?;
        history.serialize_field("answered", &self.answered)?;
        history.serialize_field("events", &self.events)?;
        if human_readable {
            history.serialize_field("ops", ops)?;
        } else {
            let calls = Column(ops, |op| &op.call);
            history.serialize_field("ops", &Chunked::<Op<P>>::default())?;
            history.serialize_field("columns", &Some((numbers(ops), calls, Column(ops, Op::reply))))?;
        }
        history.end()
    }
}

fn numbers<P: Protocol>(ops: &Chunked<Op<P>>) -> Numbers {
    let (mut all, mut before) = (Numbers::default(), (0, 0));
    for column in [&mut all.called_at, &mut all.answered_at, &mut all.question, &mut all.answer] {
        column.reserve(ops.len());
    }
    ops.iter().for_each(|op| {
        let Op { node, load, called_at, ref answer, events, .. } = *op;
        all.node.push(node);
        all.load.push(load.wrapping_add(1));
        all.called_at.push(called_at.wrapping_sub(before.0));
        all.answered_at.push(answer.as_ref().map_or(0, |it| it.0.wrapping_sub(called_at)));
        all.question.push(events.0.wrapping_sub(before.1));
        all.answer.push(events.1.wrapping_sub(events.0));
        before = (called_at, events.0);
    });
    all
}

/// Serializes one projected field of every operation as a sequence.
struct Column<'a, P: Protocol, T>(&'a Chunked<Op<P>>, fn(&'a Op<P>) -> T);

impl<P: Protocol, T: Serialize> Serialize for Column<'_, P, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.0.len()))?;
        self.0.iter().try_for_each(|op| list.serialize_element(&self.1(op)))?;
        list.end()
    }
}
