# Puts generated code of kvd.v1 into an inline namespace of the client library's own. Code that uses it
# reads as before, and its symbols are others than those of a program that generates the same messages.
#
#   cmake -P own_namespace.cmake FILE...
math(EXPR LAST "${CMAKE_ARGC} - 1")
foreach(I RANGE 3 ${LAST})
  set(FILE "${CMAKE_ARGV${I}}")
  file(READ "${FILE}" CODE)
  string(REPLACE "\nnamespace v1 {\n" "\nnamespace v1 {\ninline namespace sdk {\n" CODE "${CODE}")
  string(REPLACE "\n}  // namespace v1\n" "\n}  // namespace sdk\n}  // namespace v1\n" CODE "${CODE}")
  if(NOT CODE MATCHES "inline namespace sdk")
    message(FATAL_ERROR "${FILE}: there is no namespace v1")
  endif()
  file(WRITE "${FILE}" "${CODE}")
endforeach()
