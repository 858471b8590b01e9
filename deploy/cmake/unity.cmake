# Compiles several source files as one unit. Most of the time to compile a file goes into headers and templates that it
# shares with its neighbours. Names in unnamed namespaces must differ within a unit.
#
# A file that differs from the last commit leaves its unit, so that further edits compile only that file. CMake's own
# unity builds cannot do this, and their files hold absolute paths, which defeat the compiler cache in another checkout.

# kvd_compile_together(TARGET [FILES_MAX COUNT] [MATCHING REGEX]): with KVD_UNITY, replaces the target's C++ files, or those
# that match, by units of at most COUNT files. Call it after all sources have been added.
function(kvd_compile_together TARGET)
  cmake_parse_arguments(ARG "" "FILES_MAX;MATCHING" "" ${ARGN})
  if(NOT KVD_UNITY)
    return()
  endif()
  if(NOT ARG_FILES_MAX OR ARG_FILES_MAX GREATER KVD_UNIT_FILES_MAX)
    set(ARG_FILES_MAX ${KVD_UNIT_FILES_MAX})
  endif()
  get_target_property(SOURCES ${TARGET} SOURCES)
  get_target_property(FOLDER ${TARGET} SOURCE_DIR)
  list(FILTER SOURCES INCLUDE REGEX "${ARG_MATCHING}\\.cc$")
  set(MEMBERS)
  foreach(FILE ${SOURCES})
    cmake_path(ABSOLUTE_PATH FILE BASE_DIRECTORY ${FOLDER} NORMALIZE)
    get_source_file_property(SKIPPED ${FILE} TARGET_DIRECTORY ${TARGET} SKIP_UNITY_BUILD_INCLUSION)
    if(SKIPPED)
      continue()
    endif()
    set_source_files_properties(${FILE} TARGET_DIRECTORY ${TARGET} PROPERTIES HEADER_FILE_ONLY ON)
    cmake_path(IS_PREFIX PROJECT_BINARY_DIR ${FILE} GENERATED)
    if(GENERATED)
      cmake_path(RELATIVE_PATH FILE BASE_DIRECTORY ${PROJECT_BINARY_DIR}/units)
    else()
      cmake_path(RELATIVE_PATH FILE BASE_DIRECTORY ${PROJECT_SOURCE_DIR})
    endif()
    list(APPEND MEMBERS ${FILE})
  endforeach()
  if(NOT MEMBERS)
    return()
  endif()

  # The units of a target have about the same number of files.
  list(LENGTH MEMBERS COUNT)
  math(EXPR UNITS "(${COUNT} + ${ARG_FILES_MAX} - 1) / ${ARG_FILES_MAX}")
  foreach(UNIT RANGE 1 ${UNITS})
    math(EXPR FIRST "(${UNIT} - 1) * ${COUNT} / ${UNITS}")
    math(EXPR LENGTH "${UNIT} * ${COUNT} / ${UNITS} - ${FIRST}")
    list(SUBLIST MEMBERS ${FIRST} ${LENGTH} FILES)
    list(JOIN FILES " " FILES)
    set_property(GLOBAL APPEND_STRING PROPERTY KVD_UNIT_LIST "unit(${TARGET}_${UNIT} ${FILES})\n")
    set(WRITTEN ${PROJECT_BINARY_DIR}/units/${TARGET}_${UNIT}.cc ${PROJECT_BINARY_DIR}/units/${TARGET}_${UNIT}_edited.cc)
    set_property(GLOBAL APPEND PROPERTY KVD_UNIT_FILES ${WRITTEN})
    target_sources(${TARGET} PRIVATE ${WRITTEN})
  endforeach()
  target_include_directories(${TARGET} PRIVATE ${PROJECT_SOURCE_DIR})
  add_dependencies(${TARGET} kvd_units)
endfunction()

# kvd_write_units(): writes the units now, and again before every build. Call it after the last kvd_compile_together().
function(kvd_write_units)
  if(NOT KVD_UNITY)
    return()
  endif()
  get_property(LIST GLOBAL PROPERTY KVD_UNIT_LIST)
  get_property(FILES GLOBAL PROPERTY KVD_UNIT_FILES)
  file(WRITE ${PROJECT_BINARY_DIR}/units/list.cmake "${LIST}")
  set(WRITE ${CMAKE_COMMAND} -DSOURCE=${PROJECT_SOURCE_DIR} -DBUILD=${PROJECT_BINARY_DIR}
    -P ${CMAKE_CURRENT_FUNCTION_LIST_DIR}/write_units.cmake)
  execute_process(COMMAND ${WRITE} COMMAND_ERROR_IS_FATAL ANY)
  add_custom_target(kvd_units COMMAND ${WRITE} BYPRODUCTS ${FILES} COMMENT "Looking for edited files" VERBATIM)
endfunction()
