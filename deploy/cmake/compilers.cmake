# How many compilers run at a time in a unity build, and how much memory they take.

# The largest unit needs about this much memory.
set(KVD_COMPILER_MIB 2000)
# gcc collects its garbage less often: it compiles faster, with up to 1 GiB more for each compiler.
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  add_compile_options(--param=ggc-min-heapsize=1048576)
  set(KVD_COMPILER_MIB 3000)
endif()

# One compiler for each core, as far as the memory allows. Ninja would start more compilers than there are cores, which on
# two cores takes 7 % longer.
if(NOT CMAKE_JOB_POOL_COMPILE)
  cmake_host_system_information(RESULT KVD_CORES QUERY NUMBER_OF_LOGICAL_CORES)
  cmake_host_system_information(RESULT KVD_MEMORY_MIB QUERY TOTAL_PHYSICAL_MEMORY)
  math(EXPR KVD_COMPILERS "${KVD_MEMORY_MIB} / ${KVD_COMPILER_MIB}")
  if(KVD_COMPILERS GREATER KVD_CORES)
    set(KVD_COMPILERS ${KVD_CORES})
  endif()
  if(KVD_COMPILERS LESS 1)
    set(KVD_COMPILERS 1)
  endif()
  set_property(GLOBAL APPEND PROPERTY JOB_POOLS kvd_compilers=${KVD_COMPILERS})
  set(CMAKE_JOB_POOL_COMPILE kvd_compilers)
endif()
