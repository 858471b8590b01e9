"""npm's etcd3 on three stores. The package is installed into a directory that goes at the end."""
import subprocess
import tempfile

import cluster
from go_programs import HERE
from stores import run

with tempfile.TemporaryDirectory() as directory:
    run("npm", "install", "--prefix", directory, "--no-package-lock", "--ignore-scripts",
        "--no-audit", "--no-fund", "etcd3@1.1.2")
    with cluster.tested(3) as tested:
        subprocess.run(["node", HERE / "clients" / "node_client.js"], check=True, timeout=300,
                       env=cluster.ENVIRONMENT | {"KVD_TEST_ENDPOINTS": tested.endpoints(),
                                                  "NODE_PATH": f"{directory}/node_modules"})
