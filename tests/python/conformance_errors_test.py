"""Each client acts on each error as the table of docs/reference/errors.md says."""
import concurrent.futures
import itertools
import pathlib
import re
import time

import grpc
import pytest

from drivers import asynchronous, blocking, cpp, go
from kvd._core.protocol import RequestItem, v1

PAGE = (pathlib.Path(__file__).parents[2] / "docs/reference/errors.md").read_text()
ROWS = [(reason.strip("`"), *rest) for reason, *rest in re.findall(
    r"^\| (`\w+`|none) \| `(\w+)` \| ([a-z ]+) \| (not applied|unknown|final) \|", PAGE, re.M)]
REASONS = dict(v1.Status.Reason.items())
DETAILS = {field.name.upper(): field.name for field in v1.ErrorDetail.DESCRIPTOR.fields} | {
    "RATE_LIMITED": "busy", "BEFORE_CREATION": "limit_exceeded"}
TOKEN, FRESH_TOKEN = 7, 99
ATTEMPT_SECONDS = 2


def refusal(reason, code):
    status = v1.Status(code=grpc.StatusCode[code].value[0], message="any text",
                       reason=REASONS.get(reason, 0))
    if reason in DETAILS:
        fields = {"fresh_token": FRESH_TOKEN} if reason == "SESSION_EXPIRED" else {}
        status.details.add(type_url="type.googleapis.com/kvd.v1.ErrorDetail",
                           value=v1.ErrorDetail(**{DETAILS[reason]: fields}).SerializeToString())
    return status


UNKNOWN = refusal("OUTCOME_UNKNOWN", "UNKNOWN")
FULL = refusal("DISK_FULL", "RESOURCE_EXHAUSTED")


class ScriptedStore:
    """Refuses the increments of a key with the errors of its script, and then applies one."""

    def __init__(self):
        self.scripts, self.writers, self.keys = {}, {}, itertools.count()
        # The lease of each of the next takes ends after this share of the take's wait.
        self.lease_lives = []
        self.server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [
            grpc.method_handlers_generic_handler("kvd.v1.Kv", {
                "Pipeline": grpc.stream_stream_rpc_method_handler(
                    self.pipeline, v1.PipelineRequest.FromString,
                    v1.PipelineResponse.SerializeToString)})])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"

    def pipeline(self, requests, context):
        context.send_initial_metadata(())
        for request in requests:
            yield v1.PipelineResponse(items=[
                {"id": item.id, **self.respond(item)} for item in request.items])

    def respond(self, item):
        if item.HasField("sealed"):
            item = RequestItem.FromString(item.sealed.item)
        if item.HasField("lease"):
            ids = item.lease.lease_ids or [next(self.keys) + 1]
            return {"lease": {"header": {"token": TOKEN}, "leases": [
                {"lease_id": one, "ttl_ms": 60_000, "left_ms": 60_000} for one in ids]}}
        if item.HasField("take") and self.lease_lives:
            time.sleep(self.lease_lives.pop(0) * item.take.wait.ms / 1000)
            return {"error": refusal("none", "NOT_FOUND")}
        if not item.HasField("increment"):
            return {item.WhichOneof("request"): {"header": {"token": TOKEN}}}
        writers = self.writers[item.increment.key]
        writers.append(item.increment.header.writer)
        if errors := self.scripts[item.increment.key][len(writers) - 1:]:
            return {"error": errors[0]}
        return {"write": {"header": {"token": TOKEN}, "applied": True, "counter": 1}}

    def play(self, execute, *script):
        """Returns the result of an increment, and the writers of its attempts."""
        while True:
            key, began = f"k{next(self.keys)}", time.monotonic()
            self.scripts[key.encode()], self.writers[key.encode()] = script, []
            result = execute("increment", key, 1)
            # An attempt that has timed out on a stalled machine is no part of the script.
            if time.monotonic() - began < ATTEMPT_SECONDS:
                return result, self.writers[key.encode()]


@pytest.fixture
def store():
    store = ScriptedStore()
    store.server.start()
    yield store
    store.server.stop(None).wait()


def test_the_table_has_each_reason():
    assert {row[0] for row in ROWS} - {"none"} == set(REASONS) - {"REASON_UNSPECIFIED"}


@pytest.mark.parametrize("client", [cpp, blocking, asynchronous, go], ids=lambda f: f.__name__)
def test_the_client_follows_the_table(store, client):
    with client(store.address) as execute:
        for row in ROWS:
            reason, code, action, outcome = row
            error = refusal(reason, code)
            result, writers = store.play(execute, error)
            if action == "fail":
                assert len(writers) == 1 and result[0] == "!" and result != "!unknown", row
            else:
                assert result == 1 and len(writers) == 2, row
                assert writers[0].sequence == writers[1].sequence, row
                renews = action == "renew token"
                assert writers[1].token == (FRESH_TOKEN if renews else writers[0].token), row
                result, _ = store.play(execute, error, FULL)
                assert (result == "!unknown") == (outcome == "unknown"), row
            if action in ("fail", "renew token"):
                result, _ = store.play(execute, UNKNOWN, error)
                assert (result == "!unknown") == (outcome != "final"), row


@pytest.mark.parametrize("client", [cpp, blocking, asynchronous, go], ids=lambda f: f.__name__)
def test_a_worker_outlives_a_lease_that_ends_with_its_wait(store, client):
    with client(store.address) as execute:
        store.lease_lives = [0, 1.1]
        assert execute("take", "@a", "q", 300) == "!wait"
        assert not store.lease_lives


@pytest.mark.parametrize("client", [cpp, go], ids=lambda f: f.__name__)
def test_a_take_fails_if_no_lease_lasts(store, client):
    with client(store.address) as execute:
        store.lease_lives = [0] * 100
        assert execute("take", "@a", "q", 0) in ("!aborted", "!not found")
        assert len(store.lease_lives) > 90
