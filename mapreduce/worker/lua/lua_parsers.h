// The libraries json and csv, for scripts.
#pragma once

#include <lua.hpp>

#include "mapreduce/worker/protocol/protocol.h"

namespace kvd::mapreduce {

// Sets the globals json and csv.
void OpenParsers(lua_State* state);

// Replaces the value on top of the stack with its fields by column name. May raise a Lua error.
void DecodeRow(lua_State* state, const wire::Table& table);

}  // namespace kvd::mapreduce
