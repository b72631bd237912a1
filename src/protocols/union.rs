//! Macros that build the union of all protocols from the registry in `lib.rs`.

/// Calls the generic hash function `$hash`, with the caller's hasher (`any_hasher`) or through `dyn Hasher`
/// (`dyn_hasher`). The first is faster and is used for inputs, which every event hashes. The second is compiled once,
/// in this crate, and is used for node state, which has far more code.
macro_rules! hash_with {
    (any_hasher, $Name:ident, $hash:ident, $value:expr, $state:expr) => {
        $hash($value, $state)
    };
    (dyn_hasher, $Name:ident, $hash:ident, $value:expr, $state:expr) => {{
        #[inline(never)]
        fn once(value: &$Name, mut state: &mut dyn Hasher) {
            $hash(value, &mut state);
        }
        once($value, $state)
    }};
}

/// Declares one of the union's enums: its own unit variants first, then a variant for each protocol.
///
/// `Clone`, `PartialEq` and `Hash` do what the derived versions do, but are never inlined. Each contains the
/// code of all protocols, and a derived version would be compiled again in every codegen unit that uses it.
macro_rules! union {
    (
        $(#[$meta:meta])* $Name:ident, $hasher:ident, { $($(#[$own:meta])* $Own:ident,)* }
        $($Variant:ident($inner:ty)),*
    ) => {
        $(#[$meta])*
        #[derive(Debug, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(rename_all = "snake_case")]
        #[allow(missing_docs, clippy::large_enum_variant)] // each variant is documented and sized by its protocol
        pub enum $Name { $($(#[$own])* $Own,)* $($Variant($inner)),* }

        impl Clone for $Name {
            #[inline(never)]
            fn clone(&self) -> Self {
                match self { $(Self::$Own => Self::$Own,)* $(Self::$Variant(it) => Self::$Variant(it.clone()),)* }
            }
        }

        impl PartialEq for $Name {
            #[inline(never)]
            fn eq(&self, other: &Self) -> bool {
                match (self, other) {
                    $((Self::$Own, Self::$Own) => true,)*
                    $((Self::$Variant(it), Self::$Variant(other)) => it == other,)*
                    _ => false,
                }
            }
        }

        impl Hash for $Name {
            fn hash<H: Hasher>(&self, state: &mut H) {
                #[inline(never)]
                fn variant<H: Hasher>(value: &$Name, state: &mut H) {
                    match value { $($Name::$Own => {})* $($Name::$Variant(it) => it.hash(state),)* }
                }
                std::mem::discriminant(self).hash(state);
                hash_with!($hasher, $Name, variant, self, state);
            }
        }
    };
}

/// The name of a protocol's module in serialized data, which is that of its variant in snake case. Saved files have
/// it, so it stays when a module is renamed.
macro_rules! stored_name {
    (dsm) => {
        "shared_memory"
    };
    (mapreduce) => {
        "map_reduce"
    };
    (transactions) => {
        "concurrency_control"
    };
    ($module:ident) => {
        stringify!($module)
    };
}

/// Declares the protocol modules and their union. The union is itself a protocol whose handlers dispatch on the
/// variant, so a mixed world runs on the same engine with one more `match`.
macro_rules! protocols {
    ($($(#[doc = $doc:literal])* $module:ident => $Variant:ident),* $(,)?) => {
        $($(#[doc = $doc])* pub mod $module;)*

        union! { /** A node of any protocol. */ AnyNode, dyn_hasher, {} $($Variant($module::Node)),* }
        union! { /** A message of any protocol. */ AnyMsg, any_hasher, {} $($Variant(<$module::Node as Protocol>::Msg)),* }
        union! { /** A timer of any protocol. */ AnyTimer, any_hasher, {} $($Variant(<$module::Node as Protocol>::Timer)),* }
        union! { /** A request to a node of any protocol. */ AnyCall, any_hasher, {}
            $($Variant(<$module::Node as Protocol>::Call)),* }
        union! { /** A response from a node of any protocol. */ AnyReply, dyn_hasher, {
            /** The request belongs to another protocol than the node. */ Foreign,
        } $($Variant(<$module::Node as Protocol>::Reply)),* }
        union! { /** A disk of any protocol. */ #[derive(Default)] AnyDisk, dyn_hasher, {
            /** Not formatted. */ #[default] Blank,
        } $($Variant(<$module::Node as Protocol>::Disk)),* }
        union! { /** A write to a disk of any protocol. */ AnyWrite, dyn_hasher, {}
            $($Variant(<<$module::Node as Protocol>::Disk as Storage>::Write)),* }

        embedded! { $($module => $Variant),* }

        impl Storage for AnyDisk {
            type Write = AnyWrite;
            fn apply(&mut self, write: AnyWrite) -> AnyWrite {
                match write { $(AnyWrite::$Variant(write) => AnyWrite::$Variant(disk::$module(self).apply(write)),)* }
            }
            fn corrupt(&mut self) -> Vec<AnyWrite> {
                match self {
                    Self::Blank => Vec::new(),
                    $(Self::$Variant(disk) => disk.corrupt().into_iter().map(AnyWrite::$Variant).collect(),)*
                }
            }
            fn torn(write: &AnyWrite, below: &mut dyn FnMut(u32) -> u32) -> Option<AnyWrite> {
                match write { $(AnyWrite::$Variant(write) =>
                    <$module::Node as Protocol>::Disk::torn(write, below).map(AnyWrite::$Variant),)* }
            }
        }

        mod disk {
            use super::*;
            #[cold]
            fn format(disk: &mut AnyDisk, empty: fn() -> AnyDisk) {
                *disk = empty();
            }
            $(#[inline] pub(super) fn $module(disk: &mut AnyDisk) -> &mut <$module::Node as Protocol>::Disk {
                if matches!(disk, AnyDisk::Blank) {
                    format(disk, || AnyDisk::$Variant(Default::default()));
                }
                match disk {
                    AnyDisk::$Variant(disk) => disk,
                    _ => unreachable!("a node's disk belongs to the node's protocol"),
                }
            })*
        }

        /// Converts a protocol's effects into those of `AnyNode`. Unlike the function pointers of a `Part`,
        /// these functions can be inlined.
        mod wrap {
            use super::*;
            $(#[inline] pub(super) fn $module(effect: Effect<$module::Node>) -> Option<Effect<AnyNode>> {
                let write = AnyWrite::$Variant;
                Some(effect.map(AnyMsg::$Variant, AnyTimer::$Variant, AnyReply::$Variant, write))
            })*
        }

        impl Protocol for AnyNode {
            type Msg = AnyMsg;
            type Timer = AnyTimer;
            type Call = AnyCall;
            type Reply = AnyReply;
            type Disk = AnyDisk;
            type Monitor = AnyMonitor;

            fn format(&self) -> AnyDisk {
                match self { $(Self::$Variant(node) => AnyDisk::$Variant(node.format()),)* }
            }
            fn on_start(&mut self, cx: &mut Cx<'_, Self>) {
                match self { $(Self::$Variant(node) => cx.lift_through(disk::$module, wrap::$module, |cx| node.on_start(cx)),)* }
            }
            fn on_message(&mut self, cx: &mut Cx<'_, Self>, from: NodeId, msg: AnyMsg) {
                match (self, msg) {
                    $((Self::$Variant(node), AnyMsg::$Variant(msg)) =>
                        cx.lift_through(disk::$module, wrap::$module, |cx| node.on_message(cx, from, msg)),)*
                    _ => cx.note("foreign message", 0),
                }
            }
            fn on_timer(&mut self, cx: &mut Cx<'_, Self>, timer: AnyTimer) {
                match (self, timer) {
                    $((Self::$Variant(node), AnyTimer::$Variant(timer)) =>
                        cx.lift_through(disk::$module, wrap::$module, |cx| node.on_timer(cx, timer)),)*
                    _ => cx.note("foreign timer", 0),
                }
            }
            fn on_call(&mut self, cx: &mut Cx<'_, Self>, op: OpId, call: AnyCall) {
                match (self, call) {
                    $((Self::$Variant(node), AnyCall::$Variant(call)) =>
                        cx.lift_through(disk::$module, wrap::$module, |cx| node.on_call(cx, op, call)),)*
                    _ => cx.reply(op, AnyReply::Foreign),
                }
            }
            fn on_down(&mut self, cx: &mut Cx<'_, Self>, node: NodeId, incarnation: u32) {
                match self { $(Self::$Variant(it) =>
                    cx.lift_through(disk::$module, wrap::$module, |cx| it.on_down(cx, node, incarnation)),)* }
            }
            fn on_kill(&self, cx: &mut Cx<'_, Self>) {
                match self { $(Self::$Variant(node) => cx.lift_through(disk::$module, wrap::$module, |cx| node.on_kill(cx)),)* }
            }
            fn on_message_after_kill(&self, cx: &mut Cx<'_, Self>, from: NodeId, msg: &AnyMsg) {
                match (self, msg) {
                    $((Self::$Variant(node), AnyMsg::$Variant(msg)) =>
                        cx.lift_through(disk::$module, wrap::$module, |cx| node.on_message_after_kill(cx, from, msg)),)*
                    _ => {}
                }
            }
            fn on_crash(&self, cx: &mut Cx<'_, Self>, crash: distlab_sim::Crash) {
                match self { $(Self::$Variant(node) =>
                    cx.lift_through(disk::$module, wrap::$module, |cx| node.on_crash(cx, crash)),)* }
            }
            fn is_background_timer(&self, timer: &AnyTimer) -> bool {
                match (self, timer) {
                    $((Self::$Variant(node), AnyTimer::$Variant(timer)) => node.is_background_timer(timer),)*
                    _ => false,
                }
            }
            fn message_milestone(&self, from: NodeId, to: NodeId, msg: &AnyMsg) -> Option<distlab_sim::joining::Milestone> {
                match (self, msg) {
                    $((Self::$Variant(node), AnyMsg::$Variant(msg)) => node.message_milestone(from, to, msg),)*
                    _ => None,
                }
            }
            fn timer_milestones(&self, timer: &AnyTimer) -> Vec<distlab_sim::joining::Milestone> {
                match (self, timer) {
                    $((Self::$Variant(node), AnyTimer::$Variant(timer)) => node.timer_milestones(timer),)*
                    _ => Vec::new(),
                }
            }
            fn is_background_message(msg: &AnyMsg) -> bool {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::is_background_message(msg),)* }
            }
            fn response_while_paused(msg: &AnyMsg) -> Option<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::response_while_paused(msg).map(AnyMsg::$Variant),)* }
            }
            fn segment(msg: &AnyMsg) -> Option<distlab_sim::Segment> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::segment(msg),)* }
            }
            fn reset_of(msg: &AnyMsg) -> Option<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::reset_of(msg).map(AnyMsg::$Variant),)* }
            }
            fn has_aborted(&self, msg: &AnyMsg) -> bool {
                match (self, msg) {
                    $((Self::$Variant(node), AnyMsg::$Variant(msg)) => node.has_aborted(msg),)*
                    _ => false,
                }
            }
            fn has_workers(&self) -> bool {
                match self { $(Self::$Variant(node) => node.has_workers(),)* }
            }
            fn is_computation(timer: &AnyTimer) -> bool {
                match timer { $(AnyTimer::$Variant(timer) => $module::Node::is_computation(timer),)* }
            }
            fn entries(msg: &AnyMsg) -> usize {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::entries(msg),)* }
            }
            fn parent_kind(msg: &AnyMsg) -> Option<&'static str> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::parent_kind(msg),)* }
            }
            fn edited(&mut self, disk: &AnyDisk) {
                match (self, disk) {
                    $((Self::$Variant(node), AnyDisk::$Variant(disk)) => node.edited(disk),)*
                    _ => {}
                }
            }
            fn status(&self, disk: &AnyDisk) -> Status {
                match (self, disk) {
                    $((Self::$Variant(node), AnyDisk::$Variant(disk)) => node.status(disk),)*
                    _ => Status::new(),
                }
            }
            fn status_fields(&self, disk: &AnyDisk, wanted: &[&str]) -> Status {
                match (self, disk) {
                    $((Self::$Variant(node), AnyDisk::$Variant(disk)) => node.status_fields(disk, wanted),)*
                    _ => Status::new(),
                }
            }
            fn traced_role(&self, disk: &AnyDisk) -> Option<(std::sync::Arc<str>, i64)> {
                match (self, disk) {
                    $((Self::$Variant(node), AnyDisk::$Variant(disk)) => node.traced_role(disk),)*
                    _ => None,
                }
            }
            #[inline(always)] // it has one caller, which runs after each event
            fn trace_state(&self, disk: &AnyDisk, recorder: &mut distlab_sim::StateRecorder<'_>) {
                match (self, disk) {
                    $((Self::$Variant(node), AnyDisk::$Variant(disk)) => node.trace_state(disk, recorder),)*
                    _ => {}
                }
            }
            #[inline]
            fn traced_message(msg: &AnyMsg) -> Option<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::traced_message(msg).map(AnyMsg::$Variant),)* }
            }
            fn calls_out(&self) -> bool {
                match self { $(Self::$Variant(node) => node.calls_out(),)* }
            }
            fn accepts_message(&self, msg: &AnyMsg) -> bool {
                match (self, msg) {
                    $((Self::$Variant(node), AnyMsg::$Variant(msg)) => node.accepts_message(msg),)*
                    _ => false,
                }
            }
            fn accepts_call(&self, call: &AnyCall) -> bool {
                match (self, call) {
                    $((Self::$Variant(node), AnyCall::$Variant(call)) => node.accepts_call(call),)*
                    _ => false,
                }
            }
            #[inline]
            fn led_members(&self) -> Option<Vec<NodeId>> {
                match self { $(Self::$Variant(node) => node.led_members(),)* }
            }
            fn role_changes(&self) -> distlab_sim::RoleChanges {
                match self { $(Self::$Variant(node) => node.role_changes(),)* }
            }
            fn watches(&self) -> bool {
                match self { $(Self::$Variant(node) => node.watches(),)* }
            }
            fn time(&self, reading: Reading) -> TimeEstimate {
                match self { $(Self::$Variant(node) => node.time(reading),)* }
            }
            fn compose(&self, request: &Request) -> Option<AnyCall> {
                match self { $(Self::$Variant(node) => node.compose(request).map(AnyCall::$Variant),)* }
            }
            fn compose_list(&self, request: &distlab_sim::Value) -> Option<AnyCall> {
                match self { $(Self::$Variant(node) => node.compose_list(request).map(AnyCall::$Variant),)* }
            }
            fn result(call: &AnyCall, reply: &AnyReply) -> distlab_sim::Value {
                CompactCall::from(call.clone()).result(&reply.clone().into())
            }
            fn on_result(&mut self, cx: &mut Cx<'_, Self>, result: distlab_sim::joining::CallResult) {
                match self { $(Self::$Variant(node) =>
                    cx.lift_through(disk::$module, wrap::$module, |cx| node.on_result(cx, result)),)* }
            }
            fn describe(call: &AnyCall, reply: Option<&AnyReply>) -> Operation {
                match call { $(AnyCall::$Variant(call) => {
                    let reply = reply.and_then(|reply| match reply {
                        AnyReply::$Variant(reply) => Some(reply),
                        _ => None,
                    });
                    $module::Node::describe(call, reply)
                })* }
            }
            // These three serialize messages. `inline` defers their compilation to the crate that calls them.
            #[inline]
            fn changed(msg: &AnyMsg, path: &str, value: &distlab_sim::Json) -> Result<AnyMsg, String> {
                match msg { $(AnyMsg::$Variant(inner) => {
                    // A path may name the protocol, as it may name any other variant.
                    let path = if path == stored_name!($module) { "" } else { path };
                    let path = path.strip_prefix(concat!(stored_name!($module), ".")).unwrap_or(path);
                    $module::Node::changed(inner, path, value).map(AnyMsg::$Variant)
                })* }
            }
            #[inline]
            fn slight_lies(msg: &AnyMsg) -> Vec<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) =>
                    $module::Node::slight_lies(msg).into_iter().map(AnyMsg::$Variant).collect(),)* }
            }
            #[inline]
            fn slight_lie(msg: &AnyMsg, below: &mut dyn FnMut(u64) -> u64) -> Option<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::slight_lie(msg, below).map(AnyMsg::$Variant),)* }
            }
            fn own_lie(number: u64, to: NodeId, msg: &AnyMsg) -> Option<AnyMsg> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::own_lie(number, to, msg).map(AnyMsg::$Variant),)* }
            }
            fn weight(msg: &AnyMsg) -> Option<u64> {
                match msg { $(AnyMsg::$Variant(msg) => $module::Node::weight(msg),)* }
            }
            fn outcome(reply: &AnyReply) -> Outcome {
                match reply {
                    AnyReply::Foreign => Outcome::Fail,
                    $(AnyReply::$Variant(reply) => $module::Node::outcome(reply),)*
                }
            }
        }

        /// The invariant monitors of all protocols. Each checks the nodes of its own protocol.
        #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(default)]
        #[allow(missing_docs)] // each field is documented by its protocol
        pub struct AnyMonitor { $(pub $module: <$module::Node as Protocol>::Monitor),* }

        const INVARIANTS: &[&[&str]] =
            &[$(<<$module::Node as Protocol>::Monitor as Monitor<$module::Node>>::INVARIANTS),*];

        const DISTINCT: ([&str; union::total(INVARIANTS)], usize) = union::distinct(INVARIANTS);

        /// Returns the invariant names of the protocol with this module name, or those of all protocols if
        /// the name is unknown.
        pub fn invariants_of(protocol: &str) -> &'static [&'static str] {
            match protocol {
                $(stored_name!($module) => <<$module::Node as Protocol>::Monitor as Monitor<$module::Node>>::INVARIANTS,)*
                _ => AnyMonitor::INVARIANTS,
            }
        }

        impl Monitor<AnyNode> for AnyMonitor {
            const INVARIANTS: &'static [&'static str] = DISTINCT.0.split_at(DISTINCT.1).0;

            fn check(&mut self, view: &View<'_, AnyNode>, step: &Step<'_, AnyNode>, report: &mut Vec<Broken>) {
                // A step changes only one node, so only the monitor of that node's protocol needs to run.
                match (view.get)(step.node).map(|node| node.disk) {
                    None | Some(AnyDisk::Blank) => {}
                    $(Some(AnyDisk::$Variant(_)) => {
                        let get = |id| {
                            let NodeView { state, disk, incarnation, reading } = (view.get)(id)?;
                            let AnyDisk::$Variant(disk) = disk else { return None };
                            let state = state.and_then(|node| match node {
                                AnyNode::$Variant(node) => Some(node),
                                _ => None,
                            });
                            Some(NodeView { state, disk, incarnation, reading })
                        };
                        let writes = |visit: &mut dyn FnMut(&_)| {
                            (step.writes)(&mut |write| {
                                if let AnyWrite::$Variant(write) = write { visit(write) }
                            });
                        };
                        let step = Step { node: step.node, kind: step.kind, writes: &writes };
                        let view = View { len: view.len, now: view.now, get: &get };
                        self.$module.check(&view, &step, report);
                    })*
                }
            }
        }
    };
}

/// Returns the number of names in all lists.
pub(crate) const fn total(lists: &[&[&str]]) -> usize {
    let (mut sum, mut i) = (0, 0);
    while i < lists.len() {
        sum += lists[i].len();
        i += 1;
    }
    sum
}

/// Returns an array that starts with the distinct names of all lists, and the number of those names.
/// Protocols with the same invariant share its name.
pub(crate) const fn distinct<const N: usize>(lists: &[&[&'static str]]) -> ([&'static str; N], usize) {
    let mut all = [""; N];
    let (mut filled, mut list) = (0, 0);
    while list < lists.len() {
        let mut i = 0;
        while i < lists[list].len() {
            let mut at = 0;
            while at < filled && !same(all[at], lists[list][i]) {
                at += 1;
            }
            all[at] = lists[list][i];
            if at == filled {
                filled += 1;
            }
            i += 1;
        }
        list += 1;
    }
    (all, filled)
}

/// Compares two strings; `==` is not available in constant functions.
const fn same(one: &str, other: &str) -> bool {
    let (one, other) = (one.as_bytes(), other.as_bytes());
    let mut at = 0;
    while at < one.len() && at < other.len() && one[at] == other[at] {
        at += 1;
    }
    at == one.len() && at == other.len()
}
