// Reads JSON texts with simdjson's On Demand interface, which keeps the digits of numbers.
#include "mapreduce/sql/values/json.h"

// The input is arbitrary bytes: a conversion that throws must not compile.
#define SIMDJSON_EXCEPTIONS 0
#include <simdjson.h>

#include <algorithm>

#include "mapreduce/sql/values/jsonb.h"
#include "mapreduce/sql/values/numeric.h"
#include "mapreduce/sql/values/scanner.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::sql {
namespace {

namespace ondemand = simdjson::ondemand;

// A thread keeps its buffers only for texts up to this size.
constexpr size_t kReusedJsonBytesMax = 64 << 10;

struct JsonBuffers {
  ondemand::parser parser;
  std::string padded;
  std::string out;
};

bool IsJsonNumber(std::string_view token) {
  Scanner in{token};
  in.Take('-');
  if (!in.Take('0') && in.TakeDigits().empty()) return false;
  if (in.Take('.') && in.TakeDigits().empty()) return false;
  if (in.Take('e') || in.Take('E')) {
    in.TakeMinus();
    if (in.TakeDigits().empty()) return false;
  }
  return in.done();
}

// Visits every token, because On Demand validates only the tokens that are visited. A method that
// returns false has failed the context.
class JsonReader {
 public:
  JsonReader(std::string_view text, Context& context) : text_(text), context_(context) {
    thread_local JsonBuffers reused;
    if (text.size() > kReusedJsonBytesMax) own_ = std::make_unique<JsonBuffers>();
    buffers_ = own_ != nullptr ? own_.get() : &reused;
    buffers_->out.clear();
  }

  // Calls `read` with the top-level value.
  template <class Read>
  bool ReadDocument(Read read) {
    // In an array, a top-level scalar needs no special treatment.
    std::string& padded = buffers_->padded;
    padded.assign(1, '[').append(text_).append(1, ']').append(simdjson::SIMDJSON_PADDING, ' ');
    ondemand::document document;
    ondemand::array wrapper;
    if (!Check(buffers_->parser.iterate(padded.data(), text_.size() + 2, padded.size())
                   .get(document)) ||
        !Check(document.get_array().get(wrapper))) {
      return false;
    }
    bool found = false;
    for (auto element : wrapper) {
      ondemand::value value;
      if (found) return Invalid();
      if (!Check(element.get(value)) || !read(value)) return false;
      found = true;
    }
    bool at_end = document.current_location().error() == simdjson::OUT_OF_BOUNDS;
    return (found && at_end) || Invalid();
  }

  // Calls `read` with the key and the value of each member.
  template <class Read>
  bool ReadMembers(ondemand::value& value, Read read) {
    ondemand::object object;
    if (!Check(value.get_object().get(object))) return false;
    for (auto member : object) {
      std::string_view key;
      ondemand::value child;
      if (!Check(member.unescaped_key().get(key)) || !Check(member.value().get(child)) ||
          !read(key, child)) {
        return false;
      }
    }
    return true;
  }

  // Validates a value within `depth` containers. If `keep`, appends its normalised text to out().
  bool ReadValue(ondemand::value& value, int depth, bool keep) {
    ondemand::json_type type{};
    if (!Check(value.type().get(type))) return false;
    if (type == ondemand::json_type::string) {
      std::string_view text;
      return Check(value.get_string().get(text)) && (!keep || AppendString(text));
    }
    if (type != ondemand::json_type::array && type != ondemand::json_type::object) {
      return ReadAtom(value.raw_json_token(), keep);
    }
    if (depth == kJsonDepthMax) {
      context_.Fail("JSON is nested more deeply than the limit of " +
                    std::to_string(kJsonDepthMax) + " levels");
      return false;
    }
    if (type == ondemand::json_type::array) return ReadArray(value, depth + 1, keep);
    if (keep) return AppendObject(value, depth + 1);
    return ReadMembers(value, [&](std::string_view, ondemand::value& child) {
      return ReadValue(child, depth + 1, false);
    });
  }

  bool Check(simdjson::error_code error) { return error == simdjson::SUCCESS || Invalid(); }
  std::string& out() { return buffers_->out; }

 private:
  struct Member {
    std::string_view key;  // in the parser's buffer
    size_t begin = 0;      // of the key and the value, from the start of the object
    size_t bytes = 0;
  };

  static bool KeyBefore(const Member& a, const Member& b) {
    return a.key.size() != b.key.size() ? a.key.size() < b.key.size() : a.key < b.key;
  }

  bool Invalid() {
    FailSyntax("json", text_, context_);
    return false;
  }

  bool AppendString(std::string_view text) {
    if (text.find('\0') != std::string_view::npos) {
      context_.Fail("unsupported Unicode escape sequence: jsonb cannot contain \\u0000");
      return false;
    }
    AppendJsonString(text, &out());
    return CheckTextBytes(out().size(), context_);
  }

