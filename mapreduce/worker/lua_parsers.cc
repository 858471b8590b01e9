#include "mapreduce/worker/lua_parsers.h"

#include <nlohmann/json.hpp>

#include "proto/csv.h"

namespace kvd::mapreduce {
namespace {

// Lua's errors jump over destructors, so what has one is kept here.
struct Scratch {
  nlohmann::json json;
  std::optional<std::vector<std::string>> fields;
  std::string text;
} scratch;

constexpr int kDepthMax = 200;

std::string_view TextArgument(lua_State* state, int index) {
  size_t size = 0;
  const char* text = luaL_checklstring(state, index, &size);
  return {text, size};
}

void PushText(lua_State* state, const std::string& text) {
  lua_pushlstring(state, text.data(), text.size());
}

void PushJson(lua_State* state, const nlohmann::json& json, int depth) {
  if (depth > kDepthMax) luaL_error(state, "the JSON has more than %d levels", kDepthMax);
  luaL_checkstack(state, 3, nullptr);
  if (json.is_structured()) {
    lua_newtable(state);
    lua_Integer index = 0;
    for (auto it = json.begin(); it != json.end(); ++it) {
      json.is_array() ? lua_pushinteger(state, ++index) : PushText(state, it.key());
      PushJson(state, *it, depth + 1);
      lua_rawset(state, -3);
    }
  } else if (json.is_string()) {
    PushText(state, json.get_ref<const std::string&>());
  } else if (json.is_number_float() || (json.is_number_unsigned() && json.get<int64_t>() < 0)) {
    lua_pushnumber(state, json.get<double>());
  } else if (json.is_number()) {
    lua_pushinteger(state, json.get<int64_t>());
  } else {
    json.is_null() ? lua_pushnil(state) : lua_pushboolean(state, json.get<bool>());
  }
}

// Refuses a call from a finalizer that runs while another call uses `scratch`.
template <lua_CFunction Function>
int WithScratch(lua_State* state) {
  lua_pushcfunction(state, Function);
  lua_insert(state, 1);
  static bool in_use = false;
  if (std::exchange(in_use, true)) return luaL_error(state, "a finalizer can't parse");
  int status = lua_pcall(state, lua_gettop(state) - 1, 1, 0);
  in_use = false;
  return status == LUA_OK ? 1 : lua_error(state);
}

int DecodeJson(lua_State* state) {
  std::string_view text = TextArgument(state, 1);
  scratch.json = nlohmann::json::parse(text, nullptr, /*allow_exceptions=*/false);
  if (scratch.json.is_discarded()) return luaL_error(state, "json.decode: the text is no JSON");
  PushJson(state, scratch.json, 0);
  return 1;
}

char DelimiterArgument(lua_State* state) {
  size_t size = 0;
  const char* delimiter = luaL_optlstring(state, 2, ",", &size);
  luaL_argcheck(state, size == 1, 2, "the delimiter must be one byte");
  return *delimiter;
}

int DecodeCsv(lua_State* state) {
  scratch.fields = SplitCsv(TextArgument(state, 1), DelimiterArgument(state));
  if (!scratch.fields) return luaL_error(state, "csv.decode: the quotes of the row are wrong");
  lua_newtable(state);
  lua_Integer index = 0;
  for (const std::string& field : *scratch.fields) {
    PushText(state, field);
    lua_rawseti(state, -2, ++index);
  }
  return 1;
}

int EncodeCsv(lua_State* state) {
  luaL_checktype(state, 1, LUA_TTABLE);
  char delimiter = DelimiterArgument(state);
  lua_Integer index = 0;
  for (std::string& field : scratch.fields.emplace(lua_rawlen(state, 1))) {
    if (lua_rawgeti(state, 1, ++index) != LUA_TNIL) field = TextArgument(state, -1);
    lua_pop(state, 1);
  }
  scratch.text = JoinCsv(*scratch.fields, delimiter);
  PushText(state, scratch.text);
  return 1;
}

}  // namespace

void OpenParsers(lua_State* state) {
  constexpr luaL_Reg kJson[] = {{"decode", WithScratch<DecodeJson>}, {}};
  constexpr luaL_Reg kCsv[] = {
      {"decode", WithScratch<DecodeCsv>}, {"encode", WithScratch<EncodeCsv>}, {}};
  for (auto [name, functions] : {std::pair{"json", +kJson}, {"csv", +kCsv}}) {
    lua_newtable(state);
    luaL_setfuncs(state, functions, 0);
    lua_setglobal(state, name);
  }
}

}  // namespace kvd::mapreduce
