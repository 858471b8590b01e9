"""Runs docs/operations with the packages of the build that KVD_BIN is in. Needs root."""
import re
import shutil
import subprocess

import yaml

from machines import Machines, make_base
from stores import BIN, SOURCE, run, until

STORES = ["kvd1", "kvd2", "kvd3"]
ADDRESSES = {name: f"10.74.80.{n}" for n, name in enumerate([*STORES, "solo", "operator"], 1)}
HOSTS = "".join(f"{address} {name} kvd-{n}.kvd.default.svc\n"
                for n, (name, address) in enumerate(ADDRESSES.items()))
TOOLS = ["binutils", "libc6-dev", "make", "kubernetes-client"]
# apt also installs this recommendation of the package kvd.
PROFILER = "libgoogle-perftools4"
# In this order: each page continues with the cluster that the previous one has left.
PAGES = ["cluster", "tls", "users", "local-backups", "recovery", "upgrade"]
BLOCK = re.compile(r"^```shell\n# on (.*)\n((?:.*\n)+?)```", re.MULTILINE)


def set_up(machines):
    packages = machines.home / "packages"
    run("cpack", "-B", packages, cwd=BIN.parent)
    run("cpack", "-B", packages / "new", "-R", "99", cwd=BIN.parent)
    run(SOURCE / "deploy/build-archive.sh", BIN.parent, packages)
    make_base([*TOOLS, PROFILER, *(run("dpkg-deb", "-f", file, "Depends").strip()
                                   for file in packages.glob("*.deb"))])
    for name, address in ADDRESSES.items():
        machines.boot(name, address, HOSTS)
        shutil.copytree(packages, machines.home / name / "root", dirs_exist_ok=True,
                        ignore=shutil.ignore_patterns("_CPack*"))


def await_three_replicas(machines):
    until(lambda: len(re.findall(r" ok$", machines.shell("kvd1", "kvctl verify", code=None),
                                 re.MULTILINE)) >= 6, 120)


def manual_sections():
    """The sections of PAGES, in order. No other page may have a block for a machine."""
    texts = {page.stem: page.read_text() for page in (SOURCE / "docs/operations").glob("*.md")}
    assert {name for name, text in texts.items() if BLOCK.search(text)} == set(PAGES)
    return [section for name in PAGES for section in texts[name].split("\n## ")]


def follow_manual(machines):
    for section in manual_sections():
        blocks = BLOCK.findall(section)
        for names, script in blocks:
            for name in names.split():
                print(f"{section.splitlines()[0]}: {name}", flush=True)
                machines.shell(name, script)
        if blocks and name != "solo":
            await_three_replicas(machines)
    machines.shell("kvd2", "apt-get install -y --allow-downgrades ./kvd_*.deb")
    await_three_replicas(machines)
    assert machines.shell("kvd1", "kvctl get shop/stock").strip() == "7"


def use_and_purge(machines):
    shutil.copytree(SOURCE / "client/examples/cpp", machines.home / "solo/root/example")
    run(SOURCE / "tests/tools/copy_toolchain.sh", machines.home / "solo")
    machines.shell("solo", f"""
        systemd-analyze verify kvd.service
        systemd-analyze security --offline=true --threshold=20 /lib/systemd/system/kvd.service
        systemctl reload kvd
        echo 'function map(key, value) emit(key, value) end' >copy.lua
        kvctl job run --map lua:copy.lua --input prefix:greeting | grep hello
        grep SIGHUP /var/log/kvd/kvd.log
        apt-get install -y ./libkvd-dev_*.deb {' '.join(TOOLS)}
        cmake -S example -B built; cmake --build built --target example
        built/example 127.0.0.1:7480
        apt-get purge -y kvd kvctl libkvd-dev
        test -e /var/lib/kvd/KVD
        test -z "$(find /etc /usr /var/log -name '*kvd*' -o -name '*kvctl*')" """)


def start_pod(machines, name, pod, container):
    """Runs the container's command as Kubernetes would. Gives the beginning of `kubectl exec`."""
    variables = {"POD": pod, "NAMESPACE": "default", "NODE": name}

    def expand(text):
        return re.sub(r"\$\((\w+)\)", lambda match: variables[match[1]], text)
    for variable in container["env"]:
        variables.setdefault(variable["name"], expand(variable.get("value", "")))
    inside = [*machines.enter(name), *map("=".join, variables.items()), "setpriv", "--reuid=748",
              "--regid=748", "--clear-groups", "--nnp", "env", "-C", container["workingDir"]]
    command = [expand(word) for word in container["command"] + container["args"]]
    nsenter = machines.enter_context(
        subprocess.Popen(inside + command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))
    # The store must end before its machine. A shutdown stops all processes with SIGSTOP; nsenter
    # then stops too and never reaps the store, for which the shutdown waits without end.
    machines.callback(run, "pkill", "-KILL", "-P", nsenter.pid, code=None)
    return inside


def run_pods(machines):
    shutil.copytree(SOURCE / "deploy/kubernetes", machines.home / "solo/root/kubernetes")
    rendered = yaml.safe_load_all(machines.shell("solo", "kubectl kustomize kubernetes"))
    container, = (one["spec"]["template"]["spec"]["containers"][0]
                  for one in rendered if one["kind"] == "StatefulSet")
    build = re.search(r"^RUN \S+ ((?:.*\\\n)*.*)",
                      (SOURCE / "deploy/container/Containerfile").read_text(), re.MULTILINE)[1]
    machines.shell("operator", "kvctl cert issue certs --stores '*.kvd.default.svc'")
    machines.shell("kvd1", "export KVCTL_CONNECT=kvd-0.kvd.default.svc:7480")
    for name in STORES:
        machines.shell(name, f"""systemctl stop kvd; rm -r /var/lib/kvd /etc/kvd/tls
            apt-get purge -y kvd kvctl; ln -s /root /packages
            ({build})
            mkdir -p /etc/kvd; scp -r operator:certs/store-all.kvd.default.svc /etc/kvd/tls
            chown -R 748 /etc/kvd/tls""")
    pods = [start_pod(machines, name, f"kvd-{n}", container) for n, name in enumerate(STORES)]
    run(*pods[0], "kvd", "--init", "--data-dir", "store")
    await_three_replicas(machines)
    run(*pods[2], "kvctl", "put", "k", "v")


if __name__ == "__main__":
    with Machines() as all_machines:
        for step in (set_up, follow_manual, use_and_purge, run_pods):
            step(all_machines)
            print(f"passed: {step.__name__}", flush=True)
