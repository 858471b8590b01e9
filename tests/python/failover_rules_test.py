"""The choice of a cluster and the moves, with scripted clusters. An increment returns the ID of the
cluster that has applied it."""
from typing import Any

import pytest

import kvd
from kvd._core.connection.failure import silence
from kvd._core.protocol import Message
from simulated import Simulation, Site

pytestmark = [pytest.mark.parametrize("seed", range(4)),
              pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")]

PRIMARY = {"kind": "PRIMARY", "standby_ids": [2]}
OF_A = {"peer_cluster_id": 1, "peer_addresses": ["a:1"]}
OF_B = {"peer_cluster_id": 2, "peer_addresses": ["b:1"]}
STANDBY, REPLACED = {"kind": "STANDBY", **OF_A}, {"kind": "REPLACED", **OF_B}
PROMOTED = {"kind": "PRIMARY", "forced": True, **OF_A}
DRILL, FORCED = {**PROMOTED, "beside_peer": True}, {**PROMOTED, "succeeds": True}
PLANNED = {**FORCED, "forced": False}
DOWN, FROZEN = {"state": "down"}, {"state": "frozen"}


def connected(seed: int, **settings: Any) -> tuple[Simulation, Site, Site]:
    a, b = Site(1, "a:1", **PRIMARY), Site(2, "b:1", **STANDBY)
    io = Simulation(seed, b, a, **settings)
    assert io.run(io.db.increment("k")) == 1
    return io, a, b


@pytest.mark.parametrize("a, b, expected", [
    (PRIMARY, STANDBY, 1), (PRIMARY, FROZEN, 1), (PRIMARY, DRILL, 1), (PRIMARY, FORCED, 2),
    (REPLACED, PLANNED, 2), (FROZEN, FORCED, 2), (DOWN, PROMOTED, 2)])
def test_the_first_choice(seed: int, a: Any, b: Any, expected: int) -> None:
    io = Simulation(seed, Site(2, "b:1", **b), Site(1, "a:1", **a))
    assert io.run(io.db.increment("k")) == expected and io.time < 1


@pytest.mark.parametrize("a, b", [(DOWN, STANDBY), (FROZEN, DRILL), (REPLACED, DOWN)])
def test_the_choice_waits_for_a_named_peer(seed: int, a: Any, b: Any) -> None:
    io = Simulation(seed, Site(1, "a:1", **a), Site(2, "b:1", **b))
    with pytest.raises(kvd.Timeout, match="cluster [12] may not be the primary, and cluster [12]"):
        io.run(io.db.get("k"))
    assert {kind for _, kind in io.sent} == {"locate"} and io.time < 10.1


@pytest.mark.parametrize("role", [{}, {"kind": "PRIMARY"}, PRIMARY])
def test_a_single_cluster_costs_no_request(seed: int, role: Any) -> None:
    io = Simulation(seed, Site(1, "a:1", "a:2", "a:3", **role))
    io.run(io.db.get("k"))
    assert [kind for _, kind in io.sent] == ["locate", "get"]


def test_a_frozen_store_delays_the_first_request_briefly(seed: int) -> None:
    io = Simulation(seed, Site(1, "a:1", **FROZEN), Site(1, "a:2"))
    assert io.run(io.db.increment("k")) == 1 and io.time < 0.3


def lose_next_response(site: Site, then: Any) -> None:
    def lose(item: Message) -> None:
        if item.HasField("increment"):
            site.before_response = lambda item: None
            then()
            raise silence()
    site.before_response = lose


def test_a_new_client_waits_at_the_primary_during_a_planned_promotion(seed: int) -> None:
    a, b = Site(1, "a:1", kind="READ_ONLY", standby_ids=[2]), Site(2, "b:1", **STANDBY)
    io = Simulation(seed, b, a)
    io.run(io.db.get("k"))
    assert io.sent[-1] == ("a:1", "get")
    io.after(2, lambda: b.become(**PLANNED))
    assert io.run(io.db.increment("k")) == 2


def test_a_write_keeps_its_identity_in_a_planned_move(seed: int) -> None:
    io, a, b = connected(seed)
    lose_next_response(a, lambda: a.become("READ_ONLY"))
    io.after(2, lambda: a.become(**REPLACED))
    io.after(4, lambda: b.become(**PLANNED))
    assert io.run(io.db.increment("k")) == 2
    first, (retry,) = a.writers[-1], b.writers
    assert (retry.sequence, retry.token) == (first.sequence, 100) and retry.attempt > 1


def test_a_write_continues_after_an_aborted_promotion(seed: int) -> None:
    io, a, _ = connected(seed)
    a.become("READ_ONLY")
    with pytest.raises(kvd.Timeout, match="waiting for a primary"):
        io.run(io.db.increment("k", timeout=2))
    io.after(2, lambda: a.become(**PRIMARY))
    assert io.run(io.db.increment("k")) == 1


@pytest.mark.parametrize("late_response", [False, True])
def test_an_open_write_has_an_unknown_outcome_in_a_forced_move(seed: int,
                                                               late_response: bool) -> None:
    io, a, b = connected(seed)

    def promote(item: Message) -> float:
        if not item.HasField("increment"):
            return 0
        a.become(**REPLACED)
        b.become(**FORCED)
        io.spawn(io.db.get("k"))
        return 1.5 if late_response else 100
    a.before_response = promote
    with pytest.raises(kvd.OutcomeUnknown):
        io.run(io.db.increment("k"))
    assert not b.writers and io.run(io.db.increment("k")) == 2


def test_an_unsent_write_gets_a_fresh_token_in_a_forced_move(seed: int) -> None:
    io, a, b = connected(seed)
    a.state = "down"
    io.after(3, lambda: b.become(**FORCED))
    assert io.run(io.db.increment("k")) == 2
    assert [(one.token, one.attempt) for one in b.writers] == [(200, 1)]


def test_a_transaction_is_repeated_after_a_forced_move(seed: int) -> None:
    io, a, b = connected(seed)
    attempts = []

    async def function(txn: kvd.aio.Transaction) -> None:
        attempts.append(await txn.get("k"))
        if len(attempts) == 1:
            a.become(**REPLACED)
            b.become(**FORCED)
        txn.put("k", "v")
    io.run(io.db.transact(function))
    assert (len(attempts), len(b.writers)) == (2, 1)


@pytest.mark.parametrize("role, kept", [(PLANNED, True), (FORCED, False)])
def test_a_lease_survives_only_a_planned_move(seed: int, role: Any, kept: bool) -> None:
    io, a, b = connected(seed)
    lost = []
    lease = io.run(io.db.lease(on_lost=lambda: lost.append(io.time)))
    a.become(**REPLACED)
    b.become(**role)
    io.run(io.sleep(4))
    assert (lease.alive, not lost, b.renewals > 0) == (kept,) * 3


@pytest.mark.parametrize("role", [PROMOTED, DRILL, {"kind": "PRIMARY"}])
def test_only_a_successor_is_followed(seed: int, role: Any) -> None:
    io, a, b = connected(seed)
    a.state = "down"
    b.become(**role)
    with pytest.raises(kvd.Timeout):
        io.run(io.db.increment("k"))
    assert not b.writers


def test_a_successor_outside_of_the_addresses_is_not_followed(seed: int) -> None:
    io, a, b = connected(seed)
    a.become("REPLACED", peer_cluster_id=3, peer_addresses=["c:1"])
    with pytest.raises(kvd.FailedPrecondition, match="REPLACED"):
        io.run(io.db.increment("k"))


def test_an_explicit_cluster_is_never_left(seed: int) -> None:
    io, a, b = connected(seed, cluster_id=1)
    a.become(**REPLACED)
    b.become(**PLANNED)
    io.run(io.sleep(11))
    with pytest.raises(kvd.FailedPrecondition, match="REPLACED"):
        io.run(io.db.increment("k"))
    assert {kind for address, kind in io.sent if address == "b:1"} == {"locate"}


@pytest.mark.parametrize("state", ["up", "down"])
def test_the_client_returns_to_a_cluster_only_after_a_new_promotion(seed: int, state: str) -> None:
    io, a, b = connected(seed)
    a.become("PRIMARY", succeeds=True, **OF_B)
    io.run(io.sleep(11))
    io.run(io.db.get("k"))
    a.state = "down"
    b.become(**FORCED)
    assert io.run(io.db.increment("k")) == 2
    # The former primary has missed its replacement, and still names an earlier succession.
    a.state, b.state, writes = "up", state, len(a.writers)
    for _ in range(30):
        io.run(io.sleep(1))
        try:
            io.run(io.db.increment("k"))
        except kvd.Timeout:
            assert state == "down"
    assert len(a.writers) == writes
    a.become("PRIMARY", succeeds=True, **OF_B)
    b.become("REPLACED", **OF_A)
    assert io.run(io.db.increment("k")) == 1


def test_a_read_at_a_standby_leads_to_its_primary(seed: int) -> None:
    a = Site(1, "alias:1", **PRIMARY, **DOWN)
    io = Simulation(seed, a, Site(2, "b:1", **STANDBY))
    io.run(io.db.get("k"))
    a.state = "up"
    for _ in range(3):
        io.run(io.sleep(1))
        io.run(io.db.get("k"))
    assert io.sent[-1] == ("alias:1", "get")
