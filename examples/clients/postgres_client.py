"""A client command on psycopg for the workload txn-list-append.

Its arguments are a connection string and an isolation level: ``'user=ann dbname=postgres' 'repeatable read'``.
"""

import json
import sys

import psycopg

READ = "SELECT items FROM lists WHERE key = %s"
APPEND = "INSERT INTO lists VALUES (%s, %s) ON CONFLICT (key) DO UPDATE SET items = lists.items || excluded.items"

setup, (settings, level) = json.loads(input()), sys.argv[1:]


def connect() -> psycopg.Connection:
    """Open a connection with the isolation level, and create the table."""
    connection = psycopg.connect(settings, host=setup["node"], connect_timeout=2, autocommit=True)
    connection.execute("CREATE TABLE IF NOT EXISTS lists (key text PRIMARY KEY, items int[])")
    connection.execute("SELECT set_config('default_transaction_isolation', %s, false)", [level])
    return connection


def execute(connection: psycopg.Connection, kind: str, key: str, value: int | None) -> list[object]:
    """Execute one access of a transaction, and return it with the value that it has read."""
    if kind == "append":
        connection.execute(APPEND, [key, [value]])
        return [kind, key, value]
    row = connection.execute(READ, [key]).fetchone()
    return [kind, key, row[0] if row else []]


connection = None
for request in map(json.loads, sys.stdin):
    is_committing = False
    try:
        connection = connect() if connection is None or connection.closed else connection
        with connection.transaction():
            response = {"type": "ok", "value": [execute(connection, *access) for access in request["args"][0]]}
            is_committing = True
    except psycopg.Error as error:
        is_unknown = is_committing and not isinstance(error, psycopg.errors.SerializationFailure)
        response = {"type": "info" if is_unknown else "fail", "error": str(error)}
    print(json.dumps({"id": request["id"], **response}), flush=True)
