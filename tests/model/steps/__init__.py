"""The kinds of steps, one module for each feature."""
from steps import (access, backups, cluster, etcd, history, jobs, keys, leases,  # noqa: F401
                   recipes, tables, watches)
