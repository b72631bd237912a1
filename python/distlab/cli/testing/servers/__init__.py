"""``distlab test --server``: servers with a protocol of their own run as hosts, and a client sends the requests."""
