# Copies a live etcd or a snapshot file into kvd's keyspace of etcd's API.
kvd_library(kvd_etcd_import
  SRCS ../tools/etcd_import/bolt_reader.cc ../tools/etcd_import/etcd_snapshot.cc ../tools/etcd_import/generic_call.cc ../tools/etcd_import/input_file.cc ../tools/etcd_import/kvd_snapshot.cc ../tools/etcd_import/lease_renewer.cc ../tools/etcd_import/live_copy.cc ../tools/etcd_import/source.cc ../tools/etcd_import/target.cc
       ../tools/etcd_import/wal_reader.cc ../tools/etcd_import/wal_tail.cc
  HDRS ../tools/etcd_import/bolt_reader.h ../tools/etcd_import/generic_call.h ../tools/etcd_import/input_file.h ../tools/etcd_import/lease_renewer.h ../tools/etcd_import/live_copy.h ../tools/etcd_import/message_fields.h ../tools/etcd_import/snapshots.h ../tools/etcd_import/source.h ../tools/etcd_import/target.h
       ../tools/etcd_import/wal_reader.h ../tools/etcd_import/wal_tail.h
  DEPS kvd_etcd_proto kvd_store_calls
  PRIVATE_DEPS kvd_tls kvd_vocabulary absl::flat_hash_map OpenSSL::Crypto)
target_compile_options(kvd_etcd_import PRIVATE ${KVD_BUILD_FAST})
