find_path(KVD_LUA_INCLUDE lua.hpp PATH_SUFFIXES lua5.4 REQUIRED)
find_library(KVD_LUA liblua5.4.a REQUIRED)

# Of what runs in the sandbox, to be named behind kvd_options: the check of vptr looks at memory through a
# pipe, which is not allowed there; and TSan, whose runtime wants more, has nothing to find in one thread.
add_library(kvd_guest_options INTERFACE)
if(KVD_SANITIZE MATCHES "undefined")
  target_compile_options(kvd_guest_options INTERFACE -fno-sanitize=vptr)
elseif(KVD_SANITIZE MATCHES "thread")
  target_compile_options(kvd_guest_options INTERFACE -fno-sanitize=thread)
  target_link_options(kvd_guest_options INTERFACE -fno-sanitize=thread)
endif()

# The worker's side, and the SDK: one archive that needs nothing but the C++ library, so that a worker
# program of one's own is a file and no more.
file(GLOB SDK_SOURCES CONFIGURE_DEPENDS guest/*.cc protocol/*.cc)
add_library(kvd_mapreduce_sdk STATIC ${SDK_SOURCES})
target_include_directories(kvd_mapreduce_sdk
  PUBLIC $<BUILD_INTERFACE:${PROJECT_SOURCE_DIR}/mapreduce/include> $<INSTALL_INTERFACE:include>
  PRIVATE ${PROJECT_SOURCE_DIR})
target_compile_features(kvd_mapreduce_sdk PUBLIC cxx_std_20)
target_link_libraries(kvd_mapreduce_sdk PRIVATE $<BUILD_INTERFACE:kvd_options>
  $<BUILD_INTERFACE:kvd_guest_options>)
set_target_properties(kvd_mapreduce_sdk PROPERTIES OUTPUT_NAME kvd_mapreduce EXPORT_NAME mapreduce)
install(TARGETS kvd_mapreduce_sdk EXPORT kvdTargets)
install(FILES ${PROJECT_SOURCE_DIR}/mapreduce/include/kvd/mapreduce.h
  DESTINATION ${CMAKE_INSTALL_INCLUDEDIR}/kvd)

file(GLOB LUA_SOURCES CONFIGURE_DEPENDS lua/*.cc)
add_executable(kvd-worker ${LUA_SOURCES})
target_include_directories(kvd-worker PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(kvd-worker SYSTEM PRIVATE ${KVD_LUA_INCLUDE})
target_link_libraries(kvd-worker PRIVATE kvd_mapreduce_sdk ${KVD_LUA} m kvd_options kvd_guest_options)
# What Lua asks the C library for: see lua/lua_numbers.cc.
target_link_options(kvd-worker PRIVATE
  -Wl,--wrap=time -Wl,--wrap=clock -Wl,--wrap=snprintf -Wl,--wrap=__snprintf_chk)
if(NOT KVD_SANITIZE)
  target_link_options(kvd-worker PRIVATE -static $<$<CXX_COMPILER_ID:GNU>:-no-pie>)
endif()
set_target_properties(kvd-worker PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
install(TARGETS kvd-worker RUNTIME COMPONENT server)
