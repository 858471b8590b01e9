"""An incremental backup extends only a complete chain of the cluster's own history."""
import concurrent.futures
import fcntl
import itertools
import json
import os
import re
import shlex
import shutil
import subprocess
import time
import unittest

import grpc

from backup_files import data_files_of, edited_manifest, manifests_in
from rpc import CLASS_OF, POOL, Caller
from stores import BIN, Cluster, run, until

PinRequest, WatchResponse = (CLASS_OF(POOL.FindMessageTypeByName(f"kvd.v1.{name}"))
                             for name in ("PinRequest", "WatchResponse"))


class Proxy(grpc.GenericRpcHandler):
    """Forwards calls to a store. The generator `watch(context)` serves the first watch.

    Without `marks` the store ignores requests for its history, as below cluster version 8.
    """

    def __init__(self, cluster, watch=None, marks=True):
        self.channel, self.marks = Caller(cluster.address()).channel, marks
        self.watches = [watch] if watch else []
        server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [self])
        self.address = f"127.0.0.1:{server.add_insecure_port('127.0.0.1:0')}"
        server.start()
        cluster.callback(server.stop, 0)

    def service(self, handler_call_details):
        method = handler_call_details.method

        def handle(request, context):
            if method.endswith("/Watch") and self.watches:
                for page in self.watches.pop()(context):
                    yield page.SerializeToString()
                return
            if method.endswith("/Pin") and not self.marks:
                pin = PinRequest.FromString(request)
                pin.ClearField("history")
                request = pin.SerializeToString()
            call = self.channel.unary_stream(method)(request, timeout=60)
            context.add_callback(call.cancel)
            try:
                yield from call
            except (grpc.RpcError, grpc.FutureCancelledError):
                context.abort(call.code(), call.details())
        return grpc.unary_stream_rpc_method_handler(handle)


class BackupCase(unittest.TestCase):
    def begin(self, cluster):
        self.cluster, self.ctl = cluster, cluster.ctl
        self.directory = cluster.home / self.id()

    def links(self):
        return manifests_in(self.directory)

    def create(self, kind, note=""):
        """Makes exactly one backup, of this kind, and returns its timestamp."""
        before = self.links()
        output = self.ctl("backup", "create", self.directory, code=None)
        made, = (link for link in self.links() if link not in before)
        self.assertRegex(output, rf"\n{int(made.stem)} +\S+ +{kind} ")
        self.assertIn(note, output)
        return int(made.stem)

    def interrupt_newest(self):
        """As if kvctl was killed just before it completed the newest backup."""
        self.links()[-1].rename(self.links()[-1].with_suffix(".partial"))

    def expect_exact_restore(self):
        state = self.ctl("scan")
        self.ctl("restore", self.directory, "--replace")
        self.assertEqual(self.ctl("scan"), state)


