"""A stand-in for the kubelets of all nodes. It runs each pod's first container as a process with
its own network, mounts and process IDs, and executes its probes and its hook preStop.

It has no images: a name stands for a folder with kvd's programs. It enforces no resource limits.
"""
import base64
import contextlib
import http.client
import itertools
import os
import pathlib
import re
import signal
import socket
import ssl
import subprocess
import sys
import threading
import time

from stores import run, until

CORE = "/api/v1/namespaces/default"
PROBES = ("startupProbe", "readinessProbe", "livenessProbe")
NUMBERS = itertools.count(2)


def enter_namespaces():
    """Restarts this program with a private network, /etc and /var/lib."""
    if os.environ.get("KVD_TEST_PODS") != "1":
        os.execvpe("unshare", ["unshare", "--net", "--mount", *sys.orig_argv],
                   {**os.environ, "KVD_TEST_PODS": "1"})
    run("sh", "-ec", """mount -t tmpfs none /run; mount -t tmpfs none /var/lib
        cp -a /etc /run/etc; mount --bind /run/etc /etc; rm -f /etc/resolv.conf /etc/hosts
        echo 127.0.0.1 localhost >/etc/hosts; mkdir -p /etc/kvd/tls /var/lib/kvd
        ip link set lo up; ip link add pods type bridge
        ip address add 10.99.0.1/16 dev pods; ip link set pods up""")


class Pod(threading.Thread):
    def __init__(self, kubelet, manifest):
        super().__init__(daemon=True)
        self.kubelet, self.manifest, self.spec = kubelet, manifest, manifest["spec"]
        self.name, self.node = manifest["metadata"]["name"], self.spec["nodeName"]
        self.container = self.spec["containers"][0]
        self.address = f"10.99.0.{next(NUMBERS)}"
        self.process = self.ready = None
        self.variables = {"PATH": "/mnt:/usr/bin:/bin"}
        fields = {"metadata.name": self.name, "metadata.namespace": "default",
                  "spec.nodeName": self.node}
        for one in self.container["env"]:
            self.variables[one["name"]] = (self.expand(one["value"]) if "value" in one else
                                           fields[one["valueFrom"]["fieldRef"]["fieldPath"]])

    def expand(self, text):
        return re.sub(r"\$\((\w+)\)", lambda match: self.variables.get(match[1], match[0]), text)

    def as_user(self):
        user = self.spec["securityContext"]
        return ["setpriv", f"--reuid={user['runAsUser']}", f"--regid={user['runAsGroup']}",
                "--clear-groups", "--nnp", "env", "-i", "-C", self.container["workingDir"],
                *map("=".join, self.variables.items())]

    def folder_of(self, name):
        volume = next(one for one in self.spec["volumes"] if one["name"] == name)
        claim = volume.get("persistentVolumeClaim", {}).get("claimName")
        folder = self.kubelet.home / (claim or f"{self.manifest['metadata']['uid']}-{name}")
        folder.mkdir(exist_ok=True)
        os.chown(folder, self.spec["securityContext"]["runAsUser"], -1)
        if secret := volume.get("secret"):
            data = self.kubelet.api.call("GET", f"{CORE}/secrets/{secret['secretName']}")["data"]
            for file, text in data.items():
                (folder / file).write_bytes(base64.b64decode(text))
                os.chown(folder / file, 0, self.spec["securityContext"]["fsGroup"])
                os.chmod(folder / file, secret["defaultMode"])
        return folder

    def start_container(self):
        mounts = {"/mnt": self.kubelet.images[self.container["image"]]} | {
            one["mountPath"]: self.folder_of(one["name"]) for one in self.container["volumeMounts"]}
        script = "".join(f"mount --bind {folder} {path}; " for path, folder in mounts.items())
        command = map(self.expand, self.container["command"] + self.container["args"])
        with open(self.kubelet.home / f"{self.name}.log", "ab") as log:
            logger = subprocess.Popen("cat", stdin=subprocess.PIPE, stdout=log)
        with logger.stdin as output:
            os.fchown(output.fileno(), self.spec["securityContext"]["runAsUser"], -1)
            process = subprocess.Popen(
                ["unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc",
                 "sh", "-ec",
                 f"read link; ip link set lo up; ip address add {self.address}/16 dev $link; "
                 f'ip link set $link up; {script} exec "$@"', "sh", *self.as_user(), *command],
                stdin=subprocess.PIPE, stdout=output, stderr=output)
        threading.Thread(target=logger.wait, daemon=True).start()
        children = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
        self.init, link = int(until(children.read_text, interval=0.01)), f"pod{next(NUMBERS)}"
        mac = "02:00:00:00:00:" + f"{int(self.address.split('.')[3]):02x}"
        run("ip", "link", "add", link, "master", "pods", "up", "type", "veth",
            "peer", "name", "eth0", "address", mac, "netns", self.init)
        with process.stdin:
            process.stdin.write(b"eth0\n")
        self.process, self.failures, self.due = process, dict.fromkeys(PROBES, 0), {}
        self.started = False

    def running(self):
        return self.process is not None and self.process.poll() is None

    def signal(self, number):
        if self.running():
            with contextlib.suppress(ProcessLookupError):
                os.kill(self.init, number)

    def enter(self):
        """The beginning of `kubectl exec`."""
        return ["nsenter", "-t", str(self.init), "-n", "-m", "-p", *self.as_user()]

    def passes(self, probe):
        ports = {one["name"]: one["containerPort"] for one in self.container["ports"]}
        try:
            if "exec" in probe:
                return subprocess.run([*self.enter(), *probe["exec"]["command"]], check=False,
                                      capture_output=True, stdin=subprocess.DEVNULL,
                                      timeout=probe["timeoutSeconds"]).returncode == 0
            if "tcpSocket" in probe:
                port = ports[probe["tcpSocket"]["port"]]
                socket.create_connection((self.address, port), 1).close()
                return True
            with contextlib.closing(http.client.HTTPSConnection(
                    self.address, ports[probe["httpGet"]["port"]], timeout=probe["timeoutSeconds"],
                    context=ssl._create_unverified_context())) as connection:
                connection.request("GET", probe["httpGet"]["path"])
                return connection.getresponse().status == 200
        except (OSError, subprocess.TimeoutExpired):
            return False

    def probe(self):
        for name in PROBES[1:] if self.started else PROBES[:1]:
            probe = self.container[name]
            if time.monotonic() < self.due.get(name, 0):
                continue
            self.due[name] = time.monotonic() + probe["periodSeconds"]
            self.failures[name] = 0 if self.passes(probe) else self.failures[name] + 1
            failed = self.failures[name] >= probe["failureThreshold"]
            self.started |= self.failures[name] == 0
            if name != "readinessProbe":
                if failed:
                    self.signal(signal.SIGKILL)
            elif failed or self.failures[name] == 0:
                self.report(ready=not failed)

    def report(self, ready, phase="Running"):
        if ready != self.ready:
            self.ready = ready
            now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
            condition = {"type": "Ready", "status": str(ready), "lastTransitionTime": now}
            self.kubelet.api.status("PATCH", f"{CORE}/pods/{self.name}/status", {"status": {
                "phase": phase, "podIP": self.address, "conditions": [condition]}})

    def deleted(self):
        return "deletionTimestamp" in self.manifest["metadata"] or self.kubelet.closed

    def run(self):
        has_image = self.container["image"] in self.kubelet.images
        self.report(False, "Running" if has_image else "Pending")
        while not self.deleted():
            if {self.name, self.node} & self.kubelet.down:
                self.signal(signal.SIGKILL)
            if self.running():
                self.probe()
            else:
                self.report(False)
                time.sleep(1)
                if has_image and not {self.name, self.node} & self.kubelet.down:
                    self.start_container()
            time.sleep(0.2)
        self.terminate()

    def terminate(self):
        end = time.monotonic() + self.spec["terminationGracePeriodSeconds"]

        def outlast(process):
            while process.poll() is None and time.monotonic() < end and not self.kubelet.closed:
                time.sleep(0.1)
        if self.running():
            hook = self.container.get("lifecycle", {}).get("preStop")
            if hook and not self.kubelet.closed:
                outlast(subprocess.Popen([*self.enter(), *hook["exec"]["command"]]))
            self.signal(signal.SIGTERM)
            outlast(self.process)
            self.signal(signal.SIGKILL)
            self.process.wait()
        self.kubelet.api.status("DELETE", f"{CORE}/pods/{self.name}", {"gracePeriodSeconds": 0})


