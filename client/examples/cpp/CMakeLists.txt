# A project of its own: what a user of the installed kvd writes.
#   cmake -S client/examples/cpp -B /tmp/example -DCMAKE_PREFIX_PATH=PREFIX && cmake --build /tmp/example
cmake_minimum_required(VERSION 4.4)
project(kvd_example LANGUAGES CXX)
find_package(kvd REQUIRED)
add_executable(example main.cc)
target_link_libraries(example PRIVATE kvd::client)
# A job over the stored data.
add_executable(word_count word_count.cc)
target_link_libraries(word_count PRIVATE kvd::client)
# Transactions, leases and watches, each in a program of its own.
foreach(PROGRAM cache index leader stock workers)
  add_executable(${PROGRAM} ${PROGRAM}.cc connect.h)
  target_link_libraries(${PROGRAM} PRIVATE kvd::client)
endforeach()
