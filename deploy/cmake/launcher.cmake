# The command that runs the compiler: its allocator, and the compiler cache.

# With jemalloc, the compiler is up to a tenth faster. The loader prints an error if it cannot preload the library.
set(KVD_UNCACHED_LAUNCHER ${CMAKE_COMMAND} -E env LD_PRELOAD=libjemalloc.so.2 MALLOC_CONF=thp:always,dirty_decay_ms:-1)
execute_process(COMMAND ${KVD_UNCACHED_LAUNCHER} ${CMAKE_CXX_COMPILER} --version
  RESULT_VARIABLE PRELOAD_STATUS ERROR_VARIABLE PRELOAD_ERROR OUTPUT_QUIET)
if(PRELOAD_STATUS OR PRELOAD_ERROR OR DEFINED ENV{LD_PRELOAD} OR NOT PROJECT_IS_TOP_LEVEL)
  set(KVD_UNCACHED_LAUNCHER "")
endif()

find_program(KVD_CCACHE ccache)
if(KVD_CCACHE AND PROJECT_IS_TOP_LEVEL)
  # Paths in the cache are relative to the checkout, so that all checkouts and presets on a machine share it.
  set(CCACHE_SETTINGS CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_NOHASHDIR=1)
  # ccache takes the headers from the compiler's dependency file, and does not run the preprocessor a second time.
  list(APPEND CCACHE_SETTINGS CCACHE_DEPEND=1)
  # The presets release and tests differ in this flag alone, which does not change an object.
  list(APPEND CCACHE_SETTINGS CCACHE_IGNOREOPTIONS=-Werror)
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env ${CCACHE_SETTINGS} ${KVD_CCACHE})
endif()

list(PREPEND CMAKE_CXX_COMPILER_LAUNCHER ${KVD_UNCACHED_LAUNCHER})
