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

# kvd_use_system_unwinder(): kvd records stacks in signal handlers. The system's libgcc_s finds a frame without a lock. One
# that was built for a glibc before 2.35, as a compiler's own may be, takes the loader's lock and can deadlock there.
function(kvd_use_system_unwinder)
  set(UNWINDER /lib/${CMAKE_LIBRARY_ARCHITECTURE}/libgcc_s.so.1)
  if(CMAKE_CROSSCOMPILING OR NOT EXISTS ${UNWINDER})
    return()
  endif()
  file(CREATE_LINK ${UNWINDER} ${PROJECT_BINARY_DIR}/lib/kvd/libgcc_s.so.1 SYMBOLIC)
  install(FILES ${PROJECT_BINARY_DIR}/lib/kvd/libgcc_s.so.1 DESTINATION lib/kvd COMPONENT server)
endfunction()
