// json.decode, csv.decode and csv.encode, for scripts.
#pragma once

#include <lua.hpp>

namespace kvd::mapreduce {

// Sets the globals json and csv.
void OpenParsers(lua_State* state);

}  // namespace kvd::mapreduce
