# kvbench: one program for load on kvd and on etcd. etcd's messages are generated here alone.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN}/tests/bench)
set(ETCD ${GEN}/tests/bench/etcd)
add_custom_command(
  OUTPUT ${ETCD}.pb.cc ${ETCD}.pb.h ${ETCD}.grpc.pb.cc ${ETCD}.grpc.pb.h
  COMMAND protobuf::protoc -I ${PROJECT_SOURCE_DIR} --cpp_out=${GEN} --grpc_out=${GEN}
          --plugin=protoc-gen-grpc=${KVD_GRPC_PLUGIN} ${CMAKE_CURRENT_SOURCE_DIR}/etcd.proto
  DEPENDS etcd.proto)
add_library(kvd_bench_etcd STATIC ${ETCD}.pb.cc ${ETCD}.grpc.pb.cc)
target_include_directories(kvd_bench_etcd SYSTEM PUBLIC ${GEN})
target_link_libraries(kvd_bench_etcd PUBLIC gRPC::grpc++ protobuf::libprotobuf)

kvd_library(kvd_bench
  SRCS generator.cc options.cc report.cc targets.cc usage.cc workload.cc
  HDRS generator.h histogram.h options.h pipeline_target.h report.h servers_flags.h target.h unary_target.h usage.h workload.h
  DEPS kvd_runtime_grpc kvd_client kvd_client_grpc kvd_grpc kvd_bench_etcd CLI11::CLI11)
add_executable(kvbench kvbench.cc)
target_link_libraries(kvbench PRIVATE kvd_bench absl::synchronization kvd_options)
add_executable(move_pauses move_pauses.cc watchers.cc watchers.h)
target_link_libraries(move_pauses PRIVATE kvd_bench kvd_cluster_client kvd_options)
add_executable(lease_bench lease_bench.cc)
target_link_libraries(lease_bench PRIVATE kvd_bench kvd_options)
add_executable(transaction_bench transaction_bench.cc)
target_link_libraries(transaction_bench PRIVATE kvd_bench kvd_client kvd_options)
add_executable(watch_bench watch_bench.cc)
target_link_libraries(watch_bench PRIVATE kvd_bench kvd_options)
add_executable(neighbours neighbours.cc)
target_include_directories(neighbours PRIVATE ${PROJECT_SOURCE_DIR})
target_link_libraries(neighbours PRIVATE kvd_client CLI11::CLI11 kvd_options)

# The data of compare_mapreduce.sh.
add_executable(mapreduce_data mapreduce/data.cc)
target_link_libraries(mapreduce_data PRIVATE kvd_bench_data kvd_options)

# The hot pieces one by one.
find_package(benchmark REQUIRED)
add_executable(micro micro/micro.cc)
target_link_libraries(micro PRIVATE kvd_shard kvd_rocks_engine benchmark::benchmark kvd_options)
