"""Remote procedure calls with four delivery semantics, traced layer by layer (lecture notes 1.2.1 and 1.4.2)."""

from .cluster import Rpc, RpcCall, RpcClient
from .retry import Retry
from .service import Question, Service
from .stack import CallStack, Layer

__all__ = ["CallStack", "Layer", "Question", "Retry", "Rpc", "RpcCall", "RpcClient", "Service"]
