//! Checks append-only logs: offsets and messages correspond one to one, and polls return every message in order.
//!
//! Offsets may be sparse, so a poll skips an offset only if some send or poll shows a message there. Anomalies
//! have the names that Jepsen's Kafka checker gives them, if it detects them.
//!
//! The polls in a log of Maelstrom or Jepsen lack the offsets that they requested. As in Jepsen, such a poll must
//! continue the previous one of its process, and some poll must return each acknowledged message.
use std::collections::{BTreeMap, BTreeSet};

use distlab_sim::Outcome;
use serde_json::{Value, json};

use super::report::{Finding, Report, count, excerpt};
use super::run::{Run, integer, response};
use crate::Record;
use crate::history::{entries, items, type_of};

/// The anomaly that Jepsen's checker does not look for, so that it makes a test invalid only in strict mode.
const WRONG_START: &str = "wrong-poll-start";

/// The observations of one key. Operations are given as indices of records.
#[derive(Default)]
struct Log<'a> {
    /// The first message that was observed at each offset, with the operation that shows it.
    offsets: BTreeMap<i128, (&'a Value, usize)>,
    /// The messages that clients tried to send, by value.
    messages: BTreeMap<i64, Message>,
    /// The last successful final poll from each requested offset.
    final_polls: BTreeMap<i128, usize>,
    /// The highest offset that a poll returned, with that poll.
    highest_polled: Option<(i128, usize)>,
}

struct Message {
    send: usize,
    /// The first offset at which the message was observed, with the operation that shows it.
    offset: Option<(i128, usize)>,
    is_polled: bool,
}

/// The number of occurrences and the first example of each anomaly.
struct Anomalies<'a> {
    run: &'a Run<'a>,
    found: BTreeMap<&'static str, (usize, Finding)>,
}

impl Anomalies<'_> {
    fn add(&mut self, name: &'static str, key: &str, blamed: &[usize], explain: &dyn Fn() -> String) {
        let text = || format!("In the log {}, {} ({name}):", excerpt(&Value::from(key)), explain());
        self.found.entry(name).or_insert_with(|| (0, self.run.finding(text(), blamed))).0 += 1;
    }
}

pub(super) fn check(run: &Run<'_>) -> Report {
    let mut anomalies = Anomalies { run, found: BTreeMap::new() };
    let logs = reconstruct_logs(run, &mut anomalies);
    check_send_order(run, &logs, &mut anomalies);
    check_poll_order(run, &logs, &mut anomalies);
    let last_poll =
        run.successes("poll").filter(|(_, record, _)| record.request.get("offsets").is_none()).last();
    let mut report = Report::default();
    for (key, log) in &logs {
        for (value, message) in &log.messages {
            if message.is_polled || run.records[message.send].outcome != Outcome::Ok {
                continue;
            }
            let explain = || format!("message {value} was acknowledged, but no poll returned it");
            let offset = message.offset.map_or(0, |(offset, _)| offset.max(0));
            let final_poll = log.final_polls.range(..=offset).next_back().map(|(_, poll)| *poll);
            let later = log.highest_polled.filter(|(highest, _)| *highest > offset);
            match (final_poll, later, last_poll) {
                (None, Some((highest, poll)), _) => {
                    let explain = || format!("{}, although one returned offset {highest}", explain());
                    anomalies.add("lost-write", key, &[message.send, poll], &explain);
                }
                (Some(poll), ..) | (_, _, Some((poll, ..))) => {
                    anomalies.add("unseen", key, &[message.send, poll], &explain);
                }
                _ => {
                    report.unknown =
                        Some(format!("No final poll of the log {key:?} succeeded: {}.", explain()))
                }
            }
        }
    }
    let acknowledged = run.successes("send").count();
    if acknowledged == 0 {
        report.unknown = Some("No send was acknowledged, so there is nothing to check.".into());
    }
    let messages = count(acknowledged, "acknowledged message");
    report.summary = format!("Polls returned every message in order, each at its own offset ({messages}).");
    let mut errors = BTreeMap::new();
    for (name, (occurrences, finding)) in anomalies.found {
        let is_tolerated = name == WRONG_START;
        errors.extend((run.options.strict || !is_tolerated).then_some((name, occurrences)));
        if is_tolerated { &mut report.tolerated } else { &mut report.violations }.push(finding);
    }
    report.figures = json!({
        "acknowledged-count": acknowledged,
        "error-types": errors.keys().collect::<Vec<_>>(),
        "error-counts": errors,
    });
    report
}

/// Returns the messages that a poll returned for one key, as (offset, message).
fn polled(pairs: &Value) -> impl Iterator<Item = (i128, &Value)> {
    items(pairs).iter().filter_map(|pair| Some((integer(&pair[0])?, &pair[1])))
}

/// Combines all sends and polls into one log for each key, and reports their contradictions.
fn reconstruct_logs<'a>(run: &Run<'a>, anomalies: &mut Anomalies<'_>) -> BTreeMap<&'a str, Log<'a>> {
    let mut logs = BTreeMap::<_, Log<'_>>::new();
    for (send, record) in run.requests("send") {
        let (key, value) = (record.request["key"].as_str().unwrap_or(""), &record.request["msg"]);
        let log = logs.entry(key).or_default();
        log.messages.extend(value.as_i64().map(|it| (it, Message { send, offset: None, is_polled: false })));
        let Some(offset) = response(record).and_then(|body| integer(&body["offset"])) else { continue };
        log.observe(key, offset, value, send, anomalies);
    }
    for (poll, record, response) in run.successes("poll") {
        for (key, start) in entries(&record.request["offsets"]).filter(|_| record.is_final) {
            logs.entry(key).or_default().final_polls.extend(integer(start).map(|start| (start, poll)));
        }
        for (key, pairs) in entries(&response["msgs"]) {
            let log = logs.entry(key).or_default();
            for (offset, value) in polled(pairs) {
                log.observe(key, offset, value, poll, anomalies);
                log.highest_polled = log.highest_polled.max(Some((offset, poll)));
            }
        }
    }
    logs
}

