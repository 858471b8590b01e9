// Serialises Lua values as JSON.
#pragma once

#include <lua.hpp>
#include <string>

namespace kvd::mapreduce {

// Its address is the registry key of a weak table. That table maps each decoded table that had
// nulls to the set of their keys, and each decoded empty object to an empty set.
inline constexpr char kJsonNulls = 0;

// Sets `text` to the JSON of the value on top of the stack, or to an error message and returns
// false. A table with the keys 1 to n, or without keys, is an array. Raises no Lua error.
bool LuaToJson(lua_State* state, std::string* text);

}  // namespace kvd::mapreduce
