"""The kinds of steps, one module for each feature."""
from steps import (access, backups, bulk, cluster, etcd, history, jobs, keys,  # noqa: F401
                   leases, python, recipes, tables, watches)
