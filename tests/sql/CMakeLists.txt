# Tests of SQL queries: docs/internals/testing/testing-sql.md.
add_subdirectory(values)

add_executable(run_sql run_sql.cc)
target_link_libraries(run_sql PRIVATE kvd_mapreduce_sql kvd_mapreduce_sql_executor kvd_mapreduce_sql_values kvd_options)
set_target_properties(run_sql PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)

kvd_python_tests(sql_differential sql_golden sql_mutation sql_shares sql_skew sql_statements sql_tpch)
