//! Tests of the named anomalies from the literature, as histories of lists.
use Model::*;
use distlab_sim::{Outcome, Value};

use super::{show, verdict_of};
use crate::consistency::history::{Access, Builder, History, Kind};
use crate::consistency::transactions::{check, check_with_versions};
use crate::consistency::{Budget, Error, Model, Witness};

/// Parses transactions separated by `;`. Each is a process followed by accesses: `x+1` appends, `x=1,2` reads
/// a list, and `x=` reads the empty list. After the process, `!` marks an aborted transaction and `?` an
/// indeterminate one.
fn history(text: &str) -> History {
    let mut builder = Builder::default();
    for (i, line) in text.split(';').enumerate() {
        let mut words = line.split_whitespace();
        let name = words.next().expect("a process");
        let status = match name.chars().last() {
            Some('!') => Outcome::Fail,
            Some('?') => Outcome::Info,
            _ => Outcome::Ok,
        };
        let process = builder.process(name);
        let (mut invoked, mut completed) = (0, 1000);
        if name.starts_with("p") {
            // Transactions of processes whose names start with `p` run sequentially. All others are
            // concurrent.
            (invoked, completed) = (10 * i as i64, 10 * i as i64 + 5);
        }
        let mut accesses = vec![];
        for word in words {
            let at = word.find(['+', '=']).expect("an access");
            let key = builder.value(Value::from(&word[..at]));
            let mut values = vec![];
            for number in word[at + 1..].split(',').filter(|it| !it.is_empty()) {
                values.push(builder.value(number.parse::<i64>().expect("a number").into()));
            }
            accesses.push((
                key,
                if word.as_bytes()[at] == b'+' {
                    Access::Append(values[0])
                } else {
                    Access::ReadList(builder.list(values))
                },
            ));
        }
        builder.push_txn(process, accesses, status, invoked, Some(completed));
    }
    builder.finish().expect("well formed")
}

/// Returns the anomaly at each level from read committed to strict serializable, or `-` where the level
/// holds.
fn anomalies(text: &str) -> String {
    let history = history(text);
    let all = [
        StrongSessionReadCommitted,
        StrongSessionMonotonicAtomicView,
        StrongSessionReadAtomic,
        TransactionalCausal,
        StrongSessionPrefix,
        StrongSessionSnapshotIsolation,
        StrongSessionSerializable,
        StrictSerializable,
    ];
    let names: Vec<String> = all
        .into_iter()
        .map(|model| verdict_of(&history, model, None).flaw.map_or("-".to_owned(), |flaw| flaw.anomaly))
        .collect();
    names.join(" ")
}

#[test]
fn classic_anomalies_break_the_levels_they_should() {
    let all = |name: &str| [name; 8].join(" ");
    let cases = [
        ("nothing", "a x+1; b x=1 x+2; c x=1,2", "- - - - - - - -".to_owned()),
        ("dirty write", "a x+1 y+1; b x+2 y+2; c x=1,2 y=2,1", all("G0")),
        ("aborted read", "a! x+1; b x=1", all("G1a")),
        ("intermediate read", "a x+1 x+2; b x=1", all("G1b")),
        ("torn write", "a x+1 x+2; b x+3; c x=1,3,2", all("G0")),
        ("circular information", "a x+1 y=1; b y+1 x=1", all("G1c")),
        ("own write lost", "a x+1 x=", all("internal")),
        ("own future", "a x=1 x+1", all("internal")),
        ("unwritten element", "a x=7", all("thin-air read")),
        ("twice in a list", "a x+1; b x=1,1", all("duplicate elements")),
        ("two orders", "a x+1; b x+2; c x=1; d x=2,1", all("incompatible order")),
        ("order against sessions", "p x+1; p x+2; c x=2,1", all("G0-session")),
        ("fractured read", "a x+1 y+1; b x=1 y=", with("-", "G-single", 1)),
        ("fractured read, old value first", "a x+1 y+1; b x= y=1", with("-", "G-single", 2)),
        ("non-repeatable read", "a x+1; b x= x=1", with("-", "G-single", 2)),
        ("causality violation", "a x+1; b x=1 y+1; c x= y=1", with("-", "G-single", 3)),
        ("stale read in a session", "p x+1; p x=; p x=1", with("-", "G-single-session", 2)),
        ("long fork", "a x+1; b y+1; c x=1 y=; d x= y=1", with("-", "G-nonadjacent", 4)),
        ("lost update", "a x= x+1; b x= x+2; c x=1,2", with("-", "G-single", 5)),
        // Snapshot isolation must order the two writes, and either order creates such a cycle.
        ("unread lost update", "a x= x+1; b x= x+2", "- - - - - G-single G2-item G2-item".to_owned()),
        ("write skew", "a x= y+1; b y= x+1; c x=1; d y=1", with("-", "G2-item", 6)),
        (
            "write skew with blind writes",
            "a x= y+1 z+1; b y= x+1 z+2",
            "- - - - - G-single G2-item G2-item".to_owned(),
        ),
        ("stale read", "p x+1; p2 x=", with("-", "G-single-realtime", 7)),
        ("of unknown outcome, and read", "p? x+1; p2 x=1", "- - - - - - - -".to_owned()),
        ("of unknown outcome, and not read", "p? x+1; p2 x=", "- - - - - - - -".to_owned()),
        ("once seen, always there", "a? x+1; p x=1; p2 x=", with("-", "G-single-realtime", 7)),
        ("of unknown outcome, and seen in part", "p? x+1 y+1; b x=1 y=", with("-", "G-single", 1)),
    ];
    for (what, text, expected) in cases {
        assert_eq!(anomalies(text), expected, "{what}: {}", show(&history(text)));
    }
}

