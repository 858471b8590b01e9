# The libraries and tools that every part of the build may use. Folders find those that they alone use.
find_package(Threads REQUIRED)
find_package(absl REQUIRED)
# Protobuf 22 and later depend on Abseil, which only their own package file declares. Debian's has no such file.
find_package(Protobuf CONFIG QUIET)
if(NOT Protobuf_FOUND)
  find_package(Protobuf REQUIRED)
endif()
find_package(gRPC CONFIG REQUIRED)
find_package(OpenSSL 3 REQUIRED)
find_library(KVD_ISAL isal REQUIRED)
# Programs rather than imported targets: a cross build runs those of the build machine.
find_program(KVD_PROTOC protoc REQUIRED)
find_program(KVD_GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
if(NOT KVD_SDK_ONLY)
  find_package(RocksDB CONFIG REQUIRED)
  find_package(prometheus-cpp CONFIG REQUIRED)
  find_package(spdlog CONFIG REQUIRED)
  find_package(CLI11 CONFIG REQUIRED)
  find_package(CURL 7.88 REQUIRED)
  find_package(EXPAT REQUIRED)
  # Only headers are used. conda-forge's package of them has no CMake files, and CMake 3.30 deprecates FindBoost.
  find_path(KVD_BOOST_INCLUDE_DIR boost/beast.hpp REQUIRED)
  add_library(kvd_boost INTERFACE)
  target_include_directories(kvd_boost SYSTEM INTERFACE ${KVD_BOOST_INCLUDE_DIR})
endif()

# For programs that redirect gRPC's log.
add_library(kvd_grpc_logging INTERFACE)
if(gRPC_VERSION VERSION_GREATER_EQUAL 1.65)
  target_compile_definitions(kvd_grpc_logging INTERFACE KVD_GRPC_LOGS_THROUGH_ABSEIL)
  target_link_libraries(kvd_grpc_logging INTERFACE absl::log_globals absl::log_initialize absl::log_sink_registry)
endif()
