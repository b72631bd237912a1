//! Tests of protocol composition: several protocols in one world, and several instances in one node.
use distlab_components::store::Op;
use distlab_protocols::{AnyCall, AnyDisk, AnyMonitor, AnyMsg, AnyNode, AnyReply, echo, raft};
use distlab_sim::{Config, Cx, Fault, Invariants, Monitor, NodeId, Outcome, Protocol, World, label};
use serde::{Deserialize, Serialize};

const SECOND: u64 = 1_000_000_000;

/// Builds a world of three Raft servers, a Raft client and two echo nodes.
fn world() -> World<AnyNode> {
    let mut world = World::new(Config { seed: 1, ..Config::default() });
    let servers: Vec<NodeId> = (0..3).map(NodeId).collect();
    for id in &servers {
        let config = raft::Config::new(servers.clone());
        let node = AnyNode::Raft(raft::Node::Server(raft::Server::new(config)));
        world.spawn(&format!("n{}", id.0), node).unwrap();
    }
    let client = raft::Client::new(raft::ClientConfig::new(servers));
    world.spawn("client", AnyNode::Raft(raft::Node::Client(client))).unwrap();
    world.spawn("ping", AnyNode::Echo(echo::Node::default())).unwrap();
    world.spawn("pong", AnyNode::Echo(echo::Node::default())).unwrap();
    world
}

const CLIENT: NodeId = NodeId(3);
const PING: NodeId = NodeId(4);
const PONG: NodeId = NodeId(5);

fn put() -> AnyCall {
    AnyCall::Raft(raft::Call::Execute { op: Op::Put { key: "x".into(), value: 1.into() } })
}

#[test]
fn protocols_share_a_world_and_its_invariants() {
    let mut world = world();
    world.watch(Invariants::All).unwrap();
    let ping = world.call(PING, AnyCall::Echo(echo::Call::Ping { to: PONG, count: 10 })).unwrap();
    let write = world.call(CLIENT, put()).unwrap();
    world.run_until(2 * SECOND).unwrap();
    assert_eq!(world.op(ping).unwrap().reply(), Some(&AnyReply::Echo(echo::Reply::Done)));
    assert_eq!(world.op(write).unwrap().outcome(), Outcome::Ok);
    let described = world.op(write).unwrap().describe();
    assert_eq!((&*described.kind, described.argument), ("write", 1.into()));
    let Some(AnyNode::Echo(pong)) = world.node(PONG).state() else { panic!() };
    assert_eq!(pong.heard, 10);
}

#[test]
fn an_invariant_of_one_protocol_is_watched_in_the_union() {
    assert!(AnyMonitor::INVARIANTS.contains(&"ElectionSafety"));
    let mut world = world();
    world.watch(Invariants::All).unwrap();
    world.run_until(SECOND).unwrap();
    let broken = world.edit(NodeId(0), |node, _| {
        let AnyNode::Raft(raft::Node::Server(server)) = node else { panic!() };
        server.applied = 99;
    });
    assert!(broken.unwrap_err().to_string().contains("StateOrdering"));
}

#[test]
fn disks_are_formatted_for_their_protocol() {
    let mut world = world();
    world.run_until(SECOND).unwrap();
    assert!(matches!(world.node(NodeId(0)).disk(), AnyDisk::Raft(_)));
    assert_eq!(*world.node(PING).disk(), AnyDisk::Echo(()));
    world.apply(&Fault::Wipe { node: NodeId(0) }).unwrap();
    assert_eq!(*world.node(NodeId(0)).disk(), AnyDisk::Raft(raft::Disk::default()));
}

#[test]
fn inputs_of_another_protocol_are_noted_or_rejected() {
    let mut world = world();
    world
        .inject(CLIENT, PING, AnyMsg::Raft(raft::Msg::RequestVoteReply { term: 1, vote_granted: true }))
        .unwrap();
    world.inject(PING, NodeId(0), AnyMsg::Echo(echo::Msg::Ping(3))).unwrap();
    let op = world.call(PING, put()).unwrap();
    world.run_until(SECOND).unwrap();
    assert_eq!(world.metrics().notes["foreign message"], 2);
    assert_eq!(world.op(op).unwrap().reply(), Some(&AnyReply::Foreign));
    assert_eq!(world.op(op).unwrap().outcome(), Outcome::Fail);
}

