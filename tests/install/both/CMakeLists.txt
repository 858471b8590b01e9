# A program that uses the installed client library and messages that it generates from the installed protocol.
cmake_minimum_required(VERSION 4.4)
project(kvd_both LANGUAGES CXX)
find_package(kvd REQUIRED COMPONENTS static)
find_program(GRPC_PLUGIN grpc_cpp_plugin REQUIRED)
get_target_property(PROTO kvd::proto_files INTERFACE_INCLUDE_DIRECTORIES)
set(GENERATED)
foreach(M common kv)
  list(APPEND GENERATED ${M}.pb.cc ${M}.grpc.pb.cc)
endforeach()
list(TRANSFORM GENERATED PREPEND ${CMAKE_CURRENT_BINARY_DIR}/kvd/v1/)
add_custom_command(
  OUTPUT ${GENERATED}
  COMMAND protobuf::protoc -I ${PROTO} --cpp_out=. --grpc_out=. --plugin=protoc-gen-grpc=${GRPC_PLUGIN}
    kvd/v1/common.proto kvd/v1/kv.proto
  WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
add_library(program OBJECT main.cc ${GENERATED})
target_include_directories(program PRIVATE ${CMAKE_CURRENT_BINARY_DIR})
target_link_libraries(program PRIVATE kvd::client gRPC::grpc++ protobuf::libprotobuf)
add_executable(both_shared $<TARGET_OBJECTS:program>)
target_link_libraries(both_shared PRIVATE kvd::client gRPC::grpc++ protobuf::libprotobuf)
add_executable(both_static $<TARGET_OBJECTS:program>)
target_link_libraries(both_static PRIVATE kvd::client_static gRPC::grpc++ protobuf::libprotobuf)
