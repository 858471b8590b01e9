# Generated code. kvd_proto: messages only; kvd_grpc: the services.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
set(MESSAGES kvd/v1/common kvd/v1/kv kvd/v1/cluster kvd/v1/routing kvd/v1/controller kvd/v1/jobs kvd/internal/v1/raft kvd/internal/v1/store
    kvd/v1/access kvd/v1/monitor kvd/v1/bulk kvd/internal/v1/bulk_store kvd/internal/v1/backup kvd/internal/v1/rules
    kvd/v1/backups kvd/internal/v1/backup_tasks kvd/internal/v1/history kvd/internal/v1/quota kvd/internal/v1/restore
    kvd/v1/standby kvd/internal/v1/replication kvd/internal/v1/standby_control kvd/internal/v1/job_store
    grpc/health/v1/health grpc/reflection/v1alpha/reflection)
# These messages are rare: Protobuf parses and writes them by reflection, and generates less than half of the code.
set(RARE kvd/v1/cluster kvd/v1/controller kvd/v1/access kvd/v1/bulk kvd/internal/v1/bulk_store kvd/internal/v1/rules
    kvd/v1/backups kvd/internal/v1/backup_tasks kvd/internal/v1/restore kvd/v1/standby
    grpc/health/v1/health grpc/reflection/v1alpha/reflection etcd/auth etcd/cluster etcd/election etcd/lock etcd/permission)

# Sets RESULT to protoc's optimisation mode for FILE, which is named without ".proto".
function(kvd_generator_mode FILE RESULT)
  set(${RESULT} speed PARENT_SCOPE)
  if(FILE IN_LIST RARE)
    set(${RESULT} code_size PARENT_SCOPE)
  endif()
endfunction()

