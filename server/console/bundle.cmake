# Bundles the web console with esbuild, and compiles the result into the library kvd_console_assets.
option(KVD_CONSOLE "Build the pages of the web console, with Node.js and packages from npm" ON)
set(WEB ${CMAKE_CURRENT_LIST_DIR}/web)
set(BUNDLE ${CMAKE_CURRENT_BINARY_DIR}/console_bundle)
set(PACKAGES ${CMAKE_CURRENT_BINARY_DIR}/console_packages)

if(KVD_CONSOLE)
  find_program(KVD_NPM npm NO_CMAKE_FIND_ROOT_PATH)
  if(NOT KVD_NPM)
    message(FATAL_ERROR "The web console needs Node.js 26 and npm. Install them, or configure with -DKVD_CONSOLE=OFF.")
  endif()
  # npm refuses a version of Node.js that package.json does not allow.
  set(MANIFESTS ${WEB}/package.json ${WEB}/package-lock.json ${WEB}/.npmrc)
  set(INSTALLED ${PACKAGES}/node_modules/.package-lock.json)
  file(MAKE_DIRECTORY ${PACKAGES})
  add_custom_command(OUTPUT ${INSTALLED}
    COMMAND ${CMAKE_COMMAND} -E copy -t ${PACKAGES} ${MANIFESTS}
    COMMAND ${KVD_NPM} ci --omit=dev --ignore-scripts --no-audit --no-fund --loglevel=error
    DEPENDS ${MANIFESTS} WORKING_DIRECTORY ${PACKAGES} COMMENT "Installing the packages of the web console" VERBATIM)
  set(BUILD_BUNDLE
    COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${PACKAGES}/node_modules ${PACKAGES}/node_modules/.bin/esbuild
            ${WEB}/src/console.tsx --bundle --minify --target=es2020 --log-level=warning --outdir=${BUNDLE}
    COMMAND ${CMAKE_COMMAND} -E copy -t ${BUNDLE} ${WEB}/src/index.html ${WEB}/src/icon.svg)
else()
  set(INSTALLED)
  set(BUILD_BUNDLE
    COMMAND ${CMAKE_COMMAND} -E copy ${CMAKE_CURRENT_LIST_DIR}/no_console.txt ${BUNDLE}/index.html)
endif()

file(GLOB_RECURSE WEB_SOURCES CONFIGURE_DEPENDS ${WEB}/src/*)
add_custom_command(OUTPUT ${BUNDLE}.cc
  COMMAND ${CMAKE_COMMAND} -E rm -rf ${BUNDLE}
  COMMAND ${CMAKE_COMMAND} -E make_directory ${BUNDLE}
  ${BUILD_BUNDLE}
  COMMAND ${CMAKE_COMMAND} -DBUNDLE=${BUNDLE} -P ${CMAKE_CURRENT_LIST_DIR}/embed.cmake
  DEPENDS ${WEB_SOURCES} ${INSTALLED} ${CMAKE_CURRENT_LIST_DIR}/embed.cmake VERBATIM)
kvd_library(kvd_console_assets SRCS ${BUNDLE}.cc)
