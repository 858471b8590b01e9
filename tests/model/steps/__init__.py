"""The kinds of steps, one module for each feature."""
from steps import (access, backups, cluster, etcd, jobs, keys, leases, recipes,  # noqa: F401
                   tables, watches)