/// Wrapping nodes in `AnyNode`, the enum of all protocols, does not change the run.
#[test]
fn the_union_does_not_change_a_run() {
    let run = |any: bool| {
        let servers: Vec<NodeId> = (0..3).map(NodeId).collect();
        let server = || raft::Node::Server(raft::Server::new(raft::Config::new(servers.clone())));
        let config = Config { seed: 5, ..Config::default() };
        let (events, notes) = if any {
            let mut world = World::new(config);
            for id in &servers {
                world.spawn(&id.0.to_string(), AnyNode::Raft(server())).unwrap();
            }
            world.run_until(5 * SECOND).unwrap();
            (
                world.metrics().clone(),
                world.node(NodeId(0)).state().unwrap().status(world.node(NodeId(0)).disk()),
            )
        } else {
            let mut world = World::new(config);
            for id in &servers {
                world.spawn(&id.0.to_string(), server()).unwrap();
            }
            world.run_until(5 * SECOND).unwrap();
            (
                world.metrics().clone(),
                world.node(NodeId(0)).state().unwrap().status(world.node(NodeId(0)).disk()),
            )
        };
        (events, notes)
    };
    assert_eq!(run(true), run(false));
}

#[test]
fn messages_are_labeled_by_their_innermost_variant() {
    let msg = AnyMsg::Raft(raft::Msg::RequestVote { term: 1, last_log_index: 0, last_log_term: 0 });
    assert_eq!(label(&msg), "request_vote");
    assert_eq!(label(&AnyMsg::Echo(echo::Msg::Ping(1))), "ping");
    let json = serde_json::to_string(&msg).unwrap();
    assert_eq!(json, r#"{"raft":{"request_vote":{"term":1,"last_log_index":0,"last_log_term":0}}}"#);
    assert_eq!(serde_json::from_str::<AnyMsg>(&json).unwrap(), msg);
}

/// A server that hosts several Raft groups, each as a separate sub-protocol.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Groups(Vec<raft::Node>);

impl Groups {
    fn lift(
        &mut self,
        cx: &mut Cx<'_, Self>,
        group: u32,
        body: impl FnOnce(&mut raft::Node, &mut Cx<'_, raft::Node>),
    ) {
        let node = &mut self.0[group as usize];
        cx.lift_through(
            |disks: &mut Vec<raft::Disk>| &mut disks[group as usize],
            |effect| Some(effect.map(|it| (group, it), |it| (group, it), |it| it, |it| (group, it))),
            |cx| body(node, cx),
        );
    }
}

impl Protocol for Groups {
    type Msg = (u32, raft::Msg);
    type Timer = (u32, raft::Timer);
    type Call = (u32, raft::Call);
    type Reply = raft::Reply;
    type Disk = Vec<raft::Disk>;
    type Monitor = ();

    fn format(&self) -> Vec<raft::Disk> {
        self.0.iter().map(Protocol::format).collect()
    }
    fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
        (0..self.0.len() as u32).for_each(|group| self.lift(cx, group, |node, cx| node.on_start(cx)));
    }
    fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, (group, msg): Self::Msg) {
        self.lift(cx, group, |node, cx| node.on_message(cx, from, msg));
    }
    fn on_timer(&mut self, cx: &mut Cx<'_, Self>, (group, timer): Self::Timer) {
        self.lift(cx, group, |node, cx| node.on_timer(cx, timer));
    }
    fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: distlab_sim::OpId, (group, call): Self::Call) {
        self.lift(cx, group, |node, cx| node.on_call(cx, op, call));
    }
}

#[test]
fn one_node_holds_many_groups() {
    let mut world = World::new(Config { seed: 3, ..Config::default() });
    let servers: Vec<NodeId> = (0..3).map(NodeId).collect();
    let server = || raft::Node::Server(raft::Server::new(raft::Config::new(servers.clone())));
    for id in &servers {
        world.spawn(&id.0.to_string(), Groups((0..4).map(|_| server()).collect())).unwrap();
    }
    world.run_until(2 * SECOND).unwrap();
    world.apply(&Fault::crash(NodeId(0))).unwrap();
    world.apply(&Fault::Recover { node: NodeId(0) }).unwrap();
    world.run_until(4 * SECOND).unwrap();
    for group in 0..4 {
        let leads = |id: &&NodeId| {
            let raft::Node::Server(it) = &world.node(**id).state().unwrap().0[group] else { panic!() };
            matches!(it.role, raft::Role::Leader(_))
        };
        let leader = *servers.iter().find(leads).expect("each group has a leader");
        let put = Op::Put { key: "x".into(), value: (group as i64).into() };
        let op = world.call(leader, (group as u32, raft::Call::Propose { op: put })).unwrap();
        world.run_until(world.now() + SECOND).unwrap();
        assert_eq!(world.op(op).unwrap().outcome(), Outcome::Ok);
    }
    let logs = world.node(NodeId(1)).disk().iter().map(|disk| disk.log.last_index());
    assert!(logs.eq(world.node(NodeId(2)).disk().iter().map(|disk| disk.log.last_index())));
}
