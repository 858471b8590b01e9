"""Go's clientv3, its recipes and Kubernetes' requests on three stores: the tests in clients/.

  go_client_test.py [-test.run PATTERN]
"""
import sys
import tempfile

import cluster
import go_programs

with tempfile.TemporaryDirectory() as directory:
    program = go_programs.build("clients", directory)
    with cluster.tested(3, progress_ms=200) as tested:
        go_programs.run_on(tested, program, "-test.v", "-test.timeout=8m", *sys.argv[1:])
