# Jobs between the protocol and plain values. No gRPC.
kvd_library(kvd_job_messages
  SRCS catalog_messages.cc recipe.cc spec_messages.cc status_messages.cc
  HDRS messages.h recipe.h
  DEPS kvd_jobs kvd_proto absl::statusor
  PRIVATE_DEPS kvd_dataflow kvd_job_tables kvd_vocabulary absl::strings)
