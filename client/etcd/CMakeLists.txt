# Copies a live etcd or a snapshot file into kvd's keyspace of etcd's API.
kvd_library(kvd_etcd_import
  SRCS bolt_reader.cc etcd_snapshot.cc generic_call.cc input_file.cc kvd_snapshot.cc lease_renewer.cc live_copy.cc source.cc target.cc
       wal_reader.cc wal_tail.cc
  HDRS bolt_reader.h generic_call.h input_file.h lease_renewer.h live_copy.h message_fields.h snapshots.h source.h target.h
       wal_reader.h wal_tail.h
  DEPS kvd_etcd_proto kvd_store_calls
  PRIVATE_DEPS kvd_tls kvd_vocabulary absl::flat_hash_map OpenSSL::Crypto)
target_compile_options(kvd_etcd_import PRIVATE ${KVD_BUILD_FAST})
