//! Runs the scripts in `tests/golden/gfs`, which list client operations and all resulting messages.
//!
//! | command | effect |
//! |---|---|
//! | `user0 append /log text` | runs a client operation to completion; also `create`, `read`, `write` and `snapshot` |
//! | `crash c1`, `recover c1` | crashes or restarts a node |
//! | `pass ms=3000` | lets time pass; heartbeats are not shown |
use super::*;
use crate::shared::golden::{self, Words};
use distlab_sim::{RowKind, TraceLevel};

/// The labels of heartbeats and their responses, which are not shown.
const HEARTBEATS: [&str; 2] = ["beat", "orders"];

fn begin() -> Cluster {
    let mut cluster = Cluster::new(calm(0), config(0), 4, 2);
    cluster.run(2 * S).unwrap();
    cluster.world.set_trace(TraceLevel::Full);
    cluster
}

/// Lists the messages delivered since `since`, each with its delay in milliseconds.
fn messages(cluster: &Cluster, since: Time) -> String {
    let trace = cluster.world.trace();
    let name = |id: NodeId| cluster.world.node(id).name().to_owned();
    let delivered = trace.rows().filter(|it| it.time >= since && it.kind == RowKind::Deliver);
    let line = |row: &sim::Row| {
        let label = &trace.labels()[row.label as usize];
        let after = (row.time - since) / MS;
        (!HEARTBEATS.contains(&&**label))
            .then(|| format!("{after:3} {} -> {} {label}\n", name(row.peer), name(row.node)))
    };
    delivered.filter_map(line).collect()
}

fn call(words: &[&str]) -> Call {
    match *words {
        ["create", path] => create(path),
        ["append", path, text] => append(path, text),
        ["write", path, at, text] => write(path, at.parse().unwrap(), text),
        ["read", path] => read(path),
        ["snapshot", path, to] => names(Verb::Snapshot { path: path.into(), to: to.into() }),
        _ => panic!("unknown client command: {words:?}"),
    }
}

fn run(cluster: &mut Cluster, line: &str) -> String {
    let (words, since) = (Words::of(line), cluster.world.now());
    let node = |cluster: &Cluster, name: &str| {
        let all = cluster.world.nodes();
        NodeId(all.iter().position(|it| it.name() == name).unwrap_or_else(|| panic!("no {name}")) as u32)
    };
    let answer = match words.plain[..] {
        ["pass"] => {
            cluster.run(words.number("ms").unwrap() * MS).unwrap();
            String::new()
        }
        ["crash", name] => {
            let fault = Fault::crash(node(cluster, name));
            cluster.apply(&fault).unwrap();
            String::new()
        }
        ["recover", name] => {
            let fault = Fault::Recover { node: node(cluster, name) };
            cluster.apply(&fault).unwrap();
            String::new()
        }
        [client, ref what @ ..] => {
            let client = node(cluster, client);
            let op = cluster.world.call(client, call(what)).unwrap();
            let answer = loop {
                cluster.run(MS).unwrap();
                if let Some((_, reply)) = &cluster.world.op(op).unwrap().answer {
                    break format!("{reply:?}\n");
                }
            };
            cluster.run(4 * MS).unwrap(); // deliver the remaining messages
            answer
        }
        [] => panic!("an empty line"),
    };
    messages(cluster, since) + &answer
}

#[test]
fn golden_scripts_match() {
    golden::check("gfs", begin, run);
}
