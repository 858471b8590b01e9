# Applies the optimisation levels of units.cmake, link-time optimisation and profiles to the product. Nothing here depends
# on KVD_TESTS: the tests run the objects that users get.
set_target_properties(kvd kvctl kvd_grpc PROPERTIES KVD_LEVEL COLD)
set_target_properties(kvd_proto kvd_etcd_proto PROPERTIES KVD_LEVEL WARM)
# Without the installed libraries: users link those with compilers of their own.
set(OPTIMISED ${PRODUCT_LIBRARIES} kvd_proto kvd_etcd_proto kvd_grpc kvd kvctl)
foreach(TARGET ${OPTIMISED})
  get_target_property(LEVEL ${TARGET} KVD_LEVEL)
  if(NOT LEVEL OR (KVD_LTO AND NOT LEVEL STREQUAL "LOOPS"))
    set(LEVEL HOT)
  endif()
  # Code for programs alone reaches its thread-local variables, such as that of the fault points, in one instruction.
  set_target_properties(${TARGET} PROPERTIES KVD_LEVEL ${LEVEL} POSITION_INDEPENDENT_CODE OFF)
  target_compile_options(${TARGET} PRIVATE ${KVD_OPTIMISE_${LEVEL}})
  # A profile is recorded before the link-time passes, which would only make the instrumented build slow.
  if(KVD_LTO AND NOT KVD_PROFILE STREQUAL "generate")
    set_target_properties(${TARGET} PROPERTIES INTERPROCEDURAL_OPTIMIZATION ON)
  endif()
  # A profile fits only the same source paths, and ccache would rewrite them in one of the two builds.
  if(KVD_PROFILE)
    set_target_properties(${TARGET} PROPERTIES CXX_COMPILER_LAUNCHER "${KVD_UNCACHED_LAUNCHER}")
  endif()
  # gcc writes a profile beside each object file, and reads it there.
  if(KVD_PROFILE STREQUAL "generate")
    target_compile_options(${TARGET} PRIVATE -fprofile-generate -fprofile-update=prefer-atomic)
    target_link_options(${TARGET} PRIVATE -fprofile-generate)
  elseif(KVD_PROFILE STREQUAL "use")
    target_compile_options(${TARGET} PRIVATE -fprofile-use -fprofile-correction -Wno-missing-profile)
  endif()
endforeach()

set(WHOLE ${PRODUCT_LIBRARIES} kvd_grpc kvd-worker kvd_mapreduce_sdk kvd_client_objects)
# The files that later versions of protoc generate have further static names in common.
if(Protobuf_VERSION VERSION_LESS 3.22)
  list(APPEND WHOLE kvd_proto kvd_etcd_proto)
endif()
foreach(TARGET ${WHOLE})
  kvd_compile_together(${TARGET})
endforeach()

# The linker keeps the first copy of a template, so the best optimised objects come first. A program's own main file is
# small, and shares no template with them that matters.
if(KVD_UNITY AND NOT KVD_LTO)
  foreach(PROGRAM kvd kvctl)
    kvd_own_dependencies(${PROGRAM} LIBRARIES)
    foreach(WANTED LOOPS HOT WARM COOL)
      foreach(LIBRARY ${LIBRARIES})
        get_target_property(LEVEL ${LIBRARY} KVD_LEVEL)
        if(LEVEL STREQUAL WANTED AND LIBRARY IN_LIST OPTIMISED)
          target_sources(${PROGRAM} PRIVATE $<TARGET_OBJECTS:${LIBRARY}>)
        endif()
      endforeach()
    endforeach()
  endforeach()
endif()
