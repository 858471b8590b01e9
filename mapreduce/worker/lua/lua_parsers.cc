#include "mapreduce/worker/lua/lua_parsers.h"

#include <limits>
#include <nlohmann/json.hpp>
#include <utility>
#include <vector>

#include "mapreduce/worker/lua/lua_to_json.h"
#include "proto/foundation/encoding/csv.h"

namespace kvd::mapreduce {
namespace {

// Lua's errors jump over destructors, so what has one is kept here.
struct Scratch {
  nlohmann::json json;
  std::optional<std::vector<std::string>> fields;
  std::string text;
} scratch;

constexpr int kDepthMax = 200;

// Builds a document in which an integer beyond Lua's 64 bits is the string of its digits. As
// floats, different identifiers would be equal.
class DocumentBuilder final : public nlohmann::json::json_sax_t {
 public:
  explicit DocumentBuilder(nlohmann::json* root) : next_(root) {}

  bool null() override { return Add(nullptr); }
  bool boolean(bool value) override { return Add(value); }
  bool number_integer(int64_t value) override { return Add(value); }
  bool number_unsigned(uint64_t value) override {
    return value > uint64_t{std::numeric_limits<int64_t>::max()} ? Add(std::to_string(value))
                                                                 : Add(value);
  }
  bool number_float(double value, const std::string& text) override {
    return text.find_first_of(".eE") == text.npos ? Add(text) : Add(value);
  }
  bool string(std::string& text) override { return Add(std::move(text)); }
  bool binary(binary_t&) override { return false; }
  bool start_object(size_t) override { return Open(nlohmann::json::object()); }
  bool start_array(size_t) override { return Open(nlohmann::json::array()); }
  bool end_object() override { return Close(); }
  bool end_array() override { return Close(); }
  bool key(std::string& name) override {
    next_ = &(*open_.back())[name];
    return true;
  }
  bool parse_error(size_t, const std::string&, const nlohmann::json::exception&) override {
    return false;
  }

 private:
  bool Add(nlohmann::json value) {
    if (!open_.empty() && open_.back()->is_array()) next_ = &open_.back()->emplace_back();
    *next_ = std::move(value);
    return true;
  }
  bool Open(nlohmann::json container) {
    Add(std::move(container));
    open_.push_back(next_);
    return true;
  }
  bool Close() {
    open_.pop_back();
    return true;
  }

  nlohmann::json* next_;  // the place of the next value, unless that is an element of an array
  std::vector<nlohmann::json*> open_;
};

// Calls nothing of Lua, so the builder is always destroyed.
bool ParseDocument(std::string_view text, nlohmann::json* document) {
  DocumentBuilder builder(document);
  return nlohmann::json::sax_parse(text, &builder);
}

std::string_view TextArgument(lua_State* state, int index) {
  size_t size = 0;
  const char* text = luaL_checklstring(state, index, &size);
  return {text, size};
}

void PushText(lua_State* state, const std::string& text) {
  lua_pushlstring(state, text.data(), text.size());
}

// Records the parts of `json` that the table on top of the stack cannot hold: see kJsonNulls.
void NoteNulls(lua_State* state, const nlohmann::json& json) {
  auto is_null = [](const nlohmann::json& value) { return value.is_null(); };
  if (json.empty() ? json.is_array() : std::none_of(json.begin(), json.end(), is_null)) return;
  lua_rawgetp(state, LUA_REGISTRYINDEX, &kJsonNulls);
  lua_pushvalue(state, -2);
  lua_newtable(state);
  lua_Integer index = 1;
  for (auto it = json.begin(); it != json.end(); ++it, ++index) {
    if (!it->is_null()) continue;
    json.is_array() ? lua_pushinteger(state, index) : PushText(state, it.key());
    lua_pushboolean(state, 1);
    lua_rawset(state, -3);
  }
  lua_rawset(state, -3);
  lua_pop(state, 1);
}

void PushJson(lua_State* state, const nlohmann::json& json, int depth) {
  if (depth > kDepthMax) luaL_error(state, "the JSON has more than %d levels", kDepthMax);
  luaL_checkstack(state, 6, nullptr);
  if (json.is_structured()) {
    lua_newtable(state);
    NoteNulls(state, json);
    lua_Integer index = 0;
    for (auto it = json.begin(); it != json.end(); ++it) {
      json.is_array() ? lua_pushinteger(state, ++index) : PushText(state, it.key());
      PushJson(state, *it, depth + 1);
      lua_rawset(state, -3);
    }
  } else if (json.is_string()) {
    PushText(state, json.get_ref<const std::string&>());
  } else if (json.is_number_float()) {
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
  if (std::exchange(in_use, true))
    return luaL_error(state, "parsing is not allowed in a finalizer");
  int status = lua_pcall(state, lua_gettop(state) - 1, 1, 0);
  in_use = false;
  return status == LUA_OK ? 1 : lua_error(state);
}

int DecodeJson(lua_State* state) {
  std::string_view text = TextArgument(state, 1);
  if (!ParseDocument(text, &scratch.json))
    return luaL_error(state, "json.decode: the text is not valid JSON");
  PushJson(state, scratch.json, 0);
  return 1;
}

int EncodeJson(lua_State* state) {
  luaL_checkany(state, 1);
  lua_settop(state, 1);
  if (!LuaToJson(state, &scratch.text))
    return luaL_error(state, "json.encode: %s", scratch.text.c_str());
  PushText(state, scratch.text);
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
  if (!scratch.fields) return luaL_error(state, "csv.decode: the row has invalid quoting");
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

void DecodeRow(lua_State* state, const wire::Table& table) {
  bool json = table.format == "json";
  if (!json && table.format != "csv")
    luaL_error(state,
               "map_row needs a CSV or JSON table; define map for other records, or describe JSON "
               "records with kvctl table infer");
  lua_pushcfunction(state, json ? WithScratch<DecodeJson> : WithScratch<DecodeCsv>);
  lua_insert(state, -2);
  lua_pushlstring(state, &table.delimiter, 1);
  lua_call(state, 2, 1);
  if (json) return;
  auto fields = static_cast<int>(lua_rawlen(state, -1));
  auto columns = static_cast<int>(table.columns.size());
  if (columns == 0) return;
  if (fields > columns)
    luaL_error(state, "the row has %d fields, but its table has %d columns", fields, columns);
  lua_createtable(state, 0, columns);
  lua_Integer index = 0;
  for (const std::string& name : table.columns) {
    PushText(state, name);
    lua_rawgeti(state, -3, ++index);
    lua_rawset(state, -3);
  }
  lua_remove(state, -2);
}

void OpenParsers(lua_State* state) {
  lua_newtable(state);
  lua_newtable(state);
  lua_pushliteral(state, "k");
  lua_setfield(state, -2, "__mode");
  lua_setmetatable(state, -2);
  lua_rawsetp(state, LUA_REGISTRYINDEX, &kJsonNulls);
  constexpr luaL_Reg kJson[] = {
      {"decode", WithScratch<DecodeJson>}, {"encode", WithScratch<EncodeJson>}, {}};
  constexpr luaL_Reg kCsv[] = {
      {"decode", WithScratch<DecodeCsv>}, {"encode", WithScratch<EncodeCsv>}, {}};
  for (auto [name, functions] : {std::pair{"json", +kJson}, {"csv", +kCsv}}) {
    lua_newtable(state);
    luaL_setfuncs(state, functions, 0);
    lua_setglobal(state, name);
  }
}

}  // namespace kvd::mapreduce
