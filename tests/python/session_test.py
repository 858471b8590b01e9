"""The core's retry decisions, with scripted responses and simulated time."""
import copy
import random

import pytest

import kvd
from kvd._core.connection import failure
from kvd._core.connection.failure import Failure
from kvd._core.crc32c import crc32c
from kvd._core.io import Settings
from kvd._core.protocol import v1
from kvd._io.blocking import run


def refusal(code, **detail):
    return Failure(code, "refused", v1.ErrorDetail(**detail))


LOST = Failure(failure.UNAVAILABLE, "reset", lost=True)
UNSENT = Failure(failure.UNAVAILABLE, "no connection", lost=True, sent=False)
BUSY = refusal(failure.RESOURCE_EXHAUSTED, busy={"retry_after_ms": 50})
REDIRECT = refusal(failure.UNAVAILABLE, not_leader={"leader_address": "c:1"})
EXPIRED = refusal(failure.FAILED_PRECONDITION, session_expired={"fresh_token": 99})
FULL = refusal(failure.RESOURCE_EXHAUSTED, disk_full={"store_id": 1})
OUTDATED = Failure(failure.INVALID_ARGUMENT, "request: the item is empty")
APPLIED = {"write": {"applied": True, "counter": 1}}


class SilentStream:
    started = False

    def close(self):
        pass

    cancel = close


class ScriptedIO:
    """Gives the outcomes in order, and then repeats the last one."""

    def __init__(self, *outcomes):
        self.outcomes, self.time, self.attempts = outcomes, 0, []
        self.chance, self.frozen = random.Random(1), None
        self.db = kvd.aio.Client(self, Settings(["a:1", "b:1"]))

    def now(self):
        return self.time

    def random(self):
        return self.chance.getrandbits(64)

    async def sleep(self, seconds):
        self.time += seconds

    async def admit(self, size):
        pass

    def release(self, size):
        pass

    def spawn(self, task):
        run(task)

    async def exchange(self, target, item, timer):
        if target[0] == self.frozen:
            raise Failure(failure.DEADLINE_EXCEEDED, "silent", lost=True)
        outcome = {"get": {"header": {"token": 7, "group_id": 2, "leader_address": "a:1"}}}
        if item.HasField("locate"):
            outcome = {"locate": {"shards": [{"group_id": 2}]}}
        elif not item.get.token_only:
            outcome = self.outcomes[min(len(self.attempts), len(self.outcomes) - 1)]
            request = getattr(item, item.WhichOneof("request"))
            self.attempts.append((target[0], copy.deepcopy(request.header.writer)))
        if isinstance(outcome, Failure):
            raise outcome
        return v1.PipelineResponse(items=[outcome]).items[0]


@pytest.mark.parametrize("outcomes, error", [
    ([UNSENT], kvd.Timeout), ([BUSY], kvd.Timeout), ([REDIRECT], kvd.Timeout),
    ([FULL], kvd.DiskFull), ([LOST, UNSENT], kvd.OutcomeUnknown),
    ([LOST, FULL], kvd.OutcomeUnknown), ([LOST, EXPIRED], kvd.OutcomeUnknown),
    ([LOST, refusal(failure.PERMISSION_DENIED)], kvd.OutcomeUnknown),
    ([LOST, refusal(failure.FAILED_PRECONDITION)], kvd.FailedPrecondition)])
def test_a_write_fails_definitely_only_if_no_attempt_can_be_applied(outcomes, error):
    io = ScriptedIO(*outcomes)
    with pytest.raises(error):
        run(io.db.increment("k"))
    assert io.time <= 10 and len(io.attempts) < 100


@pytest.mark.parametrize("status", [
    v1.Status(message="storage quota exceeded: from a store of 0.4.0"),
    v1.Status(message="any text", reason="QUOTA_EXCEEDED")])
def test_a_quota_is_recognised_by_its_reason_or_by_its_released_text(status):
    status.code = failure.RESOURCE_EXHAUSTED
    assert isinstance(Failure.of(status).to_error(), kvd.QuotaExceeded)


