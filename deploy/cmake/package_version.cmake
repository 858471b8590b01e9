# Read by CPack. The version of a Debian package is VERSION+gitTIME.COMMIT-1~debRELEASE, so that apt takes the package of a
# later commit, or of a later Debian, for an upgrade.
include(${CMAKE_CURRENT_LIST_DIR}/commit.cmake)
kvd_describe_commit(${CMAKE_CURRENT_LIST_DIR}/../..)
set(CPACK_DEBIAN_PACKAGE_VERSION ${CPACK_PACKAGE_VERSION})
if(KVD_COMMIT)
  string(REPLACE "-" "." KVD_COMMIT ${KVD_COMMIT})
  string(APPEND CPACK_DEBIAN_PACKAGE_VERSION "+git${KVD_COMMIT_TIME}.${KVD_COMMIT}")
endif()
cmake_host_system_information(RESULT SYSTEM QUERY DISTRIB_ID)
cmake_host_system_information(RESULT RELEASE QUERY DISTRIB_VERSION_ID)
string(REGEX REPLACE "^debian$" "deb" SYSTEM "${SYSTEM}")
set(CPACK_DEBIAN_PACKAGE_RELEASE "1~${SYSTEM}${RELEASE}")