fn with(weak: &str, strong: &str, held: usize) -> String {
    let names: Vec<&str> = (0..8).map(|i| if i < held { weak } else { strong }).collect();
    names.join(" ")
}

#[test]
fn plain_levels_do_not_require_session_order() {
    let holds = |text: &str, model| verdict_of(&history(text), model, None).ok == Some(true);
    // Serializable in the sense of Elle and Jepsen: first the append to y, then the reads, then the append to
    // x.
    for (text, plain, strong) in [
        ("a x= y=1; p x+1; p y+1", Serializable, StrongSessionSerializable),
        ("p x+1; p x=", Serializable, StrongSessionReadAtomic),
        ("p x=1; p x+1", Serializable, StrongSessionReadCommitted),
        ("p x+1; p x+2; c x=2,1", ReadCommitted, StrongSessionReadCommitted),
    ] {
        assert!(holds(text, plain) && !holds(text, strong), "{text}");
    }
    assert!(!holds("p x+1; p x=", TransactionalCausal) && holds("p x+1; p x=", CausalCerone));
}

#[test]
fn reason_describes_the_cycle() {
    let verdict = verdict_of(&history("a x= y+1; b y= x+2; c x=2; d y=1"), Serializable, None);
    let flaw = verdict.flaw.expect("write skew");
    assert_eq!(
        flaw.reason,
        "G2-item, write skew: a reads x = [] and so does not see b's append of 2 (rw); b reads y = [] and so \
         does not see a's append of 1 (rw)."
    );
    let kinds: Vec<&str> = flaw.cycle.iter().map(|edge| edge.kind.as_str()).collect();
    assert_eq!((kinds, flaw.culprits), (vec!["rw", "rw"], vec![0, 1, 2, 3]));
}

#[test]
fn unread_lost_update_is_explained_in_both_orders() {
    let flaw = verdict_of(&history("a x= x+1; b x= x+2"), SnapshotIsolation, None).flaw.expect("lost update");
    assert!(flaw.reason.starts_with("G-single, lost update: "), "{}", flaw.reason);
    assert!(flaw.reason.contains(" The other way round: "), "{}", flaw.reason);
}

#[test]
fn a_witness_keeps_real_time() {
    let verdict = verdict_of(&history("p x+1; p2 x=1 x+2; p x=1,2"), StrictSerializable, None);
    assert_eq!(verdict.witness, Some(Witness::Order(vec![0, 1, 2])));
}

