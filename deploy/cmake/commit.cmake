# kvd_describe_commit(SOURCE_DIR): sets KVD_COMMIT, such as "7f2fab7" or "7f2fab7-dirty", and KVD_COMMIT_TIME, such as
# "20260301143000" (UTC). Both are empty unless SOURCE_DIR is a git checkout.
function(kvd_describe_commit SOURCE_DIR)
  set(COMMIT "")
  set(TIME "")
  if(EXISTS ${SOURCE_DIR}/.git)
    set(IN_SOURCE WORKING_DIRECTORY ${SOURCE_DIR} OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
    execute_process(COMMAND git describe --always --dirty --exclude=* OUTPUT_VARIABLE COMMIT ${IN_SOURCE})
    execute_process(COMMAND ${CMAKE_COMMAND} -E env TZ=UTC git log -1 --format=%cd --date=format-local:%Y%m%d%H%M%S
      OUTPUT_VARIABLE TIME ${IN_SOURCE})
  endif()
  set(KVD_COMMIT "${COMMIT}" PARENT_SCOPE)
  set(KVD_COMMIT_TIME "${TIME}" PARENT_SCOPE)
endfunction()

# cmake -DSOURCE_DIR=... -DVERSION=... -DOUTPUT=... -P commit.cmake: defines the constants of proto/foundation/version/version.h in OUTPUT,
# which is rewritten only if they have changed.
if(CMAKE_SCRIPT_MODE_FILE STREQUAL CMAKE_CURRENT_LIST_FILE)
  kvd_describe_commit(${SOURCE_DIR})
  file(CONFIGURE OUTPUT ${OUTPUT} CONTENT [[
#include "proto/foundation/version/version.h"
const char kvd::kProgramVersion[] = "${VERSION}";
const char kvd::kProgramCommit[] = "${KVD_COMMIT}";
]])
endif()
