# Several users on one cluster.
kvd_python_tests(delegation leaks queue_quota quotas sharing)
