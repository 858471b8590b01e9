# Writes the source files of the compilation units that unity.cmake has listed in BUILD/units/list.cmake. It runs before
# every build, and rewrites only the files whose contents change.
#
#   cmake -DSOURCE=... -DBUILD=... -P write_units.cmake
cmake_minimum_required(VERSION 4.4)

# The files that differ from the last commit. A tree without git history has none.
set(EDITED)
if(EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git --no-optional-locks status --porcelain --no-renames --untracked-files=all -- *.cc
    WORKING_DIRECTORY ${SOURCE} OUTPUT_VARIABLE STATUS ERROR_QUIET)
  string(REGEX MATCHALL "[^ \n]+\\.cc" EDITED "${STATUS}")
endif()

# Sets RESULT to the code that stands for FILE in a unit. No absolute path appears in it, so that all checkouts and presets
# share the entries of the compiler cache.
function(code_of FILE RESULT)
  string(MAKE_C_IDENTIFIER "${FILE}" SCOPE)
  if(FILE MATCHES "_test\\.cc$")
    # Each test file gets a namespace of its own, so that fixtures and constants may have the same names.
    file(READ ${SOURCE}/${FILE} CODE)
    string(REGEX REPLACE "\n(namespace kvd[a-z_:]*) {\n" "\n\\1::${SCOPE} {\n" CODE "${CODE}")
    set(CODE "#line 1 \"${FILE}\"\n${CODE}")
  elseif(FILE MATCHES "\\.pb\\.cc$" AND NOT FILE MATCHES "\\.grpc\\.pb\\.cc$")
    # Each file of generated messages has two static arrays of the same names.
    set(CODE "#include <google/protobuf/generated_message_reflection.h>
#define schemas schemas${SCOPE}
#define file_default_instances instances${SCOPE}
#include \"${FILE}\"
#undef schemas
#undef file_default_instances\n")
  else()
    set(CODE "#include \"${FILE}\"\n")
  endif()
  set(${RESULT} "${CODE}" PARENT_SCOPE)
endfunction()

function(write_if_changed FILE CODE)
  if(EXISTS ${FILE})
    file(READ ${FILE} PRESENT)
    if(PRESENT STREQUAL CODE)
      return()
    endif()
  endif()
  file(WRITE ${FILE} "${CODE}")
endfunction()

# unit(NAME FILE...): NAME.cc gets the committed files, and NAME_edited.cc the others.
function(unit NAME)
  set(COMMITTED_CODE "")
  set(EDITED_CODE "")
  foreach(FILE ${ARGN})
    code_of(${FILE} CODE)
    if(FILE IN_LIST EDITED)
      string(APPEND EDITED_CODE "${CODE}")
    else()
      string(APPEND COMMITTED_CODE "${CODE}")
    endif()
  endforeach()
  write_if_changed(${BUILD}/units/${NAME}.cc "${COMMITTED_CODE}")
  write_if_changed(${BUILD}/units/${NAME}_edited.cc "${EDITED_CODE}")
endfunction()

include(${BUILD}/units/list.cmake)
