# How each library and program of the product is optimised. tests/bench/builds.py compares variants.
set(COLD_LIBRARIES ${PRODUCT_LIBRARIES})
set(COLD_FOLDERS client_kvctl "client_tools_(admin|backup|etcd_import|tables|targets)"
  "mapreduce_(coordinator|messages|runner|tables|worker)"
  "mapreduce_sql(_binder|_logical|_parser|_planner)?$"
  mapreduce_functions_query_syntax proto_foundation_tls "server_(backup_s3|backup_targets|daemon|datadir|demo|etcd_gateway|grpc_backup|health|http)" shardctrler)
list(JOIN COLD_FOLDERS "|" COLD_FOLDERS)
list(FILTER COLD_LIBRARIES INCLUDE REGEX "^kvd_(${COLD_FOLDERS})")
foreach(COLD ${COLD_LIBRARIES} kvd kvctl)
  target_compile_options(${COLD} PRIVATE ${KVD_BUILD_FAST})
endforeach()
# Without the installed libraries: users link those with compilers of their own.
set(OPTIMISED ${PRODUCT_LIBRARIES} kvd_proto kvd_etcd_proto kvd_grpc kvd kvctl)
foreach(TARGET ${OPTIMISED})
  get_target_property(OPTIONS ${TARGET} COMPILE_OPTIONS)
  if(NOT KVD_BUILD_FAST IN_LIST OPTIONS)
    target_compile_options(${TARGET} PRIVATE ${KVD_BUILD_WELL})
  elseif(KVD_LTO)
    list(REMOVE_ITEM OPTIONS ${KVD_BUILD_FAST})
    set_target_properties(${TARGET} PROPERTIES COMPILE_OPTIONS "${OPTIONS};${KVD_BUILD_WELL}")
  endif()
  # A profile is recorded before the link-time passes, which would only make the instrumented build slow.
  if(KVD_LTO AND NOT KVD_PROFILE STREQUAL "generate")
    set_target_properties(${TARGET} PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
  endif()
  # A profile fits only the same source paths, and ccache would rewrite them in one of the two builds.
  if(KVD_PROFILE)
    set_target_properties(${TARGET} PROPERTIES CXX_COMPILER_LAUNCHER "")
  endif()
  # gcc writes a profile beside each object file, and reads it there.
  if(KVD_PROFILE STREQUAL "generate")
    target_compile_options(${TARGET} PRIVATE -fprofile-generate -fprofile-update=prefer-atomic)
    target_link_options(${TARGET} PRIVATE -fprofile-generate)
  elseif(KVD_PROFILE STREQUAL "use")
    target_compile_options(${TARGET} PRIVATE -fprofile-use -fprofile-correction -Wno-missing-profile)
  endif()
endforeach()
# The inner loops of jobs.
foreach(LIBRARY ${PRODUCT_LIBRARIES})
  if(LIBRARY MATCHES "^kvd_mapreduce_(dataflow|functions|sql_executor|sql_expression)" AND NOT LIBRARY IN_LIST COLD_LIBRARIES)
    target_compile_options(${LIBRARY} PRIVATE $<$<CONFIG:Release>:-O3>)
  endif()
endforeach()

# Most of the time to compile a file goes into headers that it shares with its neighbours, so each library is
# compiled as one file. Names in unnamed namespaces must differ within a target.
if(KVD_UNITY)
  set(WHOLE ${OPTIMISED} kvd-worker)
  # The files that later versions of protoc generate have further static names in common.
  if(Protobuf_VERSION VERSION_GREATER_EQUAL 3.22)
    list(REMOVE_ITEM WHOLE kvd_proto kvd_etcd_proto)
  endif()
  set_target_properties(${WHOLE} PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
  set_target_properties(kvd_client_objects PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 6)
  if(KVD_PRECOMPILE)
    include(${CMAKE_CURRENT_LIST_DIR}/precompiled_headers.cmake)
    kvd_precompile(${PRODUCT_LIBRARIES} kvd kvctl kvd_grpc)
  endif()
endif()
