"""Cuts the links between the nodes of a cluster, while clients still reach every node.

The test runs in a network namespace of its own. Each node has its number as its group id, by which
nftables knows the node that has opened a connection to another node's peer port.
"""
import os
import subprocess
import sys

from stores import run

SKIPPED = 77  # the exit code that ctest reports as a skipped test
inside = os.environ.get("KVD_TEST_NAMESPACE") == "1"


def enter_namespace():
    """Starts this program anew in a network namespace, unless it is in one."""
    if inside:
        run("ip", "link", "set", "lo", "up")
        return
    if subprocess.run(["unshare", "--net", "true"], check=False).returncode != 0:
        print("skipped: cutting links needs a network namespace, and so root")
        sys.exit(SKIPPED)
    os.execvpe("unshare", ["unshare", "--net", *sys.orig_argv],
               {**os.environ, "KVD_TEST_NAMESPACE": "1"})


def as_node(n):
    """The words to put before the command of node `n`."""
    return ["setpriv", f"--regid={n}", "--keep-groups"] if inside else []


def mark(opener, listener):
    return opener * 256 + listener


def prepare(cluster):
    """Marks the connections between the nodes, also those that are open already."""
    marking = "".join(
        f"meta skgid {a} tcp dport {cluster.peer_port(b)} ct mark set {mark(a, b)}\n"
        for a in cluster.nodes() for b in cluster.nodes() if a != b)
    run("nft", "-f", "-", text=f"""add table ip links
        delete table ip links
        table ip links {{
            set cut {{ type mark; }}
            counter dropped {{}}
            chain output {{ type filter hook output priority 0; {marking} }}
            chain input {{ type filter hook input priority 0
                ct mark @cut counter name dropped drop
            }}
        }}""")


def cut(cluster, n):
    """Drops all packets between node `n` and the other nodes."""
    marks = ",".join(f"{mark(n, m)},{mark(m, n)}" for m in cluster.nodes() if m != n)
    run("nft", "add", "element", "ip", "links", "cut", f"{{{marks}}}")


def heal():
    run("nft", "flush", "set", "ip", "links", "cut")
    counter = run("nft", "reset", "counter", "ip", "links", "dropped")
    assert "packets 0 " not in counter, "the cut has dropped no packet"
