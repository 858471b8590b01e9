# Generated code. kvd_proto: messages only; kvd_grpc: the services.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
set(MESSAGES kvd/v1/common kvd/v1/kv kvd/v1/cluster kvd/v1/routing kvd/v1/controller kvd/v1/jobs kvd/internal/v1/raft kvd/internal/v1/store
    kvd/v1/access kvd/internal/v1/backup kvd/internal/v1/rules grpc/health/v1/health grpc/reflection/v1alpha/reflection)
# These messages are rare: Protobuf parses and writes them by reflection, and generates less than half of the code.
set(RARE kvd/v1/cluster kvd/v1/controller kvd/v1/access kvd/internal/v1/rules grpc/health/v1/health grpc/reflection/v1alpha/reflection
    etcd/auth etcd/cluster etcd/election etcd/lock etcd/permission)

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
  ${GEN}/kvd/internal/v1/rules.grpc.pb.cc ${GEN}/kvd/internal/v1/backup.grpc.pb.cc)

add_library(kvd_proto STATIC ${PB_SRCS})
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

# Each generated file has two static arrays of the same names.
set_target_properties(kvd_proto kvd_etcd_proto PROPERTIES UNITY_BUILD_UNIQUE_ID KVD_FILE UNITY_BUILD_CODE_BEFORE_INCLUDE [[
#define KVD_JOIN(a, b) a##b
#define KVD_OWN(a, b) KVD_JOIN(a, b)
#include <google/protobuf/generated_message_reflection.h>
#define schemas KVD_OWN(schemas_, KVD_FILE)
#define file_default_instances KVD_OWN(instances_, KVD_FILE)]])
add_library(kvd_grpc STATIC ${GRPC_SRCS})
target_link_libraries(kvd_grpc PUBLIC kvd_proto gRPC::grpc++)

# The version and the commit. The commit is looked up in every build.
set(VERSION_SOURCE ${CMAKE_CURRENT_BINARY_DIR}/version.cc)
add_custom_target(kvd_commit BYPRODUCTS ${VERSION_SOURCE}
  COMMAND ${CMAKE_COMMAND} -DSOURCE_DIR=${PROJECT_SOURCE_DIR} -DVERSION=${PROJECT_VERSION} -DOUTPUT=${VERSION_SOURCE}
          -P ${PROJECT_SOURCE_DIR}/deploy/cmake/commit.cmake)
add_library(kvd_version STATIC ${VERSION_SOURCE} version/version.h)
target_include_directories(kvd_version PUBLIC ${PROJECT_SOURCE_DIR})
add_dependencies(kvd_version kvd_commit)

# The small vocabulary every module shares. No protobuf header is visible to its users.
kvd_library(kvd_vocabulary
  SRCS util/check.cc util/bytes.cc util/crc32c.cc util/crc64.cc types/error.cc util/host_port.cc types/output_step.cc types/shard.cc types/table_descriptor.cc util/utf8.cc
  HDRS util/budget.h util/bytes.h types/change_point.h util/check.h types/cluster_identity.h util/codec.h util/crc32c.h util/crc64.h util/csv.h types/disk_state.h types/error.h types/etcd_keyspace.h util/fault_point.h util/files.h util/hex.h util/host_port.h util/ids.h types/key_range.h types/lease_records.h types/recipe_keys.h types/record_machine.h util/limits.h types/output_step.h types/own_keys.h types/request_id.h types/seal.h types/settings.h types/shard.h
       util/split_words.h types/table_descriptor.h types/timestamp.h types/user_names.h util/utf8.h types/permissions_unknown.h
  DEPS absl::status absl::statusor absl::strings absl::hash
  PRIVATE_DEPS kvd_proto ${KVD_ISAL})

# The operations of the Kv service, and what their requests and responses have in common.
kvd_library(kvd_items
  SRCS items/items.cc
  HDRS items/items.h items/kv_operations.h
  DEPS kvd_proto)
