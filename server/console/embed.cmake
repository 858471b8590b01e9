# Writes BUNDLE.cc, which defines FindAsset (assets.h) for the text files in the directory BUNDLE.
set(CODE "#include \"server/console/assets.h\"\nstd::string_view kvd::console::FindAsset(std::string_view name) {\n")
file(GLOB NAMES RELATIVE ${BUNDLE} ${BUNDLE}/*)
foreach(NAME ${NAMES})
  file(READ ${BUNDLE}/${NAME} TEXT)
  string(APPEND CODE "  if (name == \"${NAME}\") return R\"kvd_asset(${TEXT})kvd_asset\";\n")
endforeach()
file(WRITE ${BUNDLE}.cc "${CODE}  return {};\n}\n")