  bool ReadAtom(std::string_view token, bool keep) {
    token = token.substr(0, token.find_last_not_of(" \t\n\r") + 1);
    bool is_number = IsJsonNumber(token);
    if (!is_number && token != "true" && token != "false" && token != "null") return Invalid();
    if (!keep) return true;
    if (is_number) {
      Value number = ParseNumeric(token, context_);
      if (number.is_null()) return false;
      AppendNumeric(number, &out());
    } else {
      out() += token;
    }
    return CheckTextBytes(out().size(), context_);
  }

  bool ReadArray(ondemand::value& value, int depth, bool keep) {
    ondemand::array array;
    if (!Check(value.get_array().get(array))) return false;
    if (keep) out() += '[';
    for (auto element : array) {
      if (keep && out().back() != '[') out() += ", ";
      ondemand::value child;
      if (!Check(element.get(child)) || !ReadValue(child, depth, keep)) return false;
    }
    if (keep) out() += ']';
    return !keep || CheckTextBytes(out().size(), context_);
  }

  bool AppendObject(ondemand::value& value, int depth) {
    out() += '{';
    size_t start = out().size();
    std::vector<Member> members;
    bool ordered = true;
    bool valid = ReadMembers(value, [&](std::string_view key, ondemand::value& child) {
      if (!members.empty()) out() += ", ";
      Member member{key, out().size() - start};
      if (!AppendString(key)) return false;
      out() += ": ";
      if (!ReadValue(child, depth, true)) return false;
      member.bytes = out().size() - start - member.begin;
      ordered = ordered && (members.empty() || KeyBefore(members.back(), member));
      members.push_back(member);
      return true;
    });
    if (!valid) return false;
    if (!ordered) Reorder(start, members);
    out() += '}';
    return CheckTextBytes(out().size(), context_);
  }

  // Rewrites the members from `start` on in order, and keeps the last one of each key.
  void Reorder(size_t start, std::vector<Member>& members) {
    std::string written = out().substr(start);
    out().resize(start);
    std::sort(members.begin(), members.end(), [](const Member& a, const Member& b) {
      return a.key == b.key ? a.begin < b.begin : KeyBefore(a, b);
    });
    for (size_t i = 0; i < members.size(); ++i) {
      if (i + 1 < members.size() && members[i + 1].key == members[i].key) continue;
      if (out().size() > start) out() += ", ";
      out().append(written, members[i].begin, members[i].bytes);
    }
  }

  std::string_view text_;
  Context& context_;
  std::unique_ptr<JsonBuffers> own_;
  JsonBuffers* buffers_ = nullptr;
};

// The text from which a field of `type` is parsed, in the arena. NULL for null and on an error.
Value ReadFieldText(JsonReader& reader, ondemand::value& value, Type type, Context& context) {
  if (type != Type::kJson && value.raw_json_token().starts_with('"')) {
    std::string_view text;
    return reader.Check(value.get_string().get(text)) ? context.arena.Copy(text) : Value();
  }
  reader.out().clear();
  if (!reader.ReadValue(value, 1, true) || reader.out() == "null") return {};
  return context.arena.Copy(reader.out());
}

void NameField(std::string_view name, Context& context) {
  context.error = "field " + Printable(name) + ": " + context.error;
}

}  // namespace

Value ParseJson(std::string_view text, Context& context) {
  JsonReader reader(text, context);
  bool valid =
      reader.ReadDocument([&](ondemand::value& value) { return reader.ReadValue(value, 0, true); });
  return valid ? context.arena.Copy(reader.out()) : Value();
}

void ReadJsonFields(std::string_view text, std::span<const std::string> names,
                    std::span<const Type> types, Context& context, Value* out,
                    JsonFieldObserver* observer) {
  std::fill_n(out, names.size(), Value());
  if (context.failed()) return;
  if (!TrimSpaces(text).starts_with('{')) {
    context.Fail("the value is not a JSON object: " + Printable(text));
    return;
  }
  JsonReader reader(text, context);
  auto read_member = [&](std::string_view key, ondemand::value& value) {
    auto index = static_cast<size_t>(std::find(names.begin(), names.end(), key) - names.begin());
    if (index == names.size()) {
      if (observer != nullptr) observer->OnOtherField(key);
      return reader.ReadValue(value, 1, false);
    }
    const bool is_string = value.raw_json_token().starts_with('"');
    out[index] = ReadFieldText(reader, value, types[index], context);
    if (observer != nullptr && !out[index].is_null())
      observer->OnField(index, out[index].bytes(), is_string);
    if (context.failed()) NameField(key, context);
    return !context.failed();
  };
  reader.ReadDocument([&](ondemand::value& root) { return reader.ReadMembers(root, read_member); });
  // Only now are the values known: the last of duplicate fields counts.
  for (size_t i = 0; i < names.size() && !context.failed(); ++i) {
    if (out[i].is_null() || types[i] == Type::kJson) continue;
    out[i] = ParseValue(types[i], out[i].bytes(), context);
    if (context.failed()) NameField(names[i], context);
  }
  if (context.failed()) std::fill_n(out, names.size(), Value());
}

}  // namespace kvd::sql