class Kubelet(contextlib.ExitStack):
    def __init__(self, api, images):
        super().__init__()
        self.api, self.images, self.home = api, images, api.home / "pods"
        self.home.mkdir()
        self.pods = {}  # by name
        self.down = set()  # the pods and nodes whose containers must not run
        self.closed = False
        self.thread = threading.Thread(target=self.follow, daemon=True)
        self.thread.start()
        self.callback(self.stop)

    def stop(self):
        self.closed = True
        for thread in (self.thread, *self.pods.values()):
            thread.join()

    def follow(self):
        while not self.closed:
            listed = {one["metadata"]["name"]: one for one in
                      self.api.call("GET", f"{CORE}/pods")["items"] if "nodeName" in one["spec"]}
            pods = {}
            for name, manifest in listed.items():
                pod = self.pods.get(name)
                if pod is None or pod.manifest["metadata"]["uid"] != manifest["metadata"]["uid"]:
                    pod = Pod(self, manifest)
                    pod.start()
                pod.manifest, pods[name] = manifest, pod
            self.pods = pods
            self.publish_names()
            time.sleep(0.3)

    def publish_names(self):
        """As the DNS of a headless service that includes pods which are not ready."""
        text, hosts = "127.0.0.1 localhost kubernetes.default.svc\n", pathlib.Path("/etc/hosts")
        if self.api.status("GET", f"{CORE}/services/kvd") == 200:
            text += "".join(f"{pod.address} {name}.kvd.default.svc\n{pod.address} kvd.default.svc\n"
                            for name, pod in self.pods.items())
        if text != hosts.read_text():
            hosts.with_name("hosts.new").write_text(text)
            hosts.with_name("hosts.new").replace(hosts)
