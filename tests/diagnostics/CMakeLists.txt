# The logs and profiles of real stores.
kvd_python_tests(log profile)
