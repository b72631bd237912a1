//! Lets another protocol, such as the node type of the Python bindings, contain [`AnyNode`](crate::AnyNode) cheaply.
//!
//! A history keeps every call and reply, and `AnyCall` and `AnyReply` are as large as their largest variant. The
//! compact unions box the large variants, and are hashed and serialized like the others. The frequent handlers wrap
//! their effects once, and not once for each union.
use distlab_sim::Fingerprint;

use super::{CompactCall, CompactReply};

impl CompactCall {
    /// See [`distlab_sim::Protocol::sharing_hash_of_call`]. The requests of stores seldom repeat.
    #[inline]
    pub fn sharing_hash(&self) -> Option<u64> {
        if let Self::LoadBalancer(call) = self { Some(Fingerprint::of(call)) } else { None }
    }
}

impl CompactReply {
    /// See [`distlab_sim::Protocol::sharing_hash_of_reply`].
    #[inline]
    pub fn sharing_hash(&self) -> Option<u64> {
        if let Self::LoadBalancer(reply) = self { Some(Fingerprint::of(reply)) } else { None }
    }
}

/// The size of the largest call that is not boxed, in bytes.
pub const INLINE_CALL: usize = 48;
/// The size of the largest reply that is not boxed, in bytes.
pub const INLINE_REPLY: usize = 32;

/// Selects `T` if `IS_SMALL`, and otherwise `Box<T>`.
pub struct Inline<const IS_SMALL: bool>;

/// The type-level function behind [`Inline`].
pub trait Holder<T> {
    /// `T` or `Box<T>`.
    type Held;
    /// Returns the value itself.
    fn unpack(held: Self::Held) -> T;
}

impl<T> Holder<T> for Inline<true> {
    type Held = T;
    fn unpack(held: T) -> T {
        held
    }
}

impl<T> Holder<T> for Inline<false> {
    type Held = Box<T>;
    fn unpack(held: Box<T>) -> T {
        *held
    }
}

/// Builds a variant directly in the enum that wraps it. Inlined, it would be built apart and then copied from an odd
/// offset, which stalls the CPU's store forwarding.
#[inline(never)]
pub(crate) fn in_place<T, Union>(variant: impl FnOnce(T) -> Union, content: T) -> Union {
    variant(content)
}

/// Names an item of the [`Holder`] of a protocol's call or reply.
#[rustfmt::skip] // each run would indent it further
macro_rules! holder {
    ($module:ident, $Type:ident, $limit:ident, $item:ident) => {
        <embedded::Inline<{ size_of::<<$module::Node as Protocol>::$Type>() <= embedded::$limit }>
            as embedded::Holder<<$module::Node as Protocol>::$Type>>::$item
    };
}

