# find_package(kvd): kvd::client, kvd::mapreduce (for worker programs), kvd::proto_files.
# find_package(kvd COMPONENTS static): kvd::client_static too.
include(CMakeFindDependencyMacro)
find_dependency(absl)
include(${CMAKE_CURRENT_LIST_DIR}/kvdTargets.cmake)
if("static" IN_LIST kvd_FIND_COMPONENTS)
  find_dependency(Threads)
  find_dependency(OpenSSL)
  find_dependency(Protobuf)
  find_dependency(gRPC CONFIG)
  include(${CMAKE_CURRENT_LIST_DIR}/kvdStaticTargets.cmake)
  set(kvd_static_FOUND ON)
endif()
