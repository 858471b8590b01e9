find_path(KVD_LUA_INCLUDE lua.hpp PATH_SUFFIXES lua5.4 REQUIRED)
find_library(KVD_LUA liblua5.4.a REQUIRED)

# What both sides speak. These need the C++ library only: they are in the SDK's archive too.
set(PROTOCOL_SRCS protocol.cc system_calls.cc)
set(PROTOCOL_HDRS protocol.h system_calls.h)

# The store's side: processes, and user code in them as functions of a job.
kvd_library(kvd_worker_host
  SRCS ${PROTOCOL_SRCS} answer.cc guest_functions.cc guest_session.cc guest_session_errors.cc host_channel.cc launch.cc
       file_rules.cc native_workers.cc pipe_command.cc pipe_map.cc worker_process.cc
  HDRS ${PROTOCOL_HDRS} answer.h guest_functions.h guest_session.h host_channel.h launch.h native_workers.h worker_process.h
       file_rules.h pipe_command.h pipe_map.h
  DEPS kvd_mapreduce_function kvd_runtime absl::status absl::statusor
  PRIVATE_DEPS kvd_vocabulary absl::strings)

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
add_library(kvd_mapreduce_sdk STATIC ${PROTOCOL_SRCS} ${PROTOCOL_HDRS} guest.cc guest.h guest_port.cc guest_port.h
  native_guest.cc sandbox.cc sandbox.h ${PROJECT_SOURCE_DIR}/mapreduce/include/kvd/mapreduce.h)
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

add_executable(kvd-worker worker_main.cc lua_guest.cc lua_guest.h lua_memory.cc lua_memory.h lua_numbers.cc
  lua_parsers.cc lua_parsers.h lua_state.cc lua_state.h)
target_include_directories(kvd-worker PRIVATE ${PROJECT_SOURCE_DIR})
target_include_directories(kvd-worker SYSTEM PRIVATE ${KVD_LUA_INCLUDE})
target_link_libraries(kvd-worker PRIVATE kvd_mapreduce_sdk ${KVD_LUA} m kvd_options kvd_guest_options)
# What Lua asks the C library for: see lua_numbers.cc.
target_link_options(kvd-worker PRIVATE
  -Wl,--wrap=time -Wl,--wrap=clock -Wl,--wrap=snprintf -Wl,--wrap=__snprintf_chk)
if(NOT KVD_SANITIZE)
  target_link_options(kvd-worker PRIVATE -static -no-pie)
endif()
set_target_properties(kvd-worker PROPERTIES RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}/bin)
install(TARGETS kvd-worker RUNTIME COMPONENT server)
