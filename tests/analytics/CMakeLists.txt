# Imports, tables and queries on real stores.
kvd_python_tests(atomic_import cells file_reading import kvctl_sql pipe questions standing tables types)
