//! One small history for each anomaly, with its verdict, explanation and blamed operations.
use serde_json::json;

use self::Expected::{Invalid, Tolerated, Unknown, Valid};
use super::Test;
use crate::check::check_models;
use crate::{Options, Workload};

/// A verdict, with a part of its explanation and the blamed operations.
enum Expected {
    Valid,
    Unknown(&'static str),
    Invalid(&'static str, &'static [usize]),
    Tolerated(&'static str, &'static [usize]),
}

#[track_caller]
fn assert_verdict(test: &Test, expected: Expected) {
    let results = test.results();
    let (valid, text, blamed) = match expected {
        Valid => {
            assert_eq!(results["warnings"], json!([]));
            (json!(true), "", &[][..])
        }
        Unknown(text) => (json!("unknown"), text, &[][..]),
        Invalid(text, blamed) => (json!(false), text, blamed),
        Tolerated(text, blamed) => {
            let lenient = test.lenient().results();
            assert!(lenient["warnings"].to_string().contains(text), "{lenient}");
            assert!(
                lenient["reason"].as_str().unwrap().starts_with("The history has anomalies"),
                "{lenient}"
            );
            assert_eq!([&lenient["valid"], &lenient["blamed"]], [&json!(true), &json!([])], "{lenient}");
            (json!(false), text, blamed)
        }
    };
    assert_eq!([&results["valid"], &results["blamed"]], [&valid, &json!(blamed)], "{results}");
    assert!(results["reason"].as_str().unwrap().contains(text), "{results}");
}

#[test]
fn echoes_must_match_and_arrive() {
    let case = |script, expected| assert_verdict(&Test::parse(Workload::Echo, script), expected);
    case("echo 1 -> 1", Valid);
    case("echo 1 -> 1; echo 2 -> 1", Invalid("echo echo=2 -> echo_ok echo=1", &[1]));
    case("echo 1 -> timeout; echo 2 -> 2", Invalid("timeout", &[0]));
    case("", Unknown("No request"));
}

#[test]
fn ids_of_any_type_must_differ() {
    let case = |script, expected| assert_verdict(&Test::parse(Workload::UniqueIds, script), expected);
    case(r#"generate -> 1; generate -> "1"; generate -> [1]; generate -> timeout"#, Valid);
    case("generate -> 18446744073709551614; generate -> 18446744073709551615", Valid);
    case("generate -> 28446744073709551614; generate -> 28446744073709551615", Unknown("64 bits"));
    case("generate -> 7; generate -> 8; generate -> 7", Invalid("duplicate is 7", &[0, 2]));
    case(r#"generate -> {"a":1,"b":2}; generate -> {"b":2,"a":1}"#, Invalid("1 id", &[0, 1]));
}

#[test]
fn every_final_read_must_contain_all_known_elements() {
    for (workload, add) in [(Workload::GSet, "add"), (Workload::Broadcast, "broadcast")] {
        let case = |script: &str, expected| {
            assert_verdict(&Test::parse(workload, &script.replace("add", add)), expected)
        };
        case("add 0; add 1 -> timeout; read -> null; final read -> [0]", Valid);
        case("add 0; final read -> []; final read -> [0]", Invalid("lacks 0", &[0, 1]));
        case("add 0; add 1 -> timeout; read -> [1]; final read -> [0]", Invalid("had read", &[1, 2, 3]));
        case("add 0; read -> [0]; final read -> timeout", Unknown("No final read"));
        case("final read -> []", Unknown("nothing to check"));
        case("add 0; final read -> [0,0]", Tolerated("repeated", &[1]));
        case("add 0; final read -> [0,null]", Tolerated("no client", &[1]));
        case("read -> [0]; add 0; final read -> [0]", Tolerated("no client", &[0]));
        case("add 0; add 1 -> error 11; final read -> [0,1]", Tolerated("failed", &[1, 2]));
    }
}

#[test]
fn node_without_a_final_read_leaves_no_verdict_unless_it_may_be_idle() {
    let mut test = Test::parse(Workload::GSet, "add 0; final read -> [0]");
    test.nodes.push("n1".into());
    assert_verdict(&test, Unknown("state of n1 was not checked"));
    test.options.allow_idle_nodes = true;
    assert_verdict(&test, Valid);
}

#[test]
fn counters_count_indeterminate_adds_entirely_or_not_at_all() {
    let case = |script, expected| assert_verdict(&Test::parse(Workload::PnCounter, script), expected);
    case("add 2; add -3 -> timeout; read -> 9; final read -> -1; final read -> 2", Valid);
    case("add 2; add -3 -> timeout; final read -> 0", Invalid("can be -1, 2", &[2]));
    case("add 2; add 3 -> error 11; final read -> 5", Invalid("is 2", &[2]));
    case("add 2; read -> 2", Unknown("No final read"));
    case("add 0; final read -> 0", Unknown("Nothing was added"));
}

#[test]
fn registers_must_be_linearizable() {
    let case = |script, expected| assert_verdict(&Test::parse(Workload::LinKv, script), expected);
    case("read 0 -> error 20; write 0 1; write 1 2; cas 0 2 3 -> error 22; cas 0 1 0; read 0 -> 0", Valid);
    case("write 0 2 -> timeout; write 0 1; read 0 -> 1; read 0 -> 2", Valid);
    case("write 1 1; write 0 1; write 0 2; read 0 -> 1", Invalid("not linearizable", &[1, 2, 3]));
    case("read 0 -> 0", Invalid("not linearizable", &[0]));
    case("write 0 1; cas 0 2 3", Invalid("cas key=0 from=2 to=3", &[0, 1]));
    case("write 0 1; read 0 -> error 20; read 0 -> 1", Tolerated("error 20", &[0, 1]));
    case("write 0 1; read 0 -> null; read 0 -> 1", Tolerated("null", &[0, 1]));
    case("write 0 1; cas 0 1 2 -> error 22; cas 0 1 2", Tolerated("error 22", &[0, 1]));
    case("write 0 1; cas 0 3 2 -> error 20; cas 0 1 2", Tolerated("error 20", &[0, 1]));
    case("write 0 1", Unknown("nothing to check"));
}

/// Parses transactions such as `w 0 1, r 1 null; w 0 2 -> error 30`, whose reads have their results.
fn transactions(workload: Workload, model: &str, script: &str) -> Test {
    let mut test = Test::parse(workload, "");
    test.options.consistency_models = model.split(',').map(String::from).collect();
    for transaction in script.split("; ") {
        let mut parts = transaction.split(" -> ");
        let access = |it: &str| format!("[\"{}]", it.replacen(' ', "\",", 1).replace(' ', ","));
        let txn =
            format!("[{}]", parts.next().unwrap().split(", ").map(access).collect::<Vec<_>>().join(","));
        test.push(&format!("txn {txn} -> {}", parts.next().unwrap_or(&txn)));
    }
    test
}

#[test]
fn list_transactions_must_satisfy_each_model() {
    let case = |model, script, expected| {
        assert_verdict(&transactions(Workload::TxnListAppend, model, script), expected)
    };
    case("serializable", "append 0 1; r 0 null", Valid);
    case("serializable,strict-serializable", "append 0 1; r 0 null", Invalid("stale read", &[0, 1]));
    case("strict-serializable", "r 1 null, append 0 1 -> timeout; r 0 []; r 0 [1]", Valid);
    case("read-committed", "append 0 1 -> error 30; r 0 [1]", Invalid("G1a", &[0, 1]));
    let skew = "r 0 [], append 1 1; r 1 [], append 0 1";
    case("snapshot-isolation", skew, Valid);
    case("serializable", skew, Invalid("write skew", &[0, 1]));
    let cycle = "append 0 1, append 1 1; append 0 2, append 1 2; r 0 [1,2], r 1 [2,1]";
    case("read-uncommitted", cycle, Invalid("G0", &[0, 1, 2]));
    case("read-committed", "append 0 1, r 0 []", Tolerated("missed", &[0]));
    case("read-atomic", "append 0 1, r 0 []", Invalid("internal", &[0]));
    case("serializable", "append 0 1", Unknown("nothing to check"));
}

#[test]
fn register_transactions_must_satisfy_each_model() {
    let case = |model, script, expected| {
        assert_verdict(&transactions(Workload::TxnRwRegister, model, script), expected)
    };
    case("read-uncommitted", "w 0 1, w 0 2; r 0 1, w 0 3", Valid);
    case("read-uncommitted", "w 0 1 -> error 30; r 0 1, w 0 3", Valid);
    case("read-uncommitted", "w 0 1, r 1 1; w 1 1, r 0 1", Valid);
    case("read-uncommitted", "w 0 1, r 1 1, w 1 2; w 1 1, r 0 1, w 0 2", Invalid("G0", &[0, 1]));
    case("read-committed", "w 0 1, r 1 1; w 1 1, r 0 1", Invalid("G1c", &[0, 1]));
    let masked = transactions(Workload::TxnRwRegister, "read-committed", "r 1 0; w 0 1, w 0 2; r 0 1");
    assert_verdict(&masked.lenient(), Invalid("G1b", &[1, 2]));
    case("serializable", "r 0 0; w 0 1; r 0 1", Tolerated("no transaction wrote", &[0]));
    case("read-committed", "w 0 1, r 0 null", Tolerated("missed", &[0]));
    case("read-atomic", "w 0 1, r 0 0", Invalid("own write", &[0]));
    case("serializable", "w 0 1 -> []; r 0 1", Tolerated("does not repeat", &[0]));
    let unanswered = transactions(Workload::TxnRwRegister, "serializable", "r 0 null -> null");
    assert_verdict(&unanswered.lenient(), Unknown("nothing to check"));
}

#[test]
fn long_cycle_is_blamed_entirely_but_listed_in_part() {
    let script: Vec<_> = (0..14).map(|key| format!("w {key} 1, r {} 1", (key + 1) % 14)).collect();
    let test =
        transactions(Workload::TxnRwRegister, "read-committed", &format!("w 20 1; {}", script.join("; ")));
    assert_verdict(&test, Invalid("and 2 more", &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14]));
}

#[test]
fn only_isolation_levels_are_models() {
    let check = |names: &str| {
        let consistency_models = names.split_terminator(',').map(String::from).collect();
        check_models(&Options { consistency_models, ..Options::default() })
    };
    assert!(check("read-uncommitted,strong-session-snapshot-isolation,strong-serializable").is_ok());
    assert!(check("").is_err() && check("pram").is_err());
    let error = check("serializable,read-comitted").unwrap_err().to_string();
    assert!(error.contains("read-comitted") && error.contains("read-committed"), "{error}");
}

#[test]
fn logs_must_be_consistent_complete_and_polled_in_order() {
    let parse = |script: &str| Test::parse(Workload::Kafka, &script.replace('K', "\"k\""));
    let sends = "send K 1 -> 10; send K 2 -> 20; send K 3 -> 30";
    let case = |script, expected| {
        assert_verdict(
            &parse(&format!("{sends}; {script}; final poll {{K:0}} -> {{K:[[10,1],[20,2],[30,3]]}}")),
            expected,
        );
    };
    case("poll {K:0} -> {K:[[10,1]]}; poll {K:11} -> null; poll {K:11} -> {K:[[20,2]]}", Valid);
    case("send K 4 -> timeout; send K 5 -> timeout; poll {K:31} -> {K:[[40,5]]}", Valid);
    case("send K 4 -> 30", Invalid("offset 30 has two messages, 3 and 4", &[2, 3, 4]));
    case("poll {K:31} -> {K:[[40,3]]}", Invalid("two offsets, 30 and 40", &[2, 3]));
    case("send K 4 -> 40", Invalid("(unseen)", &[3, 4]));
    case("send K 4 -> error 11; poll {K:31} -> {K:[[40,4]]}", Invalid("(G1a)", &[3, 4]));
    case("poll {K:31} -> {K:[[40,9]]}", Invalid("(unsent-message)", &[3]));
    case("poll {K:0} -> {K:[[10,1],[30,3]]}", Invalid("(int-poll-skip)", &[1, 3]));
    case("poll {K:0} -> {K:[[10,1],[10,1]]}", Invalid("(int-nonmonotonic-poll)", &[3]));
    case("poll {K:0} -> {K:[[10,1]]}; poll {K:11} -> {K:[[30,3]]}", Invalid("(poll-skip)", &[1, 3, 4]));
    case("poll {K:0} -> {K:[[10,1]]}; poll {K:11} -> {K:[[10,1]]}", Invalid("(nonmonotonic-poll)", &[3, 4]));
    case("poll {K:0} -> {K:[[20,2]]}", Tolerated("(wrong-poll-start)", &[0, 3]));
    let reassigned = "poll {K:0} -> {K:[[10,1]]}; list_committed_offsets [K]; poll {K:11} -> {K:[[10,1]]}";
    case(reassigned, Invalid("(nonmonotonic-poll)", &[3, 5]));
    let returned = "poll {K:0} -> {K:[[10,1]]}; list_committed_offsets []; poll {K:11} -> {K:[[10,1]]}";
    case(returned, Tolerated("(wrong-poll-start)", &[5]));
    let late = parse("send K 1 -> 1; send K 2 -> timeout; final poll {K:0} -> {K:[[0,2],[1,1]]}");
    assert_verdict(&late, Invalid("(nonmonotonic-send)", &[0, 1]));
    let backward = parse("send K 1 -> 1; send K 2 -> 0; final poll {K:0} -> {K:[[0,2],[1,1]]}");
    assert_verdict(&backward.lenient(), Invalid("(nonmonotonic-send)", &[0, 1]));
    let gap = parse("send K 1 -> 1; send K 2 -> 2; poll {K:2} -> {K:[[2,2]]}");
    assert_verdict(&gap, Invalid("(lost-write)", &[0, 2]));
    let scanned = parse("send K 1 -> 1; final poll {K:0} -> {}; final poll {K:2} -> {}");
    assert_verdict(&scanned, Invalid("(unseen)", &[0, 1]));
    assert_verdict(&parse(sends), Unknown("No final poll"));
    assert_verdict(&parse("final poll {} -> {}"), Unknown("No send"));
}

#[test]
fn each_type_of_request_must_succeed_once() {
    let test =
        Test::parse(Workload::LinKv, "write 0 1; read 0 -> 1; cas 0 1 2 -> error 10; cas 0 1 2 -> timeout");
    assert_verdict(&test, Invalid("No cas request succeeded", &[2, 3]));
    let results = test.results();
    let expected = json!({"valid": false, "count": 2, "ok-count": 0, "fail-count": 1, "info-count": 1});
    assert_eq!(results["stats"]["by-f"]["cas"], expected);
    assert_eq!([&results["stats"]["valid"], &results["workload"]["valid"]], [false, true]);
}

#[test]
fn availability_is_an_inclusive_lower_bound() {
    let mut test = Test::parse(Workload::UniqueIds, "generate -> 1; generate -> timeout");
    for (required, expected) in [(0.5, Valid), (0.51, Invalid("1 of 2", &[1])), (1.0, Invalid("total", &[1]))]
    {
        test.options.availability = Some(required);
        assert_verdict(&test, expected);
    }
}
