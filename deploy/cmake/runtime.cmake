# Debian's libstdc++ is older than the compiler's, so kvd and kvctl are installed with a copy of the compiler's library. Static
# linking would put two versions into one process, because Debian's shared libraries load libstdc++ too.
execute_process(COMMAND ${CMAKE_CXX_COMPILER} -print-file-name=libstdc++.so OUTPUT_VARIABLE KVD_CXX_LIBRARY
  OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
file(REAL_PATH ${KVD_CXX_LIBRARY} KVD_CXX_LIBRARY)

# kvd_install_runtime(PROGRAM COMPONENT): each program has its own copy, because each is a Debian package of its own.
function(kvd_install_runtime PROGRAM COMPONENT)
  set(COPY ${PROJECT_BINARY_DIR}/lib/${PROGRAM}/libstdc++.so.6)
  file(MAKE_DIRECTORY ${PROJECT_BINARY_DIR}/lib/${PROGRAM})
  add_custom_command(OUTPUT ${COPY} COMMAND ${CMAKE_STRIP} --strip-debug -o ${COPY} ${KVD_CXX_LIBRARY}
    DEPENDS ${KVD_CXX_LIBRARY} VERBATIM)
  add_custom_target(${PROGRAM}_runtime DEPENDS ${COPY})
  add_dependencies(${PROGRAM} ${PROGRAM}_runtime)
  target_link_options(${PROGRAM} PRIVATE "LINKER:-rpath,$ORIGIN/../lib/${PROGRAM}")
  install(FILES ${COPY} DESTINATION lib/${PROGRAM} COMPONENT ${COMPONENT})
endfunction()
