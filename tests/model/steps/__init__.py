"""The kinds of steps, one module for each feature."""
from steps import (access, backups, bulk, cluster, console, etcd, history, jobs,  # noqa: F401
                   keys, leases, python, quotas, recipes, records, schedules, sql, standby,
                   tables, watches)