def test_retries_have_the_identity_of_the_first_attempt():
    io = ScriptedIO(REDIRECT, LOST, BUSY, APPLIED)
    assert run(io.db.increment("k")) == 1
    addresses, writers = zip(*io.attempts)
    assert addresses[:2] == ("a:1", "c:1") and addresses[2] != "c:1"
    assert {(one.sequence, one.token) for one in writers} == {(1, 7)}
    assert [one.attempt for one in writers] == [1, 2, 3, 4]
    run(io.db.increment("k"))
    assert io.attempts[-1][1].sequence == 2


def test_an_expired_token_is_replaced_if_nothing_was_sent():
    io = ScriptedIO(UNSENT, EXPIRED, APPLIED)
    run(io.db.increment("k"))
    assert io.attempts[-1][1].token == 99


@pytest.mark.parametrize("outcomes, error, message", [
    ([OUTDATED], kvd.FailedPrecondition, "release 0.5.0.*a:1, b:1"),
    ([OUTDATED, UNSENT], kvd.Timeout, "no connection"),
    ([LOST, OUTDATED], kvd.OutcomeUnknown, "release 0.5.0")])
def test_a_push_without_an_upgraded_store(outcomes, error, message):
    with pytest.raises(error, match=message):
        run(ScriptedIO(*outcomes).db.queue("q").push("item"))


@pytest.mark.parametrize("text", ["request: the item is empty", "request: the item holds none"])
def test_an_outdated_store_is_avoided_and_its_refusal_is_not_an_attempt(text):
    io = ScriptedIO(Failure(failure.INVALID_ARGUMENT, text), {"push": {"id": "1"}})
    assert [run(io.db.queue("q").push("item")) for _ in range(2)] == ["1", "1"]
    assert [(address, one.sequence, one.attempt) for address, one in io.attempts] == [
        ("a:1", 1, 1), ("b:1", 1, 1), ("b:1", 2, 1)]


def test_a_long_wait_leaves_a_frozen_store():
    io, waits = ScriptedIO({"get_leader": {}}), []

    class Stream(SilentStream):
        def __init__(self, target, method, request, timeout):
            io.frozen = io.frozen or target[0]
            self.address = target[0]
            waits.append(request.items[0].get_leader.wait.ms)

        async def read(self, timeout):
            if self.address == io.frozen:
                io.time += timeout
                raise TimeoutError
            return v1.PipelineResponse(items=[{"get_leader": {"number": 5}}])

    io.stream = Stream
    assert run(io.db.await_leader("boss")).number == 5
    assert io.time < 3 and waits == [30_000, 28_000]


def test_a_read_has_no_unknown_outcome():
    with pytest.raises(kvd.Timeout, match="reset"):
        run(ScriptedIO(LOST).db.get("k"))


def test_scans_do_not_return_to_a_frozen_leader():
    io, addresses = ScriptedIO(APPLIED), []

    class Stream(SilentStream):
        def __init__(self, target, method, request):
            addresses.append(target[0])

        async def read(self, timeout):
            if addresses[-1] == "a:1":
                io.time += timeout
                raise TimeoutError
            return v1.ScanResponse(done=True, read_timestamp=1, count=5)

    io.stream = Stream
    run(io.db.increment("k"))
    io.frozen = "a:1"
    assert run(io.db.count("k")) == 5 and io.time < 3
    for _ in range(30):
        assert run(io.db.count("k")) == 5
        io.time += 1
    assert addresses.count("a:1") == 1


def test_a_corrupt_value_is_not_returned():
    io = ScriptedIO({"get": {"found": True, "version": {"value": b"w", "crc32c": crc32c(b"kv")}}})
    with pytest.raises(kvd.Corruption):
        run(io.db.get("k"))


def test_crc32c_matches_its_definition():
    assert crc32c(b"123456789") == 0xE3069283
    for data in (random.Random(1).randbytes(70_000), b"\xff" * 4 + bytes(2000)):
        crc = 0xFFFFFFFF
        for size, byte in enumerate(data):
            if size < 2000 or size % 997 == 0:
                assert crc32c(data[:size]) == crc ^ 0xFFFFFFFF, size
            crc ^= byte
            for _ in range(8):
                crc = crc >> 1 ^ 0x82F63B78 * (crc & 1)
