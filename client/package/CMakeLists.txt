# The client library as it is installed: shared, and as an archive. It has the messages of the protocol for
# itself. They are generated for Protobuf's lite runtime, which registers no file by its name: a program that
# generates the same messages would otherwise abort at its start.
set(GEN ${CMAKE_CURRENT_BINARY_DIR}/gen)
file(MAKE_DIRECTORY ${GEN})
set(PROTO ${PROJECT_SOURCE_DIR}/proto)
set(MESSAGES common kv cluster routing jobs access bulk monitor)
set(SERVICES kv cluster jobs access bulk monitor)
set(GENERATED)
foreach(M ${MESSAGES})
  set(OUT ${GEN}/kvd/v1/${M}.pb.h ${GEN}/kvd/v1/${M}.pb.cc)
  set(GRPC_OUT)
  if(M IN_LIST SERVICES)
    list(APPEND OUT ${GEN}/kvd/v1/${M}.grpc.pb.h ${GEN}/kvd/v1/${M}.grpc.pb.cc)
    set(GRPC_OUT --grpc_out=${GEN} --plugin=protoc-gen-grpc=${KVD_GRPC_PLUGIN})
  endif()
  add_custom_command(
    OUTPUT ${OUT}
    COMMAND ${KVD_PROTOC} -I ${PROTO} --cpp_out=lite:${GEN} ${GRPC_OUT} ${PROTO}/kvd/v1/${M}.proto
    COMMAND ${CMAKE_COMMAND} -P ${CMAKE_CURRENT_SOURCE_DIR}/own_namespace.cmake ${OUT}
    DEPENDS ${PROTO}/kvd/v1/${M}.proto own_namespace.cmake)
  list(APPEND GENERATED ${OUT})
endforeach()
# The files that later versions of protoc generate have static names in common.
if(Protobuf_VERSION VERSION_GREATER_EQUAL 3.22)
  set_source_files_properties(${GENERATED} PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endif()

set(SRCS foundation/base/check.cc foundation/encoding/bytes.cc foundation/encoding/crc32c.cc foundation/encoding/utf8.cc
  foundation/names/host_port.cc foundation/runtime/grpc/channel.cc foundation/runtime/grpc/cq_loop.cc
  foundation/runtime/grpc/cq_loop_helping.cc foundation/runtime/random_id.cc
  foundation/runtime/running_loop.cc foundation/tls/pem.cc foundation/tls/tls_files.cc
  items/items.cc network/grpc/grpc_network.cc network/grpc/transfer_probe.cc types/error.cc types/page_token.cc types/row_block.cc)
list(TRANSFORM SRCS PREPEND ${PROTO}/)
file(GLOB_RECURSE LIBRARY CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/client/lib/*.cc)
add_library(kvd_client_objects OBJECT ${SRCS} ${LIBRARY} ${GENERATED})
target_include_directories(kvd_client_objects PRIVATE ${PROJECT_SOURCE_DIR} ${PROJECT_SOURCE_DIR}/client/include)
find_path(KVD_NLOHMANN_JSON nlohmann/json.hpp REQUIRED)
target_include_directories(kvd_client_objects SYSTEM PRIVATE ${GEN} ${KVD_NLOHMANN_JSON})
set(NEEDS gRPC::grpc++ OpenSSL::SSL protobuf::libprotobuf Threads::Threads absl::any_invocable absl::hash absl::strings absl::time)
target_link_libraries(kvd_client_objects PRIVATE absl::status absl::statusor ${NEEDS} kvd_options)
target_compile_options(kvd_client_objects PRIVATE ${KVD_OPTIMISE_HOT})

add_library(kvd_client_shared SHARED $<TARGET_OBJECTS:kvd_client_objects>)
add_library(kvd_client_static STATIC $<TARGET_OBJECTS:kvd_client_objects>)
foreach(LIBRARY kvd_client_shared kvd_client_static)
  target_include_directories(${LIBRARY} INTERFACE $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/client/include>
    $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
  target_compile_features(${LIBRARY} PUBLIC cxx_std_20)
  target_link_libraries(${LIBRARY} PUBLIC absl::status absl::statusor PRIVATE ${NEEDS}
    $<BUILD_INTERFACE:${KVD_ISAL}> $<INSTALL_INTERFACE:isal> $<BUILD_INTERFACE:kvd_options>)
  set_target_properties(${LIBRARY} PROPERTIES OUTPUT_NAME kvd_client LINKER_LANGUAGE CXX)
endforeach()
target_link_options(kvd_client_shared PRIVATE -Wl,--version-script=${CMAKE_CURRENT_SOURCE_DIR}/exports.map)
# clang links the runtime of a sanitizer only into programs.
if(NOT KVD_SANITIZE)
  target_link_options(kvd_client_shared PRIVATE -Wl,--no-undefined)
endif()
# Raised when the layout of a public class changes (tests/released): programs that were built before keep
# the library that they know, and both can be installed.
set(KVD_CLIENT_ABI 0)
set_target_properties(kvd_client_shared PROPERTIES EXPORT_NAME client LINK_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/exports.map
  LIBRARY_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/client
  VERSION ${KVD_CLIENT_ABI}.${PROJECT_VERSION_MINOR}.${PROJECT_VERSION_PATCH} SOVERSION ${KVD_CLIENT_ABI})
set_target_properties(kvd_client_static PROPERTIES EXPORT_NAME client_static)

# The public protocol. Its messages import each other from the target's include directory.
add_library(kvd_proto_files INTERFACE)
target_include_directories(kvd_proto_files INTERFACE $<BUILD_INTERFACE:${PROTO}> $<INSTALL_INTERFACE:${CMAKE_INSTALL_INCLUDEDIR}>)
set_target_properties(kvd_proto_files PROPERTIES EXPORT_NAME proto_files)
file(GLOB PUBLIC_PROTO ${PROTO}/kvd/v1/*.proto)
install(FILES ${PUBLIC_PROTO} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/kvd/v1)

# For projects that take the source with FetchContent.
add_library(kvd::client ALIAS kvd_client_shared)
add_library(kvd::client_static ALIAS kvd_client_static)
add_library(kvd::proto_files ALIAS kvd_proto_files)

set(PACKAGE ${CMAKE_INSTALL_LIBDIR}/cmake/kvd)
install(TARGETS kvd_client_shared kvd_proto_files EXPORT kvdTargets)
install(TARGETS kvd_client_static EXPORT kvdStaticTargets)
install(DIRECTORY ${PROJECT_SOURCE_DIR}/client/include/kvd DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})
install(EXPORT kvdTargets NAMESPACE kvd:: DESTINATION ${PACKAGE})
install(EXPORT kvdStaticTargets NAMESPACE kvd:: DESTINATION ${PACKAGE})
write_basic_package_version_file(${CMAKE_CURRENT_BINARY_DIR}/kvdConfigVersion.cmake
  COMPATIBILITY AnyNewerVersion)
install(FILES kvdConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/kvdConfigVersion.cmake DESTINATION ${PACKAGE})
