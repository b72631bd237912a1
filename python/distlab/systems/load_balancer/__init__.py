"""Load balancing: requests to a pool of servers, with queues, timeouts, retries and overload protection."""

from .client import LoadBalancerClient, PoolRequest
from .cluster import LoadBalancer
from .comparison import PolicyComparison, compare_policies
from .policy import RequestView, ServerView
from .protection import CircuitBreaker, HealthCheck, OutlierEjection
from .replays import TraceComparison
from .schedule import PoolSchedule
from .settings import PoolSettings

__all__ = [
    "CircuitBreaker",
    "HealthCheck",
    "LoadBalancer",
    "LoadBalancerClient",
    "OutlierEjection",
    "PolicyComparison",
    "PoolRequest",
    "PoolSchedule",
    "PoolSettings",
    "RequestView",
    "ServerView",
    "TraceComparison",
    "compare_policies",
]
