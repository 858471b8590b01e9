#include "mapreduce/worker/lua/lua_to_json.h"

#include <cmath>
#include <nlohmann/json.hpp>
#include <stdexcept>

namespace kvd::mapreduce {
namespace {

constexpr int kEncodedDepthMax = 200;

nlohmann::json JsonOfTop(lua_State* state, int depth);

// Requires: the value is a string or an integer.
std::string JsonString(lua_State* state, int index) {
  if (lua_isinteger(state, index) != 0) return std::to_string(lua_tointeger(state, index));
  size_t size = 0;
  const char* text = lua_tolstring(state, index, &size);
  return {text, size};
}

// Visits the entries of `table`, and then its keys in `nulls` that are still nil. The key and the
// value are on top of the stack.
template <typename Visitor>
void ForEachEntry(lua_State* state, int table, int nulls, Visitor visit) {
  for (lua_pushnil(state); lua_next(state, table) != 0; lua_pop(state, 1)) visit();
  if (lua_isnil(state, nulls)) return;
  for (lua_pushnil(state); lua_next(state, nulls) != 0; lua_pop(state, 1)) {
    lua_copy(state, -2, -1);
    if (lua_rawget(state, table) == LUA_TNIL) visit();
  }
}

bool IsArray(lua_State* state, int table, int nulls) {
  lua_Integer count = 0;
  lua_Integer highest = 0;
  bool positive = true;
  ForEachEntry(state, table, nulls, [&] {
    lua_Integer key = lua_isinteger(state, -2) != 0 ? lua_tointeger(state, -2) : 0;
    positive = positive && key > 0;
    highest = std::max(highest, key);
    ++count;
  });
  return positive && highest == count && (count > 0 || lua_isnil(state, nulls));
}

nlohmann::json JsonOfTable(lua_State* state, int depth) {
  if (depth > kEncodedDepthMax || lua_checkstack(state, 5) == 0)
    throw std::invalid_argument("the table contains itself, or has more than 200 levels");
  const int table = lua_gettop(state);
  lua_rawgetp(state, LUA_REGISTRYINDEX, &kJsonNulls);
  lua_pushvalue(state, table);
  lua_rawget(state, -2);
  const int nulls = lua_gettop(state);
  auto json = IsArray(state, table, nulls) ? nlohmann::json::array() : nlohmann::json::object();
  ForEachEntry(state, table, nulls, [&] {
    if (json.is_array()) {
      json[static_cast<size_t>(lua_tointeger(state, -2) - 1)] = JsonOfTop(state, depth + 1);
      return;
    }
    if (lua_type(state, -2) != LUA_TSTRING && lua_isinteger(state, -2) == 0)
      throw std::invalid_argument("a key is neither a string nor an integer");
    std::string key = JsonString(state, -2);
    if (!json.emplace(key, JsonOfTop(state, depth + 1)).second)
      throw std::invalid_argument("the key " + key + " occurs as a string and as an integer");
  });
  lua_settop(state, table);
  return json;
}

nlohmann::json JsonOfTop(lua_State* state, int depth) {
  switch (lua_type(state, -1)) {
    case LUA_TNIL: return nullptr;
    case LUA_TBOOLEAN: return lua_toboolean(state, -1) != 0;
    case LUA_TSTRING: return JsonString(state, -1);
    case LUA_TTABLE: return JsonOfTable(state, depth);
    case LUA_TNUMBER:
      if (lua_isinteger(state, -1) != 0) return lua_tointeger(state, -1);
      if (std::isfinite(lua_tonumber(state, -1))) return lua_tonumber(state, -1);
      throw std::invalid_argument("JSON has no NaN or infinity");
    default: throw std::invalid_argument(std::string("JSON has no ") + luaL_typename(state, -1));
  }
}

}  // namespace

bool LuaToJson(lua_State* state, std::string* text) {
  try {
    *text = JsonOfTop(state, 0).dump();
    return true;
  } catch (const std::invalid_argument& error) {
    *text = error.what();
  } catch (const nlohmann::json::type_error&) {
    *text = "a string is not valid UTF-8";
  }
  return false;
}

}  // namespace kvd::mapreduce
