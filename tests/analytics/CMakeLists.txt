# Imports, tables and queries on real stores.
kvd_python_tests(atomic_import file_reading import kvctl_sql pipe questions standing tables types)
