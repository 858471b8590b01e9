# Table descriptors in jobs: those of the input become parameters, the output gets its own. Pure.
kvd_library(kvd_job_tables
  SRCS input_tables.cc output_tables.cc table_map.cc
  HDRS input_tables.h output_tables.h table_map.h
  DEPS kvd_jobs kvd_dataflow kvd_vocabulary
  PRIVATE_DEPS kvd_query_syntax)