#[test]
fn invalid_history_is_an_error_that_names_the_operations() {
    let budget = Budget::default();
    let error = check(&history("a x+1; b x+1"), Serializable, &budget).unwrap_err();
    assert!(error.to_string().starts_with("operation 1 (txn[append(x, 1)]): it appends 1 to x"), "{error}");
    let error = check(&history("a x+1"), Linearizable, &budget).unwrap_err();
    assert!(matches!(error, Error::NotDefined { model: Linearizable, .. }));
    let mut builder = Builder::default();
    let (process, kind) = (builder.process("a"), builder.kind("enqueue"));
    builder.push(process, kind, 0, 0, 0, Outcome::Ok, 0, Some(1));
    let error = check(&builder.finish().expect("well formed"), Serializable, &budget).unwrap_err();
    assert!(matches!(error, Error::UnknownKind { row: 0, .. }), "{error}");
    let mut builder = Builder::default();
    let (process, key, one) = (builder.process("a"), builder.value("x".into()), builder.value(1.into()));
    builder.push_txn(process, [(key, Access::Append(one))], Outcome::Ok, 0, Some(1));
    builder.push_txn(process, [(key, Access::Write(one))], Outcome::Ok, 2, Some(3));
    let error = check(&builder.finish().expect("well formed"), Serializable, &budget).unwrap_err();
    assert!(error.to_string().contains("either a list"), "{error}");
}

#[test]
fn empty_history_holds_and_exhausted_budget_gives_an_unknown_verdict() {
    let empty = Builder::default().finish().expect("well formed");
    assert_eq!(verdict_of(&empty, StrictSerializable, None).ok, Some(true));
    let history = history("a x= y+1; b y= x+1");
    let budget = |states, memory_bytes| Budget { states, memory_bytes, ..Budget::default() };
    for budget in [budget(1, 1 << 30), budget(1 << 30, 1), Budget { stop: &|| true, ..Budget::default() }] {
        assert_eq!(
            check(&history, Serializable, &budget).expect("the history is valid").ok,
            None,
            "{budget:?}"
        );
    }
}

#[test]
fn given_orders_allow_lists_and_registers_in_one_history() {
    let mut builder = Builder::default();
    let [a, b] = ["a", "b"].map(|name| builder.process(name));
    let [x, y] = ["x", "y"].map(|key| builder.value(Value::from(key)));
    let [one, two] = [1, 2].map(|value| builder.value(value.into()));
    let empty = builder.list([]);
    builder.push_txn(a, [(x, Access::Read(0)), (y, Access::Append(one))], Outcome::Ok, 0, Some(9));
    builder.push_txn(b, [(y, Access::ReadList(empty)), (x, Access::Write(two))], Outcome::Ok, 1, Some(9));
    let history = builder.finish().expect("well formed");
    let orders = [(x, vec![two]), (y, vec![one])];
    let verdict_of = |model| {
        check_with_versions(&history, model, &orders, &Budget::default()).expect("the history is valid").flaw
    };
    assert_eq!(verdict_of(SnapshotIsolation), None);
    let flaw = verdict_of(Serializable).expect("write skew");
    assert_eq!(
        flaw.reason,
        "G2-item, write skew: a reads x = null, which b overwrites with 2 (rw); b reads y = [] and so does \
         not see a's append of 1 (rw)."
    );
    assert_eq!(flaw.accesses, vec![0, 1, 2, 3]);
}

#[test]
fn plain_operations_are_transactions_of_one_access() {
    let mut builder = Builder::default();
    let [a, b] = ["a", "b"].map(|name| builder.process(name));
    let (x, one) = (builder.value("x".into()), builder.value(1.into()));
    builder.push(a, Kind::WRITE, x, one, 0, Outcome::Ok, 0, Some(1));
    builder.push(b, Kind::READ, x, 0, 0, Outcome::Ok, 2, Some(3));
    let history = builder.finish().expect("well formed");
    let verdict_of = |model| {
        check_with_versions(&history, model, &[(x, vec![one])], &Budget::default())
            .expect("the history is valid")
            .flaw
    };
    assert_eq!(verdict_of(Serializable), None);
    let flaw = verdict_of(StrictSerializable).expect("stale read");
    assert_eq!((flaw.anomaly.as_str(), flaw.accesses), ("G-single-realtime", vec![]));
    assert!(flaw.reason.starts_with("G-single-realtime, stale read: b reads x = null"), "{}", flaw.reason);
}
