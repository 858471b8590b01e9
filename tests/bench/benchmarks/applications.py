"""Locks, queues, indexed records and transfers on kvd, beside the same work on PostgreSQL."""
import json

from driver import turns
from driver.benchmark import Rows, Sizes, benchmark
from driver.postgres import ReplicatedPostgres
from driver.systems import Kvd, flags_of, run

from benchmarks import go

SCHEMA = """
CREATE TABLE locks (name int PRIMARY KEY, holder int, fence bigint);
INSERT INTO locks VALUES (1, NULL, 0);
CREATE TABLE items (id bigserial PRIMARY KEY, taken boolean DEFAULT false, value text);
CREATE INDEX ON items (id) WHERE NOT taken;
CREATE TABLE records (id text PRIMARY KEY, body jsonb);
CREATE UNIQUE INDEX ON records ((body->>'email'));
CREATE INDEX ON records ((body->>'city'));
CREATE FUNCTION person(n bigint) RETURNS jsonb LANGUAGE sql RETURN jsonb_build_object(
  'email', n || '@example.com', 'city', 'city' || n % 100, 'note', repeat('x', 200));
INSERT INTO records SELECT n, person(n) FROM generate_series(1, {keys}) AS n;
CREATE TABLE accounts (id int PRIMARY KEY, balance bigint);
INSERT INTO accounts SELECT n, 0 FROM generate_series(1, {keys}) AS n;
ANALYZE"""

# The name of each workload in go_load, its title, and its script for pgbench.
WORKLOADS = [
    ("lock", "Lock and release one name", """
SELECT pg_advisory_lock(1);
UPDATE locks SET holder = :client_id, fence = fence + 1 WHERE name = 1;
UPDATE locks SET holder = NULL WHERE name = 1;
SELECT pg_advisory_unlock(1);"""),
    ("queue", "Push, take, done", r"""
INSERT INTO items (value) VALUES (repeat('x', 256));
WITH taken AS (UPDATE items SET taken = true WHERE id = (SELECT id FROM items WHERE NOT taken
  ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED) RETURNING id, value)
SELECT coalesce(max(id), 0) AS id, max(value) AS value FROM taken \gset
DELETE FROM items WHERE id = :id;"""),
    ("insert", "Insert a record with two indexes", r"""
\set n random({keys} + 1, 1000000000000000000)
INSERT INTO records VALUES (:n::bigint, person(:n::bigint));"""),
    ("find", "Find a record by its unique index", r"""
\set n random(1, {keys})
SELECT id, body FROM records WHERE body->>'email' = :n::text || '@example.com' \gset"""),
    ("transfer", "Read two accounts and write both", r"""
\set a random(1, {keys})
\set b 1 + (:a + random(0, {keys} - 2)) % {keys}
BEGIN;
SELECT balance FROM accounts WHERE id IN (:a, :b) ORDER BY id FOR UPDATE;
UPDATE accounts SET balance = balance - 1 WHERE id = :a;
UPDATE accounts SET balance = balance + 1 WHERE id = :b;
COMMIT;""")]


def run_kvd(stores: Kvd, **options: object) -> turns.Result:
    def requests() -> float:
        return sum(sum(stores.metric(n, "kvd_requests_total{.*}")) for n in stores.processes)

    before = requests()
    result = json.loads(run(go.PROGRAM, "--connect", stores.endpoint(stores.leader()),
                            *flags_of(options)))
    return {"rate": result["ops_per_second"], "requests": (requests() - before) / result["ops"]}


@benchmark("Workload", "Clients", "kvd, per s", "PostgreSQL, per s", "Ratio", "kvd's requests",
           minutes=6, smoke={"clients": (2,), "rounds": 1, "seconds": 1, "keys": 100})
def postgres(clients: Sizes = (1, 32), rounds: int = 3, seconds: int = 5,
             keys: int = 10_000) -> Rows:
    """The Go client on three stores, and pgbench on a primary with two standbys."""
    go.build()
    with Kvd() as stores, ReplicatedPostgres() as peer:
        run_kvd(stores, workload="prepare", keys=keys, goroutines=32)
        peer.sql(SCHEMA.format(keys=keys))
        for workload, title, script in WORKLOADS:
            for count in clients:
                ours, theirs = [], []
                for _ in range(rounds):
                    ours.append(run_kvd(stores, workload=workload, keys=keys, goroutines=count,
                                        seconds=seconds))
                    peer.sql("VACUUM")
                    theirs.append({"rate": peer.rate(script.format(keys=keys), count, seconds)})
                yield [title, count, turns.median(ours, "rate"), turns.median(theirs, "rate"),
                       turns.median_ratio(turns.values(ours, "rate"), turns.values(theirs, "rate")),
                       turns.median(ours, "requests")]
        yield peer.version()
