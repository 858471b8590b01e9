# Concatenates test files into one translation unit. Each gets a namespace of its own inside its `namespace kvd...`, so
# that their fixtures and constants may have the same names.
#
#   cmake -P join.cmake OUTPUT FILE...
cmake_path(GET CMAKE_CURRENT_LIST_DIR PARENT_PATH ROOT)
math(EXPR LAST "${CMAKE_ARGC} - 1")
set(JOINED "")
foreach(I RANGE 4 ${LAST})
  file(READ "${CMAKE_ARGV${I}}" CODE)
  file(RELATIVE_PATH NAME "${ROOT}" "${CMAKE_ARGV${I}}")
  string(MAKE_C_IDENTIFIER "${NAME}" SCOPE)
  string(REGEX REPLACE "\n(namespace kvd[a-z_:]*) {\n" "\n\\1::${SCOPE} {\n" CODE "${CODE}")
  string(APPEND JOINED "#line 1 \"${NAME}\"\n${CODE}")
endforeach()
file(WRITE "${CMAKE_ARGV3}" "${JOINED}")
