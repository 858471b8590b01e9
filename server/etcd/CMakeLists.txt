# The keyspace's replicated state, which a data group applies commands to.
kvd_library(kvd_etcd_state
  SRCS state/command_keys.cc state/command_runner.cc state/keyspace.cc state/keyspace_reader.cc state/range_builder.cc state/transaction.cc state/transaction_choice.cc
  HDRS state/command_keys.h state/command_runner.h state/errors.h state/keyspace.h state/keyspace_reader.h state/lease_clock.h state/range_builder.h state/stamp.h state/transaction.h
  DEPS kvd_storage kvd_etcd_proto)
