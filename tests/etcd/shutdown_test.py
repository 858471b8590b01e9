"""A store that shuts down ends streams with a code after which etcd's clients resume them."""
import threading
import unittest

import grpc

from cluster import Stores
from rpc import Caller


class Shutdown(unittest.TestCase):
    def test_a_watch_that_is_reopened_at_once_is_not_cancelled(self):
        cluster = self.enterContext(Stores(1))
        done = threading.Event()
        self.addCleanup(done.set)

        def requests():
            yield {"create_request": {"key": b"k"}}
            done.wait()

        for _ in range(5):
            caller = Caller(cluster.endpoint())
            watch = caller.stream("Watch.Watch", requests())
            self.assertTrue(next(watch).created)
            cluster.processes[1].terminate()
            for _ in range(3):
                with self.assertRaises(grpc.RpcError) as ended:
                    list(watch)
                self.assertEqual(ended.exception.code(), grpc.StatusCode.UNAVAILABLE)
                watch = caller.stream("Watch.Watch", [{"create_request": {"key": b"k"}}])
            self.assertEqual(cluster.processes[1].wait(60), 0)
            cluster.start(1)
            cluster.await_health()


if __name__ == "__main__":
    unittest.main()
