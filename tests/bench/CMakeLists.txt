# kvbench: one program for load on kvd and on etcd. gRPC's stubs for etcd's services are generated here alone.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
set(PROTOS kv watch lease)
list(TRANSFORM PROTOS REPLACE "(.+)" "${GEN}/etcd/\\1.grpc.pb.cc" OUTPUT_VARIABLE STUBS)
list(TRANSFORM PROTOS REPLACE "(.+)" "${GEN}/etcd/\\1.grpc.pb.h" OUTPUT_VARIABLE STUB_HEADERS)
list(TRANSFORM PROTOS REPLACE "(.+)" "${PROJECT_SOURCE_DIR}/proto/etcd/\\1.proto")
add_custom_command(
  OUTPUT ${STUBS} ${STUB_HEADERS}
  COMMAND ${KVD_PROTOC} -I ${PROJECT_SOURCE_DIR}/proto --grpc_out=${GEN} --plugin=protoc-gen-grpc=${KVD_GRPC_PLUGIN} ${PROTOS}
  DEPENDS ${PROTOS})
add_library(kvd_bench_etcd STATIC ${STUBS})
target_include_directories(kvd_bench_etcd SYSTEM PUBLIC ${GEN})
target_link_libraries(kvd_bench_etcd PUBLIC gRPC::grpc++ kvd_etcd_proto)

kvd_folder(kvbench MAIN kvbench.cc
  DEPS kvd_client kvd_client_lib_kv kvd_client_tools_admin kvd_bench_etcd CLI11::CLI11)
add_executable(kvbench kvbench/kvbench.cc)
target_link_libraries(kvbench PRIVATE kvd_tests_bench_kvbench absl::synchronization kvd_options)

# The data of the job benchmarks.
add_executable(mapreduce_data mapreduce/data.cc)
target_link_libraries(mapreduce_data PRIVATE kvd_bench_data kvd_options)

# The hot pieces one by one.
find_package(benchmark REQUIRED)
add_executable(micro micro/micro.cc)
target_link_libraries(micro PRIVATE kvd_server_group kvd_server_storage_rocks benchmark::benchmark kvd_options)

# The pages of docs/performance agree with results/.
kvd_add_test(NAME performance_pages_test COMMAND /usr/bin/python3 -B -m unittest -v pages_test
  WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
