//! The topologies of the broadcast workload.
use serde_json::{Map, Value, json};

use crate::{Options, Topology, Workload};

/// Returns the request, without `msg_id`, that a node gets after each `init`. Only broadcast has one.
pub fn setup_request(options: &Options, nodes: &[String]) -> Option<Value> {
    if options.workload != Workload::Broadcast {
        return None;
    }
    let mut topology = Map::new();
    for (index, name) in nodes.iter().enumerate() {
        let neighbors = neighbors(options.topology, index, nodes.len());
        topology.insert(name.clone(), neighbors.into_iter().map(|it| nodes[it].as_str()).collect());
    }
    Some(json!({"type": "topology", "topology": topology}))
}

/// Returns the neighbors of `node` among `count` nodes, in Maelstrom's order.
fn neighbors(topology: Topology, node: usize, count: usize) -> Vec<usize> {
    let tree = |fanout: usize| {
        let parent = node.checked_sub(1).map(|it| it / fanout);
        parent.into_iter().chain(node * fanout + 1..=node * fanout + fanout).collect()
    };
    let mut neighbors: Vec<usize> = match topology {
        Topology::Grid => {
            let width = (count - 1).isqrt() + 1;
            let column = node % width;
            let right = (column + 1 < width).then_some(node + 1);
            let left = node.checked_sub(1).filter(|_| column > 0);
            [Some(node + width), node.checked_sub(width), right, left].into_iter().flatten().collect()
        }
        Topology::Total => (0..count).collect(),
        Topology::Line => tree(1),
        Topology::Tree2 => tree(2),
        Topology::Tree3 => tree(3),
        Topology::Tree4 => tree(4),
    };
    neighbors.retain(|&it| it < count && it != node);
    neighbors
}
