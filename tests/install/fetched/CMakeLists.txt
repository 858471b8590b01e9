# Takes the SDK from the git repository KVD_URL, as docs/guides/cpp.md shows.
cmake_minimum_required(VERSION 4.4)
project(fetched CXX)
add_executable(app ../../../client/examples/cpp/main.cc)

include(FetchContent)
set(KVD_SDK_ONLY ON)
FetchContent_Declare(kvd GIT_REPOSITORY ${KVD_URL} GIT_TAG main)
FetchContent_MakeAvailable(kvd)
target_link_libraries(app PRIVATE kvd::client)