set(PB_SRCS)
set(GRPC_SRCS)
foreach(M ${MESSAGES})
  kvd_generator_mode(${M} MODE)
  add_custom_command(
    OUTPUT ${GEN}/${M}.pb.cc ${GEN}/${M}.pb.h ${GEN}/${M}.grpc.pb.cc ${GEN}/${M}.grpc.pb.h
    COMMAND ${KVD_PROTOC} -I ${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${MODE}:${GEN} --grpc_out=${GEN}
            --plugin=protoc-gen-grpc=${KVD_GRPC_PLUGIN} ${CMAKE_CURRENT_SOURCE_DIR}/${M}.proto
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${M}.proto)
  list(APPEND PB_SRCS ${GEN}/${M}.pb.cc)
  list(APPEND GRPC_SRCS ${GEN}/${M}.grpc.pb.cc)
endforeach()
list(REMOVE_ITEM GRPC_SRCS ${GEN}/kvd/v1/common.grpc.pb.cc ${GEN}/kvd/v1/routing.grpc.pb.cc
  ${GEN}/kvd/internal/v1/rules.grpc.pb.cc ${GEN}/kvd/internal/v1/backup.grpc.pb.cc ${GEN}/kvd/internal/v1/bulk_store.grpc.pb.cc
  ${GEN}/kvd/internal/v1/history.grpc.pb.cc ${GEN}/kvd/internal/v1/quota.grpc.pb.cc ${GEN}/kvd/internal/v1/restore.grpc.pb.cc
  ${GEN}/kvd/internal/v1/replication.grpc.pb.cc ${GEN}/kvd/internal/v1/standby_control.grpc.pb.cc
  ${GEN}/kvd/internal/v1/job_store.grpc.pb.cc)

file(GLOB_RECURSE DECLARING CONFIGURE_DEPENDS kvd/*.proto)
add_custom_command(OUTPUT ${GEN}/kvd/methods.h
  COMMAND ${CMAKE_COMMAND} -P ${CMAKE_CURRENT_SOURCE_DIR}/methods.cmake ${GEN}/kvd/methods.h ${DECLARING}
  DEPENDS methods.cmake ${DECLARING})

add_library(kvd_proto STATIC ${PB_SRCS} ${GEN}/kvd/methods.h)
target_include_directories(kvd_proto SYSTEM PUBLIC ${GEN})
target_link_libraries(kvd_proto PUBLIC protobuf::libprotobuf)

# etcd's protocol, apart from kvd's: a program that uses the SDK may link its own copy. No stubs are generated.
set(ETCD_SRCS)
foreach(M etcd/mvcc etcd/kv etcd/watch etcd/lease etcd/cluster etcd/permission etcd/auth etcd/lock etcd/election etcd/import
          kvd/internal/v1/etcd)
  kvd_generator_mode(${M} MODE)
  add_custom_command(
    OUTPUT ${GEN}/${M}.pb.cc ${GEN}/${M}.pb.h
    COMMAND ${KVD_PROTOC} -I ${CMAKE_CURRENT_SOURCE_DIR} --cpp_out=${MODE}:${GEN} ${CMAKE_CURRENT_SOURCE_DIR}/${M}.proto
    DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/${M}.proto)
  list(APPEND ETCD_SRCS ${GEN}/${M}.pb.cc)
endforeach()
add_library(kvd_etcd_proto STATIC ${ETCD_SRCS})
target_include_directories(kvd_etcd_proto SYSTEM PUBLIC ${GEN})
target_link_libraries(kvd_etcd_proto PUBLIC protobuf::libprotobuf)

add_library(kvd_grpc STATIC ${GRPC_SRCS})
target_link_libraries(kvd_grpc PUBLIC kvd_proto gRPC::grpc++)

# The version and the commit. The commit is looked up in every build.
set(VERSION_SOURCE ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(kvd_commit BYPRODUCTS ${VERSION_SOURCE}
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${PROJECT_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${VERSION_SOURCE}
          -P ${PROJECT_SOURCE_DIR}/deploy/cmake/commit.cmake)
add_library(kvd_proto_foundation_version STATIC ${VERSION_SOURCE} foundation/version/version.h)
target_include_directories(kvd_proto_foundation_version PUBLIC ${PROJECT_SOURCE_DIR})
add_dependencies(kvd_proto_foundation_version kvd_commit)

# Checks, identifiers, limits and budgets.
kvd_folder(foundation/base
  DEPS absl::status absl::statusor absl::strings absl::str_format absl::hash absl::cleanup absl::function_ref
       absl::btree absl::inlined_vector absl::span)

# Binary and text encodings, and checksums.
kvd_folder(foundation/encoding DEPS kvd_proto_foundation_base PRIVATE_DEPS ${KVD_ISAL})

# The syntax of network addresses and user names.
kvd_folder(foundation/names DEPS kvd_proto_foundation_encoding)

# Loops, workers, time, randomness, and disk reads that do not block a loop.
kvd_folder(foundation/runtime DEPS kvd_proto_foundation_names absl::any_invocable absl::core_headers Threads::Threads)

# The loop on gRPC's completion queue, and all channels.
kvd_folder(foundation/runtime/grpc DEPS kvd_proto_foundation_runtime gRPC::grpc++)

# Certificates and keys, for stores and clients.
kvd_folder(foundation/tls DEPS kvd_proto_foundation_runtime_grpc OpenSSL::SSL)

# Encryption at rest, for the databases and the files of jobs.
kvd_folder(foundation/encryption DEPS absl::statusor PRIVATE_DEPS kvd_proto_foundation_runtime OpenSSL::Crypto)

# The syntax of sizes, rates and durations in options.
kvd_folder(foundation/units DEPS absl::statusor absl::time PRIVATE_DEPS kvd_proto_foundation_encoding)

# The layout of the programs' help.
kvd_folder(foundation/cli DEPS CLI11::CLI11)

# The values that all modules share. No Protobuf header is visible to their users.
kvd_folder(types DEPS kvd_proto_foundation_names absl::time PRIVATE_DEPS kvd_proto ${KVD_ISAL})

# The keys, the definition and the index entries of a collection.
kvd_folder(collection DEPS kvd_proto_types PRIVATE_DEPS absl::int128)

# The operations of the Kv service, and the fields that their requests and responses share.
kvd_folder(items DEPS kvd_proto kvd_proto_types)

# The interface through which the requests of clients and stores reach a store.
kvd_folder(network DEPS kvd_proto kvd_proto_foundation_runtime)

# That interface on gRPC's Pipeline streams.
kvd_folder(network/grpc
  DEPS kvd_proto_network kvd_grpc kvd_proto_foundation_runtime_grpc
  PRIVATE_DEPS kvd_proto_items kvd_proto_types)

# The format of backups, and their targets.
kvd_folder(archive
  DEPS kvd_proto kvd_proto_types kvd_proto_foundation_encryption kvd_proto_foundation_runtime
  PRIVATE_DEPS OpenSSL::Crypto xxhash zstd)

# For programs, not libraries: how all of a process waits.
try_compile(KVD_STEADY_WAIT SOURCES ${CMAKE_CURRENT_SOURCE_DIR}/foundation/runtime/steady_wait/steady_wait.cc
  COMPILE_DEFINITIONS -DKVD_STEADY_WAIT_CHECK LINK_LIBRARIES absl::synchronization)
if(KVD_STEADY_WAIT)
  add_library(kvd_steady_wait OBJECT foundation/runtime/steady_wait/steady_wait.cc)
  target_link_libraries(kvd_steady_wait PRIVATE absl::synchronization kvd_options)
else()
  message(WARNING "proto/foundation/runtime/steady_wait/steady_wait.cc does not compile with this Abseil, and is left out: "
    "setting the wall clock back will delay gRPC's timers")
  add_library(kvd_steady_wait INTERFACE)
endif()