impl<'a> Log<'a> {
    /// Records that the send or poll `index` shows a message at an offset.
    fn observe(
        &mut self,
        key: &str,
        offset: i128,
        value: &'a Value,
        index: usize,
        anomalies: &mut Anomalies<'_>,
    ) {
        let records = anomalies.run.records;
        let (other, earlier) = *self.offsets.entry(offset).or_insert((value, index));
        if other != value {
            let explain =
                || format!("offset {offset} has two messages, {} and {}", excerpt(other), excerpt(value));
            anomalies.add("inconsistent-offsets", key, &[earlier, index], &explain);
        }
        let message = value.as_i64().and_then(|it| self.messages.get_mut(&it));
        let Some(message) = message.filter(|it| records[it.send].events.0 < records[index].events.1) else {
            let explain = || format!("a poll returned message {}, which no client had sent", excerpt(value));
            return anomalies.add("unsent-message", key, &[index], &explain);
        };
        message.is_polled |= index != message.send;
        let (other, earlier) = *message.offset.get_or_insert((offset, index));
        if other != offset {
            let explain = || format!("message {value} has two offsets, {other} and {offset}");
            anomalies.add("duplicate", key, &[earlier, index], &explain);
        }
        if records[message.send].outcome == Outcome::Fail {
            let explain = || format!("a poll returned message {value}, although its send failed");
            anomalies.add("G1a", key, &[message.send, index], &explain);
        }
    }
}

/// Checks that the sends of each process to a key have increasing offsets. A poll may show the offset of a send
/// whose outcome is unknown.
fn check_send_order(run: &Run<'_>, logs: &BTreeMap<&str, Log<'_>>, anomalies: &mut Anomalies<'_>) {
    let mut last_sends = BTreeMap::new();
    for (send, record) in run.requests("send").filter(|(_, record)| record.outcome != Outcome::Fail) {
        let key = record.request["key"].as_str().unwrap_or("");
        let message = record.request["msg"].as_i64().and_then(|value| logs[key].messages.get(&value));
        if let Some((offset, _)) = message.and_then(|message| message.offset)
            && let Some((last, earlier)) = last_sends.insert((record.process, key), (offset, send))
            && offset < last
        {
            let explain = || format!("the sends of a client go back from offset {last} to {offset}");
            anomalies.add("nonmonotonic-send", key, &[earlier, send], &explain);
        }
    }
}

/// The state of the polls of one process.
#[derive(Default)]
struct Consumer<'a> {
    /// For each key, the offset after the last message polled, and the poll that returned it.
    positions: BTreeMap<&'a str, (i128, usize)>,
    /// Whether the server chooses the keys and offsets, so that a poll need not continue the previous one.
    is_subscribed: bool,
    has_begun_final_polls: bool,
}

impl Consumer<'_> {
    /// Forgets the positions that no longer hold after a successful request, or at the start of a poll.
    fn update(&mut self, record: &Record) {
        match type_of(&record.request) {
            "subscribe" => self.is_subscribed = true,
            "assign" | "list_committed_offsets" => {
                let keys: BTreeSet<_> =
                    items(&record.request["keys"]).iter().filter_map(Value::as_str).collect();
                self.positions.retain(|key, _| keys.contains(key) && record.request["seek"] != true);
            }
            "poll" if self.is_subscribed || record.is_final && !self.has_begun_final_polls => {
                self.has_begun_final_polls |= record.is_final;
                self.positions.clear();
            }
            _ => {}
        }
    }
}

/// Checks that each poll returns consecutive messages, beginning at the requested offset.
///
/// Jepsen detects a wrong beginning only if the poll continues an earlier one of its process.
fn check_poll_order(run: &Run<'_>, logs: &BTreeMap<&str, Log<'_>>, anomalies: &mut Anomalies<'_>) {
    let mut consumers = BTreeMap::<u64, Consumer<'_>>::new();
    for (index, record) in run.records.iter().enumerate() {
        let Some(response) = response(record) else { continue };
        let consumer = consumers.entry(record.process).or_default();
        consumer.update(record);
        let (positions, offsets) = (&mut consumer.positions, record.request.get("offsets"));
        for (key, pairs) in entries(&response["msgs"]).filter(|_| type_of(&record.request) == "poll") {
            let requested = offsets.and_then(|offsets| integer(&offsets[key]));
            let mut previous =
                positions.get(key).copied().filter(|(next, _)| offsets.is_none() || Some(*next) == requested);
            for (offset, _) in polled(pairs) {
                let (next, earlier) = previous.unwrap_or((requested.unwrap_or(offset), index));
                let (back, skip) = match previous {
                    None => (WRONG_START, WRONG_START),
                    Some(_) if earlier == index => ("int-nonmonotonic-poll", "int-poll-skip"),
                    Some(_) => ("nonmonotonic-poll", "poll-skip"),
                };
                if offset < next {
                    let explain =
                        || format!("a poll goes back to offset {offset} instead of continuing from {next}");
                    anomalies.add(back, key, &[earlier, index], &explain);
                } else if let Some((skipped, (_, witness))) = logs[key].offsets.range(next..offset).next() {
                    let explain =
                        || format!("a poll returns offset {offset}, but skips the message at {skipped}");
                    anomalies.add(skip, key, &[*witness, earlier, index], &explain);
                }
                previous = Some((offset + 1, index));
            }
            positions.extend(previous.map(|position| (key, position)));
        }
    }
}
