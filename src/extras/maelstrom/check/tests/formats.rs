//! Tests of the conversion of records to operations and to EDN.
use serde_json::{Value, json};

use super::Test;
use crate::Workload;
use crate::history::{convert, describe, json_to_edn, to_edn};

#[test]
fn history_has_maelstroms_layout() {
    let test = Test::parse(Workload::LinKv, "cas 7 1 2 -> timeout; final read 7 -> 2");
    let expected = r#"{:index 0, :time 1000000, :type :invoke, :process 0, :f :cas, :value [7 [1 2]]}
{:index 1, :time 2000000, :type :info, :process 0, :f :cas, :value [7 [1 2]], :error "timeout"}
{:index 2, :time 3000000, :type :invoke, :process 1, :f :read, :value [7 nil], :final? true}
{:index 3, :time 4000000, :type :ok, :process 1, :f :read, :value [7 2], :final? true}
"#;
    assert_eq!(to_edn(Workload::LinKv, &test.records), expected);
}

#[test]
fn results_have_keywords_and_numeric_quantiles() {
    let results = json!({"a b": [null, "\"\n"], "stable-latencies": {"0.5": 3}, "valid": "unknown"});
    let expected = "{\"a b\" [nil \"\\\"\\n\"],\n :stable-latencies {0.5 3},\n :valid? :unknown}\n";
    assert_eq!(json_to_edn(&results), expected);
}

#[test]
fn operations_have_key_argument_and_result() {
    let case = |workload, script, expected: Value| {
        let record = &Test::parse(workload, script).records[0];
        let it = describe(Some(workload), &record.request, record.response.as_ref());
        assert_eq!(distlab_sim::Value::from_iter([it.key, it.argument, it.result]), convert(&expected));
    };
    case(Workload::LinKv, "cas 7 1 2", json!([7, [1, 2], true]));
    case(Workload::LinKv, "read 7 -> error 20", json!([7, null, null]));
    case(Workload::Broadcast, "read -> null", json!([null, null, []]));
    case(Workload::Kafka, r#"send "k" 5 -> 9"#, json!(["k", 5, 9]));
    let txn = r#"txn [["r",1,null]] -> [["r",1,2]]"#;
    case(Workload::TxnRwRegister, txn, json!([null, [["r", 1, null]], [["r", 1, 2]]]));
    let custom = describe(None, &json!({"type": "move", "msg_id": 1, "x": 1, "y": 2}), None);
    assert_eq!((&*custom.kind, custom.argument), ("move", convert(&json!([["x", 1], ["y", 2]]))));
}
