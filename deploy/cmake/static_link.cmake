# Links kvd, kvctl and the benchmark to the archives of gRPC, Protobuf, Abseil and RocksDB where all are installed. Direct
# calls between these libraries and jemalloc save a tenth of a store's CPU time. Loading the shared libraries would take most
# of a short kvctl command; its imports and restores need jemalloc because they allocate on one thread and free on another.
# A sanitizer has its own allocator and needs shared libraries.
find_library(KVD_JEMALLOC jemalloc)
if(KVD_SANITIZE OR NOT KVD_JEMALLOC OR NOT KVD_STATIC)
  set(KVD_JEMALLOC "")
endif()
get_target_property(ABSEIL_LIBRARY absl::base LOCATION)
cmake_path(GET ABSEIL_LIBRARY PARENT_PATH ARCHIVE_FOLDER)
file(GLOB KVD_ARCHIVES ${ARCHIVE_FOLDER}/libabsl_*.a)
foreach(ARCHIVE grpc++ grpc gpr upb address_sorting protobuf rocksdb)
  list(APPEND KVD_ARCHIVES ${ARCHIVE_FOLDER}/lib${ARCHIVE}.a)
  if(NOT KVD_JEMALLOC OR NOT EXISTS ${ARCHIVE_FOLDER}/lib${ARCHIVE}.a)
    set(KVD_STATIC OFF)
  endif()
endforeach()

# kvd_link_statically(TARGET): call it after the executable's own libraries are named. The linker finds the archives first,
# and drops the shared libraries behind them as unneeded.
function(kvd_link_statically TARGET)
  if(NOT KVD_STATIC)
    target_link_libraries(${TARGET} PRIVATE ${KVD_JEMALLOC})
    return()
  endif()
  kvd_own_dependencies(${TARGET} OWN)
  set(FILES)
  foreach(LIBRARY ${OWN})
    get_target_property(TYPE ${LIBRARY} TYPE)
    if(TYPE STREQUAL "STATIC_LIBRARY")
      list(APPEND FILES $<TARGET_FILE:${LIBRARY}>)
    endif()
  endforeach()
  target_link_options(${TARGET} PRIVATE -Wl,--as-needed ${KVD_WRAP_CRC32C})
  target_link_libraries(${TARGET} PRIVATE -Wl,--start-group ${FILES} ${KVD_ARCHIVES} -Wl,--end-group
    ${KVD_JEMALLOC} ${KVD_ARCHIVE_NEEDS})
endfunction()

set(KVD_ARCHIVE_NEEDS bz2 gflags lz4 snappy zstd z cares re2 ssl crypto)
if(KVD_STATIC)
  # raft/rocks/fast_crc32c.h replaces a function of RocksDB's. If RocksDB has none of this name and type, its own is used.
  set(CRC32C_SYMBOL _ZN7rocksdb6crc32c6ExtendEjPKcm)
  execute_process(COMMAND ${CMAKE_NM} --defined-only ${ARCHIVE_FOLDER}/librocksdb.a COMMAND grep -c " T ${CRC32C_SYMBOL}$"
    OUTPUT_VARIABLE DEFINITIONS OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  if(DEFINITIONS EQUAL 1)
    set(KVD_WRAP_CRC32C -Wl,--wrap=${CRC32C_SYMBOL})
  endif()
endif()
