# The keyspace's replicated state, which a data group applies commands to.
kvd_library(kvd_etcd_state
  SRCS ../group/etcd/command_keys.cc ../group/etcd/command_runner.cc ../group/etcd/keyspace.cc ../group/etcd/keyspace_reader.cc ../group/etcd/range_builder.cc ../group/etcd/range_listing.cc ../group/etcd/transaction.cc ../group/etcd/transaction_choice.cc
  HDRS ../group/etcd/command_keys.h ../group/etcd/command_runner.h ../group/etcd/errors.h ../group/etcd/keyspace.h ../group/etcd/keyspace_reader.h ../group/etcd/lease_clock.h ../group/etcd/range_builder.h ../group/etcd/range_listing.h ../group/etcd/stamp.h ../group/etcd/transaction.h
  DEPS kvd_storage kvd_etcd_proto)

# The services, apart from any transport. query/ is a part of kvd_dispatch.
kvd_library(kvd_etcd_api
  SRCS api/api.cc api/check_request.cc api/copies_service.cc api/keyspace_client.cc api/kv_service.cc api/lease_access.cc api/lease_service.cc api/line.cc
       api/methods.cc api/ranges.cc api/recipes_service.cc api/rights.cc api/watch_hub.cc api/watch_service.cc
  HDRS api/api.h api/call.h api/check_request.h api/keyspace_client.h api/lease_access.h api/line.h api/methods.h api/ranges.h api/rights.h api/services.h api/watch_hub.h
  DEPS kvd_etcd_state kvd_items kvd_access
  PRIVATE_DEPS absl::str_format OpenSSL::Crypto)

# The services about the cluster, and all services on gRPC.
kvd_library(kvd_etcd_services
  SRCS admin/auth_changes.cc admin/auth_service.cc admin/cluster_service.cc admin/keyspace_duty.cc grpc/grpc_services.cc grpc/grpc_stream.cc grpc/grpc_unary.cc
  HDRS admin/auth_changes.h admin/auto_compaction.h admin/keyspace_duty.h admin/store_port.h grpc/grpc_call.h grpc/grpc_services.h
  DEPS kvd_etcd_api kvd_services
  PRIVATE_DEPS kvd_response_batch)

add_subdirectory(gateway)
