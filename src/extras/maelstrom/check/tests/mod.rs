//! Builds histories for the tests of the checkers and of the history formats.
use distlab_sim::{Outcome, Purpose, Rng};
use serde_json::{Value, json};

use crate::history::type_of;
use crate::{Options, Record, Workload};

mod anomalies;
mod formats;
mod references;
mod simulated;

const MILLISECOND: u64 = 1_000_000;

fn rng(seed: u64) -> Rng {
    Rng::stream(seed, Purpose::Node, 0, 0)
}

#[derive(Clone)]
struct Test {
    options: Options,
    nodes: Vec<String>,
    records: Vec<Record>,
}

impl Test {
    /// Parses a sequential history of one client. Operations are separated by semicolons, and have the form
    /// `[final] TYPE ARGUMENTS [-> RESULT | -> error CODE | -> timeout]`, with values in JSON without spaces.
    fn parse(workload: Workload, script: &str) -> Self {
        let options = Options { workload, ..Options::default() };
        let mut test = Self { options, nodes: vec!["n0".into()], records: vec![] };
        script.split_terminator(';').for_each(|operation| test.push(operation.trim()));
        test
    }

    fn push(&mut self, operation: &str) {
        let (call, result) = operation.split_once(" -> ").unwrap_or((operation, ""));
        let mut words = call.trim_start_matches("final ").split(' ');
        let mut request = json!({"type": words.next()});
        let (arguments, field) = fields(self.options.workload, type_of(&request));
        let parse = |text: &str| serde_json::from_str::<Value>(text).expect(operation);
        arguments.iter().zip(words).for_each(|(name, word)| request[name] = parse(word));
        let ok = format!("{}_ok", type_of(&request));
        let (outcome, response) = match (result, result.strip_prefix("error ")) {
            ("timeout", _) => (Outcome::Info, None),
            (_, Some(code)) => (Outcome::Fail, Some(json!({"type": "error", "code": parse(code)}))),
            ("", _) => (Outcome::Ok, Some(json!({"type": ok}))),
            _ => (Outcome::Ok, Some(json!({"type": ok, field: parse(result)}))),
        };
        let event = 2 * self.records.len() as u64 + 1;
        // A process makes only one final read.
        let has_ended =
            |last: &Record| last.outcome == Outcome::Info || last.is_final && last.request["type"] == "read";
        self.records.push(Record {
            client: 0,
            process: self.records.last().map_or(0, |last| last.process + u64::from(has_ended(last))),
            node: 0,
            request,
            response,
            outcome,
            error: (outcome != Outcome::Ok).then(|| result.into()),
            invoked: event * MILLISECOND,
            completed: Some((event + 1) * MILLISECOND),
            events: (event, event + 1),
            is_final: call.starts_with("final "),
        });
    }

    fn results(&self) -> Value {
        super::results(&self.options, &self.nodes, &self.records)
    }

    fn lenient(&self) -> Self {
        Self { options: Options { strict: false, ..self.options.clone() }, ..self.clone() }
    }
}

/// Returns the names of the arguments and of the result of a type of request.
fn fields(workload: Workload, kind: &str) -> (&'static [&'static str], &'static str) {
    match (workload, kind) {
        (Workload::Echo, _) => (&["echo"], "echo"),
        (Workload::UniqueIds, _) => (&[], "id"),
        (Workload::Broadcast, _) => (&["message"], "messages"),
        (Workload::GSet, _) => (&["element"], "value"),
        (Workload::GCounter | Workload::PnCounter, _) => (&["delta"], "value"),
        (Workload::LinKv, "cas") => (&["key", "from", "to"], ""),
        (Workload::LinKv, _) => (&["key", "value"], "value"),
        (Workload::TxnListAppend | Workload::TxnRwRegister, _) => (&["txn"], "txn"),
        (Workload::Kafka, "send") => (&["key", "msg"], "offset"),
        (Workload::Kafka, "poll") => (&["offsets"], "msgs"),
        (Workload::Kafka, _) => (&["keys"], "offsets"),
    }
}
