# A project of its own: a worker program, as a user of the installed kvd writes it.
#   cmake -S mapreduce/examples/native -B /tmp/words -DCMAKE_PREFIX_PATH=PREFIX && cmake --build /tmp/words
cmake_minimum_required(VERSION 4.4)
project(kvd_words LANGUAGES CXX)
find_package(kvd REQUIRED)
add_executable(words words.cc)
target_link_libraries(words PRIVATE kvd::mapreduce)
