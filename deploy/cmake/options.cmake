# The target kvd_options, with the warnings and sanitizers of all code of this project, and the levels of optimisation.
add_library(kvd_options INTERFACE)
target_compile_options(kvd_options INTERFACE -Wall -Wextra -Wno-missing-field-initializers)
# Messages that name a source file then don't depend on where it was compiled. ccache makes the paths relative.
file(RELATIVE_PATH SOURCE_FROM_BUILD ${CMAKE_BINARY_DIR} ${PROJECT_SOURCE_DIR}/)
target_compile_options(kvd_options INTERFACE -fmacro-prefix-map=${PROJECT_SOURCE_DIR}/= -fmacro-prefix-map=${SOURCE_FROM_BUILD}=)
# Debian's Abseil includes <ciso646>, in which libstdc++ has a #warning.
add_compile_options(-Wno-cpp)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # False alarms of gcc 16 in the destructors of vectors that were made from initializer lists.
  target_compile_options(kvd_options INTERFACE -Wno-free-nonheap-object)
  # The files of a unit are included, so gcc takes their unnamed namespaces for those of a header.
  target_compile_options(kvd_options INTERFACE -Wno-subobject-linkage)
endif()
# Symbol files are found by the build ID, which not every compiler requests by default.
add_link_options(LINKER:--build-id)
if(KVD_WERROR)
  target_compile_options(kvd_options INTERFACE -Werror)
endif()
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_compile_options(kvd_options INTERFACE -Wthread-safety)
  # Since version 18, clang gives some templates other symbols than gcc, which has compiled the system's libraries.
  add_compile_options(-fclang-abi-compat=17)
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

# The flags of the levels in units.cmake. Relative to -O2, clang needs about 0.45 of the time at -O0, 0.7 at -Oz and 0.8 at
# -Os, and no less at -O1. gcc needs two thirds at -O1.
# With -fPIC alone, gcc inlines no function that has external linkage, not even within its own file.
function(kvd_define_level LEVEL CLANG_FLAG GCC_FLAG)
  set(KVD_OPTIMISE_${LEVEL} $<$<CONFIG:Release>:$<IF:$<CXX_COMPILER_ID:Clang>,${CLANG_FLAG},${GCC_FLAG}>>
    $<$<CXX_COMPILER_ID:GNU>:-fno-semantic-interposition> PARENT_SCOPE)
endfunction()
kvd_define_level(COLD -O0 -O1)
kvd_define_level(COOL -Oz -O1)
kvd_define_level(WARM -Os -O2)
kvd_define_level(HOT -O2 -O2)
kvd_define_level(LOOPS -O3 -O3)
