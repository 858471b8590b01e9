# Registers tests with CTest: each runs under tools/launch.py, with the share of the machine that needs.txt gives it.

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS needs.txt)
file(STRINGS needs.txt NEEDS REGEX "^[a-z]")
foreach(LINE ${NEEDS})
  separate_arguments(FIELDS UNIX_COMMAND "${LINE}")
  list(POP_FRONT FIELDS NAME)
  set(KVD_NEEDS_OF_${NAME} ${FIELDS})
endforeach()

# kvd_add_test(NAME NAME COMMAND WORD... [WORKING_DIRECTORY FOLDER]): as add_test().
function(kvd_add_test)
  cmake_parse_arguments(PARSE_ARGV 0 ARG "" "NAME;WORKING_DIRECTORY" COMMAND)
  list(POP_FRONT ARG_COMMAND PROGRAM)
  if(TARGET ${PROGRAM})
    set(PROGRAM ${CMAKE_CROSSCOMPILING_EMULATOR} $<TARGET_FILE:${PROGRAM}>)
  endif()
  if(NOT ARG_WORKING_DIRECTORY)
    set(ARG_WORKING_DIRECTORY ${CMAKE_CURRENT_BINARY_DIR})
  endif()
  add_test(NAME ${ARG_NAME} WORKING_DIRECTORY ${ARG_WORKING_DIRECTORY}
    COMMAND ${KVD_PYTHON} -I -S ${PROJECT_SOURCE_DIR}/tests/tools/launch.py ${PROJECT_BINARY_DIR} ${ARG_NAME}
            ${PROGRAM} ${ARG_COMMAND})
  cmake_language(EVAL CODE "cmake_language(DEFER CALL kvd_complete_test ${ARG_NAME})")
endfunction()

# Runs after the folder has set the test's own properties.
function(kvd_complete_test NAME)
  # The launcher ends a test that hangs, after it has recorded the stacks.
  get_test_property(${NAME} TIMEOUT SECONDS)
  if(NOT SECONDS)
    set(SECONDS 1500)
  endif()
  # The limits are meant for a build without sanitizers.
  if(KVD_SANITIZE)
    math(EXPR SECONDS "${SECONDS} * 4")
  endif()
  set_property(TEST ${NAME} APPEND PROPERTY ENVIRONMENT KVD_TEST_TIMEOUT=${SECONDS})
  math(EXPR SECONDS "${SECONDS} + 120")
  set(NEEDS ${KVD_NEEDS_OF_${NAME}})
  get_test_property(${NAME} LABELS LABELS)
  if(NOT NEEDS AND "unit" IN_LIST LABELS)
    set(NEEDS 1 4)
  elseif(NOT NEEDS)
    set(NEEDS 5 2)
  endif()
  list(POP_FRONT NEEDS DURATION QUARTERS)
  set_tests_properties(${NAME} PROPERTIES TIMEOUT ${SECONDS} COST ${DURATION} PROCESSORS ${QUARTERS})
endfunction()
