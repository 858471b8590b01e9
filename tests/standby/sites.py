"""Clusters that follow each other."""
import signal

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