/// Declares the compact unions and the embedded handlers of the registry's protocols.
macro_rules! embedded {
    ($($module:ident => $Variant:ident),*) => {
        /// The types in the variants of [`CompactCall`].
        mod held_call {
            use super::{Protocol, embedded, $($module),*};
            $(pub type $Variant = holder!($module, Call, INLINE_CALL, Held);)*
        }

        /// The types in the variants of [`CompactReply`].
        mod held_reply {
            use super::{Protocol, embedded, $($module),*};
            $(pub type $Variant = holder!($module, Reply, INLINE_REPLY, Held);)*
        }

        union! { #[doc(hidden)] #[non_exhaustive] CompactCall, any_hasher, {} $($Variant(held_call::$Variant)),* }
        union! { #[doc(hidden)] #[non_exhaustive] CompactReply, dyn_hasher, { Foreign, }
            $($Variant(held_reply::$Variant)),* }

        /// A protocol whose nodes may be an [`AnyNode`].
        pub trait Embedder: Protocol {
            /// Selects the disk of the embedded node.
            fn disk(disk: &mut Self::Disk) -> &mut AnyDisk;
            /// Wraps a message.
            fn msg(msg: AnyMsg) -> Self::Msg;
            /// Wraps a timer.
            fn timer(timer: AnyTimer) -> Self::Timer;
            /// Wraps a reply.
            fn reply(reply: CompactReply) -> Self::Reply;
            /// Wraps a write.
            fn write(write: AnyWrite) -> <Self::Disk as Storage>::Write;
        }

        /// Converts a protocol's effects into those of an embedder.
        mod embed {
            use super::*;
            $(#[inline(always)] pub(super) fn $module<P: Embedder>() -> impl distlab_sim::Wrap<P, $module::Node> {
                distlab_sim::converting::<P, $module::Node>(
                    |msg| P::msg(embedded::in_place(AnyMsg::$Variant, msg)),
                    |timer| P::timer(embedded::in_place(AnyTimer::$Variant, timer)),
                    |reply| P::reply(embedded::in_place(CompactReply::$Variant, reply.into())),
                    |write| P::write(AnyWrite::$Variant(write)),
                )
            })*
        }

        impl AnyNode {
            /// Handles a message in the context of an embedder.
            pub fn on_message_in<P: Embedder>(&mut self, cx: &mut Cx<'_, P>, from: NodeId, msg: AnyMsg) {
                // A match of a pair would copy the input.
                match self { $(Self::$Variant(node) => if let AnyMsg::$Variant(msg) = msg {
                    return cx.lift_with(
                        |disk| disk::$module(P::disk(disk)), embed::$module(), |cx| node.on_message(cx, from, msg));
                })* }
                cx.note("foreign message", 0);
            }
            /// Handles a timer in the context of an embedder.
            pub fn on_timer_in<P: Embedder>(&mut self, cx: &mut Cx<'_, P>, timer: AnyTimer) {
                match self { $(Self::$Variant(node) => if let AnyTimer::$Variant(timer) = timer {
                    return cx.lift_with(
                        |disk| disk::$module(P::disk(disk)), embed::$module(), |cx| node.on_timer(cx, timer));
                })* }
                cx.note("foreign timer", 0);
            }
            /// Handles a request in the context of an embedder.
            pub fn on_call_in<P: Embedder>(&mut self, cx: &mut Cx<'_, P>, op: OpId, call: CompactCall) {
                match self { $(Self::$Variant(node) => if let CompactCall::$Variant(call) = call {
                    return cx.lift_with(
                        |disk| disk::$module(P::disk(disk)),
                        embed::$module(),
                        |cx| node.on_call(cx, op, holder!($module, Call, INLINE_CALL, unpack)(call)),
                    );
                })* }
                cx.reply(op, P::reply(CompactReply::Foreign));
            }
            /// Handles the result of a call to another part in the context of an embedder.
            pub fn on_result_in<P: Embedder>(&mut self, cx: &mut Cx<'_, P>, result: distlab_sim::joining::CallResult) {
                match self {
                    $(Self::$Variant(node) => cx.lift_with(
                        |disk| disk::$module(P::disk(disk)), embed::$module(), |cx| node.on_result(cx, result)),)*
                }
            }
            /// Returns `true` if `call` is a request of this node's protocol.
            pub fn accepts_compact(&self, call: &CompactCall) -> bool {
                match (self, call) {
                    $((Self::$Variant(node), CompactCall::$Variant(call)) => node.accepts_call(call),)*
                    _ => false,
                }
            }
        }

        impl From<AnyCall> for CompactCall {
            fn from(call: AnyCall) -> Self {
                match call { $(AnyCall::$Variant(call) => Self::$Variant(call.into()),)* }
            }
        }

        impl From<AnyReply> for CompactReply {
            fn from(reply: AnyReply) -> Self {
                match reply {
                    AnyReply::Foreign => Self::Foreign,
                    $(AnyReply::$Variant(reply) => Self::$Variant(reply.into()),)*
                }
            }
        }

        impl CompactCall {
            /// See [`Protocol::describe`].
            pub fn describe(&self, reply: Option<&CompactReply>) -> Operation {
                match (self, reply) { $(
                    (Self::$Variant(call), Some(CompactReply::$Variant(reply))) =>
                        $module::Node::describe(call, Some(reply)),
                    (Self::$Variant(call), _) => $module::Node::describe(call, None),
                )* }
            }

            /// See [`Protocol::result`].
            pub fn result(&self, reply: &CompactReply) -> distlab_sim::Value {
                match (self, reply) {
                    $((Self::$Variant(call), CompactReply::$Variant(reply)) => $module::Node::result(call, reply),)*
                    _ => distlab_sim::Value::Null,
                }
            }
        }

        impl CompactReply {
            /// See [`Protocol::outcome`].
            pub fn outcome(&self) -> Outcome {
                match self {
                    Self::Foreign => Outcome::Fail,
                    $(Self::$Variant(reply) => $module::Node::outcome(reply),)*
                }
            }
        }
    };
}
