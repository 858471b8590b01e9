# The target kvd_options, with the warnings and sanitizers of all code of this project, and the levels of optimisation.
add_library(kvd_options INTERFACE)
# The analyses behind these warnings take time, and only developers act on them.
if(KVD_TESTS OR KVD_WERROR)
  target_compile_options(kvd_options INTERFACE -Wall -Wextra -Wno-missing-field-initializers)
endif()
# Messages that name a source file then don't depend on where it was compiled.
target_compile_options(kvd_options INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/=)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # False alarms of gcc 12 on std::string concatenation (GCC bug 105651).
  target_compile_options(kvd_options INTERFACE -Wno-restrict)
endif()
if(KVD_WERROR)
  target_compile_options(kvd_options INTERFACE -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_compile_options(kvd_options INTERFACE -Wthread-safety)
endif()
if(KVD_SANITIZE)
  target_compile_options(kvd_options INTERFACE -fsanitize=${KVD_SANITIZE} -fno-omit-frame-pointer)
  # A finding aborts the program: a test that continued would pass.
  target_compile_options(kvd_options INTERFACE -fno-sanitize-recover=all)
  target_link_options(kvd_options INTERFACE -fsanitize=${KVD_SANITIZE})
endif()
if(KVD_FUZZ)
  target_compile_options(kvd_options INTERFACE -fsanitize=fuzzer-no-link)
endif()

# For code in which requests and records spend little time: it compiles a third faster.
set(KVD_BUILD_FAST $<$<CONFIG:Release>:-O1>)
# With -fPIC alone, gcc inlines no function that has external linkage, not even within its own file.
set(KVD_BUILD_WELL $<$<CONFIG:Release>:-O2> -fno-semantic-interposition)
