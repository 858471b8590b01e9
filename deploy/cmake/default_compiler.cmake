# Selects clang 19 if it is installed and the caller has named no compiler: it builds kvd faster than gcc does. This file
# must be included before project().
if(CMAKE_SOURCE_DIR STREQUAL CMAKE_CURRENT_SOURCE_DIR AND NOT CMAKE_CXX_COMPILER AND NOT DEFINED ENV{CXX}
    AND NOT CMAKE_TOOLCHAIN_FILE)
  find_program(KVD_CLANG clang++-19)
  if(KVD_CLANG)
    set(CMAKE_CXX_COMPILER ${KVD_CLANG} CACHE FILEPATH "C++ compiler")
  endif()
endif()
