# Several users on one cluster.
kvd_python_tests(delegation quotas sharing)