class OneStore(BackupCase):
    @classmethod
    def setUpClass(cls):
        cls.shared = cls.enterClassContext(Cluster(1, "--cluster-id", 77, "--bootstrap"))

    def setUp(self):
        self.begin(self.shared)
        self.ctl("put", "keep", 1)

    def restart(self, change):
        self.cluster.stop(1)
        change(self.cluster.home / "1")
        self.cluster.start(1)
        self.cluster.settle()

    def snapshot(self):
        """Copies the data directory. Returns a function that rolls the cluster back to the copy."""
        copy = self.directory.with_name(self.directory.name + "-copy")
        self.restart(lambda data: run("cp", "-a", "--sparse=always", data, copy))
        return lambda: self.restart(lambda data: (shutil.rmtree(data), copy.rename(data)))

    def diverge(self):
        """Makes two backups, and rolls the cluster back to a copy from between them."""
        self.create("full")
        roll_back = self.snapshot()
        self.ctl("delete", "keep")
        self.ctl("put", "junk", 1)
        last = self.create("incremental")
        roll_back()
        return last

    def test_a_rollback_begins_a_new_history(self):
        last = self.diverge()
        self.create("full", "rollback")
        self.ctl("put", "after", 1)
        self.create("incremental")
        self.expect_exact_restore()
        self.ctl("backup", "verify", self.directory)
        self.assertIn(f"--at {last}", self.ctl("backup", "list", self.directory, code=None))
        restore = ["restore", self.directory, "--prefix", "junk"]
        self.assertIn(f"--at {last}", self.ctl(*restore, code=5))
        self.ctl(*restore, "--at", last + 1, code=2)
        self.ctl(*restore, "--at", last)
        self.ctl("delete", "junk")
        kept = self.cluster.json("backup", "prune", self.directory, "--keep", 1)
        self.assertEqual([link["kind"] for link in kept], ["full", "incremental"])

    def test_a_partial_backup_of_another_history_is_not_resumed(self):
        self.diverge()
        self.interrupt_newest()
        self.create("incremental", "dropping")
        self.expect_exact_restore()

    def test_a_cluster_that_is_created_again_is_another_one(self):
        self.ctl("user", "add", "web")
        last = self.create("full")
        self.restart(shutil.rmtree)
        self.create("full", "created again")
        self.ctl("restore", self.directory, "--at", last)
        self.assertIn("web", self.ctl("user", "list"))

    def test_a_chain_with_a_bad_data_file_is_not_extended(self):
        def flip(file):
            data = file.read_bytes()
            file.write_bytes(data[:-1] + bytes([data[-1] ^ 1]))
        self.create("full")
        for corrupt in (flip, lambda file: file.write_bytes(b""), lambda file: file.unlink()):
            self.create("incremental")
            corrupt(data_files_of(self.links()[-2])[0])
            self.create("full", "/data/")
        self.expect_exact_restore()

    def test_a_partial_backup_is_resumed_only_on_its_base(self):
        self.create("full")
        self.create("incremental")
        self.interrupt_newest()
        self.assertIn("resuming", self.ctl("backup", "create", self.directory, code=None))
        self.interrupt_newest()
        self.links()[-1].unlink()
        self.create("incremental", "dropping")
        self.ctl("backup", "verify", self.directory)

    def test_a_chain_without_a_recorded_history_is_restored_but_not_extended(self):
        self.create("full")
        with edited_manifest(self.links()[0]) as manifest:
            manifest.ClearField("history")
        self.expect_exact_restore()
        self.create("full", "older kvctl")
        self.create("incremental")

    def create_through(self, watch, timeout_ms, **options):
        return run(BIN / "kvctl", "--connect", Proxy(self.cluster, watch).address,
                   "--timeout-ms", timeout_ms, "backup", "create", self.directory, **options)

    def test_a_rollback_during_a_backup_is_detected(self):
        self.create("full")
        roll_back = self.snapshot()

        def watch(context):
            yield WatchResponse()
            roll_back()
            context.abort(grpc.StatusCode.UNAVAILABLE, "the store is stopping")
        output = self.create_through(watch, 120_000, code=None)
        self.assertRegex(output, "(?s) full .*making a full backup: .* rollback")
        self.assertEqual(len(list(self.directory.glob("*/manifests/*"))), 2)

    def test_without_marks_a_chain_is_extended_only_under_its_pin(self):
        def create(*flags):
            output = run(BIN / "kvctl", "--connect", Proxy(self.cluster, marks=False).address,
                         "--timeout-ms", 30_000, "-o", "json", "backup", "create", self.directory,
                         *flags)
            return json.loads(output)["kind"]
        keep = ("--keep-history-hours", 1)
        self.assertEqual([create(), create(*keep)], ["full", "full"])
        roll_back = self.snapshot()
        self.assertEqual(create(*keep), "incremental")
        roll_back()
        self.assertEqual(create(*keep), "full")
        self.create("full", "version has changed")

    def test_a_message_without_a_token_loses_no_change(self):
        def watch(context):
            yield WatchResponse()
            context.abort(grpc.StatusCode.UNAVAILABLE, "the store is stopping")
        self.create("full")
        self.ctl("put", "keep", 2)
        self.create_through(watch, 30_000)
        self.expect_exact_restore()

    def test_a_stream_without_progress_ends_with_its_cause(self):
        def watch(context):
            for token in itertools.cycle((b"", b"token")):
                if not context.is_active():
                    return
                yield WatchResponse(resume=token)
                time.sleep(0.1)
        self.create("full")
        self.assertRegex(self.create_through(watch, 1500, code=3),
                         "no progress for .* reading the changes after .* kvctl health reports")
        self.assertEqual(self.cluster.json("backup", "create", self.directory, "--full")[0]["kind"],
                         "full")

    def test_waiting_for_the_directory_is_reported(self):
        self.create("full")
        log = self.directory / "log"
        for locked, mode, command, cause in (
                ("LOCK", fcntl.LOCK_EX, ["backup", "create"], "another backup"),
                (".", fcntl.LOCK_SH, ["backup", "prune", "--keep", 1], "a restore"),
                (".", fcntl.LOCK_EX, ["restore", "--replace"], "a prune")):
            lock = os.open(self.directory / locked, os.O_RDONLY)
            fcntl.flock(lock, mode)
            with open(log, "w") as errors:
                waiting = self.cluster.spawn(*self.cluster.kvctl(), *command, self.directory,
                                             stdout=subprocess.DEVNULL, stderr=errors)
            until(lambda: f"waiting for {cause}" in log.read_text(), 30)
            os.close(lock)
            self.assertEqual(waiting.wait(60), 0)


