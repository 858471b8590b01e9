# Imports, tables and queries on real stores.
kvd_python_tests(file_reading import pipe questions standing tables)
