# Several users on one cluster.
kvd_python_tests(delegation queue_quota quotas sharing)
