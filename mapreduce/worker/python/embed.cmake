# Compiles the Python worker into the store as one program text, so that a store needs only an interpreter. The module
# kvd.job is the Python package's, so a job behaves the same in the local runner.
set(PROGRAM [=[
import sys, types
def load(name, source):
    module = sys.modules[name] = types.ModuleType(name)
    exec(compile(source, "<kvd>", "exec"), vars(module))
    return module
package = load("kvd", "__path__ = []")
]=])
foreach(MODULE kvd.job worker_port worker_output worker)
  set(FILE ${CMAKE_CURRENT_LIST_DIR}/${MODULE}.py)
  if(MODULE STREQUAL kvd.job)
    set(FILE ${PROJECT_SOURCE_DIR}/client/python/kvd/job.py)
    string(APPEND PROGRAM "package.job = ")
  endif()
  set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${FILE})
  file(READ ${FILE} SOURCE)
  string(APPEND PROGRAM "load('${MODULE}', r'''${SOURCE}''')\n")
endforeach()
file(CONFIGURE OUTPUT python_source.cc @ONLY CONTENT [=[
namespace kvd::mapreduce {
extern const char* const kPythonWorkerSource = R"python(@PROGRAM@sys.modules["worker"].main())python";
}
]=])
kvd_library(kvd_mapreduce_worker_python SRCS ${CMAKE_CURRENT_BINARY_DIR}/python_source.cc)
