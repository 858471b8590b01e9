# Generated code. kvd_proto: messages only; kvd_grpc: the services.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
set(MESSAGES kvd/v1/common kvd/v1/kv kvd/v1/cluster kvd/v1/routing kvd/v1/controller kvd/v1/jobs kvd/internal/v1/raft kvd/internal/v1/store
    kvd/v1/access kvd/v1/monitor kvd/v1/bulk kvd/internal/v1/bulk_store kvd/internal/v1/backup kvd/internal/v1/rules
    kvd/v1/backups kvd/internal/v1/backup_tasks kvd/internal/v1/history grpc/health/v1/health grpc/reflection/v1alpha/reflection)
# These messages are rare: Protobuf parses and writes them by reflection, and generates less than half of the code.
set(RARE kvd/v1/cluster kvd/v1/controller kvd/v1/access kvd/v1/bulk kvd/internal/v1/bulk_store kvd/internal/v1/rules
    kvd/v1/backups kvd/internal/v1/backup_tasks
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
  ${GEN}/kvd/internal/v1/history.grpc.pb.cc)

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
add_library(kvd_proto_version STATIC ${VERSION_SOURCE} version/version.h)
target_include_directories(kvd_proto_version PUBLIC ${PROJECT_SOURCE_DIR})
add_dependencies(kvd_proto_version kvd_commit)

# Encodings, checksums, identifiers and limits.
kvd_folder(util
  DEPS absl::status absl::statusor absl::strings absl::str_format absl::hash absl::cleanup absl::function_ref
       absl::btree absl::inlined_vector absl::span
  PRIVATE_DEPS ${KVD_ISAL})

# The values that all modules share. No Protobuf header is visible to their users.
kvd_folder(types DEPS kvd_proto_util absl::time PRIVATE_DEPS kvd_proto ${KVD_ISAL})

# The operations of the Kv service, and the fields that their requests and responses share.
kvd_folder(items DEPS kvd_proto PRIVATE_DEPS kvd_proto_types)

# The layout of the programs' help.
kvd_folder(cli DEPS CLI11::CLI11)
