# Imports, tables and queries on real stores.
kvd_python_tests(added_columns atomic_import cells collection_input drift drop file_reading import kvctl_sql
                 meaning pipe questions remote_input stale_views standing tables templates types)
