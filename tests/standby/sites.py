"""Clusters that follow each other."""
import signal

from link import Link
from rpc import Caller
from stores import until
from targets import Stores


class Site(Stores):
    """Its stores also serve etcd's API."""

    def kvd(self, n):
        return [*super().kvd(n), "--etcd-listen", self.address(("etcd", n))]

    def settle(self):
        until(lambda: self.settings()["etcd-group"], 120)
        super().settle()

    def addresses(self):
        return ",".join(map(self.address, self.processes))

    def role(self):
        return self.json("standby", "status")[0]

    def follow(self, primary, *flags, through=None):
        """Returns when the standby has all completed writes of the primary."""
        self.ctl("standby", "follow", through or primary.addresses(), *flags)
        self.catch_up(primary)

    def catch_up(self, primary):
        """Returns a timestamp that the standby has reached."""
        timestamp = primary.now()

        def reached():
            role = self.role()
            return role["state"] == "FOLLOWING" and int(role["replicated"]) >= timestamp
        try:
            until(reached)
        except AssertionError as error:
            raise AssertionError(f"{timestamp} was not reached: {self.role()}") from error
        return timestamp

    def freeze(self):
        for process in self.processes.values():
            process.send_signal(signal.SIGSTOP)

    def thaw(self):
        for process in self.processes.values():
            process.send_signal(signal.SIGCONT)

    def troubles(self):
        return {one["name"] for one in self.health()["troubles"]}


class DistantStores(Stores):
    """Each store advertises a relay, so other stores and clients reach it over a link."""

    def __init__(self, size, *flags, round_trip_ms=10, rate=0):
        super().__init__(size, *flags)
        self.shape, self.links = (round_trip_ms, rate), {}

    def kvd(self, n):
        if n not in self.links:
            self.links[n] = Link(self, *self.shape, ports=[self.port(n)])
        return [*super().kvd(n), "--advertise", self.links[n].addresses]

    def carried(self):
        return sum(sum(link.carried()) for link in self.links.values())

    def terms(self):
        """The term of each group at each store."""
        return {(n, group.group_id): group.term for n in self.processes
                for group in Caller(self.address(n)).call("Cluster.Status").groups}
