"""Minimal Debian machines with systemd, on a bridge in a network namespace of the test's own."""
import contextlib
import os
import pathlib
import subprocess
import tempfile

from stores import SOURCE, run, until

BASE = SOURCE / ".build/debian-root"
ENVIRONMENT = ["PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/root",
               "DEBIAN_FRONTEND=noninteractive"]


def make_base(packages):
    """The machines have no way out: `packages` are downloaded for them, and not installed."""
    if not (BASE / "done").exists():
        run("rm", "-rf", "--one-file-system", BASE)
        subprocess.run(["debootstrap", "--variant=minbase", "--include=systemd-sysv,iproute2,"
                        "openssh-server,ca-certificates", "bookworm", BASE], check=True,
                       stdout=subprocess.DEVNULL)
        run("chroot", BASE, "sh", "-ec", """mkdir -p /root/.ssh; cd /root/.ssh
            ssh-keygen -q -t ed25519 -N '' -f id_ed25519; cp id_ed25519.pub authorized_keys
            echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >known_hosts
            rm /etc/hostname; : >/etc/machine-id; touch /done""")
    run("cp", "-L", "/etc/hosts", "/etc/resolv.conf", BASE / "etc")
    run("chroot", BASE, "apt-get", "update")
    run("chroot", BASE, "apt-get", "satisfy", "-y", "--download-only", *packages)


class Machines(contextlib.ExitStack):
    def __init__(self):
        super().__init__()
        self.home = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(prefix="kvd-")))
        self.init = {}
        self.switch = self.namespace("switch")
        run("ip", "-n", self.switch, "link", "add", "switch", "up", "type", "bridge")

    def namespace(self, name):
        name = f"kvd-{os.getpid()}-{name}"
        run("ip", "netns", "add", name)
        self.callback(run, "ip", "netns", "delete", name)
        return name

    def boot(self, name, address, hosts):
        root, network = self.home / name, self.namespace(name)
        run("cp", "-a", BASE, root)
        (root / "etc/hosts").write_text("127.0.0.1 localhost\n" + hosts)
        (root / "etc/resolv.conf").write_text("")
        run("ip", "-n", self.switch, "link", "add", "name", name, "up", "master", "switch",
            "type", "veth", "peer", "name", "eth0", "netns", network)
        run("ip", "-n", network, "address", "add", f"{address}/24", "dev", "eth0")
        for link in ("lo", "eth0"):
            run("ip", "-n", network, "link", "set", link, "up")
        # With --keep-unit each machine needs a cgroup to begin in.
        script = ""
        for kind in (["-t", "cgroup2"], ["-O", "name=systemd"]):
            for mount in run("findmnt", "-nfo", "TARGET", *kind, code=None).split():
                os.mkdir(f"{mount}/{network}")
                self.callback(run, "find", f"{mount}/{network}", "-depth", "-type", "d", "-delete")
                script += f"echo $$ >{mount}/{network}/cgroup.procs; "
        machine = self.enter_context(subprocess.Popen(
            ["sh", "-c", script + 'exec "$@"', "sh", "systemd-nspawn",
             "--quiet", "--boot", "--register=no", "--keep-unit", "--console=passive",
             "--resolv-conf=off", "--link-journal=no", "--directory", root,
             f"--network-namespace-path=/run/netns/{network}"],
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
        self.callback(machine.terminate)
        self.init[name] = until(
            lambda: run("pgrep", "-x", "-P", machine.pid, "systemd", code=None).strip())
        until(lambda: self.shell(name, "systemctl is-active ssh", code=None) == "active\n")

    def enter(self, name):
        """The beginning of a command line that runs on the machine."""
        return ["nsenter", "--all", "--target", self.init[name], "env", "-i", *ENVIRONMENT]

    def shell(self, name, script, **options):
        """Variables that a script exports stay for the next one."""
        return run(*self.enter(name), "bash", "-ec",
                   f"cd; touch .exports; . ./.exports\n{script}\nexport -p >~/.exports", **options)
