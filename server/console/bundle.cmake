# Bundles the web console with esbuild, and compiles the result into the library kvd_console_assets.
set(WEB ${CMAKE_CURRENT_LIST_DIR}/web)
set(BUNDLE ${CMAKE_CURRENT_BINARY_DIR}/console_bundle)
find_program(KVD_ESBUILD esbuild HINTS ${WEB}/node_modules/.bin NO_CMAKE_FIND_ROOT_PATH)
find_path(KVD_NODE_MODULES react-dom/client.js PATHS ${WEB}/node_modules /usr/share/nodejs NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)

if(KVD_ESBUILD AND KVD_NODE_MODULES)
  set(BUILD_BUNDLE
    COMMAND ${CMAKE_COMMAND} -E env NODE_PATH=${KVD_NODE_MODULES} ${KVD_ESBUILD} ${WEB}/src/console.tsx
            --bundle --minify --target=es2020 --log-level=warning --outdir=${BUNDLE}
    COMMAND ${CMAKE_COMMAND} -E copy ${WEB}/src/index.html ${WEB}/src/icon.svg ${BUNDLE})
else()
  message(WARNING "kvd is built without the web console's pages. For them, run `npm ci` in ${WEB}, and configure again.")
  set(BUILD_BUNDLE)
  file(WRITE ${BUNDLE}/index.html "This kvd was built without the web console. The HTTP API is available.\n")
endif()

file(GLOB_RECURSE WEB_SOURCES CONFIGURE_DEPENDS ${WEB}/src/*)
add_custom_command(OUTPUT ${BUNDLE}.cc ${BUILD_BUNDLE}
  COMMAND ${CMAKE_COMMAND} -DBUNDLE=${BUNDLE} -P ${CMAKE_CURRENT_LIST_DIR}/embed.cmake
  DEPENDS ${WEB_SOURCES} ${CMAKE_CURRENT_LIST_DIR}/embed.cmake VERBATIM)
kvd_library(kvd_console_assets SRCS ${BUNDLE}.cc)