class Recovery(BackupCase):
    def test_a_group_that_is_recovered_from_a_lagging_replica_begins_a_new_history(self):
        # With five stores the controller keeps its majority, and with it the marks of backups.
        cluster = self.enterContext(Cluster(5))
        self.begin(cluster)

        def stores_of(group):
            listed, = (one["group"] for one in cluster.json("group", "list")[0]["groups"]
                       if int(one["group"]["group_id"]) == group)
            return [int(replica["store_id"]) for replica in listed["replicas"]]
        self.ctl("setting", "set", "auto-balance", 0)
        until(lambda: len(stores_of(1)) == 5, 120)
        cluster.settle()
        self.ctl("put", "keep", 1)
        group = int(Caller(cluster.address()).call("Kv.Locate").shards[0].group_id)
        survivor, *lost = sorted(stores_of(group))
        cluster.kill(survivor)
        self.ctl("put", "lost", 1)
        self.create("full")
        for store in lost:
            cluster.kill(store)
        cluster.start(survivor)
        # A change of replicas that finished after the recovery would remove the lost replicas from
        # the controller's record, and with them the evidence. The scheduler may open one first.
        spare = min(set(stores_of(1)) - {survivor, *lost})
        change = {"group_id": group, "add_stores": [spare], "remove_stores": lost[:1]}

        def open_change():
            Caller(cluster.address(spare)).code("Controller.Begin", change_replicas=change)
            return re.search(rf"(?m)^(\d+) +change-replicas +running +- +{group} ",
                             self.ctl("op", "list"))
        operation = until(open_change)[1]
        for store in lost:
            until(lambda: "OK" in self.ctl("store", "remove", store, "--lost", "--force",
                                           code=None))

        def recover():
            plan, = cluster.json("recover", "--plan", "--group", group)
            return any("OK" in self.ctl(*shlex.split(command[command.index("recover "):]),
                                        code=None)
                       for command in plan["commands"] if f"recover --group {group} " in command)
        until(recover)
        self.create("full", "kvctl recover")
        phase = until(lambda: re.search(rf"(?m)^{operation} +change-replicas +(done|cancelled) ",
                                        self.ctl("op", "list", "--all")))[1]
        self.assertEqual(phase, "cancelled")
        self.assertEqual(self.ctl("scan", "--keys-only").split(), ["keep"])
        self.expect_exact_restore()
