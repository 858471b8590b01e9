// Fields of JSON rows, by simdjson. Numbers keep their own text, so that nothing of them is lost.

// A conversion of simdjson that throws on an error does not compile without exceptions: rows are
// arbitrary bytes, and an exception would end the store's process.
#define SIMDJSON_EXCEPTIONS 0
#include <simdjson.h>

#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "mapreduce/interface/field_counters.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

namespace ondemand = simdjson::ondemand;

// Whether the text is a number of RFC 8259, of any length.
bool IsNumber(std::string_view text) {
  auto take = [&text](std::string_view any) {
    bool taken = !text.empty() && any.find(text.front()) != any.npos;
    if (taken) text.remove_prefix(1);
    return taken;
  };
  auto take_digits = [&take] {
    bool some = take("0123456789");
    while (take("0123456789")) {
    }
    return some;
  };
  (void)take("-");
  if (!take("0") && !take_digits()) return false;
  if (take(".") && !take_digits()) return false;
  if (take("eE")) {
    (void)take("+-");
    if (!take_digits()) return false;
  }
  return text.empty();
}

bool IsJsonSpace(char c) { return c == ' ' || c == '\t' || c == '\n' || c == '\r'; }

// Where the JSON value that begins at `begin` ends: behind the bracket that closes it. What is no
// object and no array ends with its line, and is for the parser to refuse.
size_t ValueEnd(std::string_view text, size_t begin) {
  if (text[begin] != '{' && text[begin] != '[')
    return std::min(text.find('\n', begin), text.size());
  size_t depth = 0;
  for (size_t at = begin; at < text.size(); ++at) {
    char c = text[at];
    if (c == '"') {
      for (++at; at < text.size() && text[at] != '"'; ++at) at += text[at] == '\\' ? 1 : 0;
    } else if (c == '{' || c == '[') {
      ++depth;
    } else if ((c == '}' || c == ']') && --depth == 0) {
      return at + 1;
    }
  }
  return text.size();
}

class JsonReader final : public FieldReader {
 public:
  explicit JsonReader(std::vector<FieldPlace> places)
      : places_(std::move(places)),
        reads_(ReadsRows(places_)),
        counts_{std::vector<int64_t>(places_.size())} {}

  void Open(const Record& record) override {
    record_ = record;
    next_ = 0;
    rows_ = 0;
    if (!reads_) return;
    // The parser reads up to SIMDJSON_PADDING bytes behind the row.
    padded_.resize(record.value.size() + simdjson::SIMDJSON_PADDING);
    if (!record.value.empty()) {
      std::memcpy(padded_.data(), record.value.data(), record.value.size());
    }
    std::memset(padded_.data() + record.value.size(), 0, simdjson::SIMDJSON_PADDING);
  }

  absl::StatusOr<bool> Next(std::vector<std::string_view>* fields) override {
    std::string_view text = record_.value;
    while (reads_ && next_ < text.size() && IsJsonSpace(text[next_])) ++next_;
    if (rows_ > 0 && next_ == text.size()) return false;
    ++rows_;
    fields->assign(places_.size(), std::string_view());
    size_t end = reads_ && next_ < text.size() ? ValueEnd(text, next_) : text.size();
    row_ = text.substr(next_, end - next_);
    absl::Status status = reads_ ? ReadRow(next_, row_.size(), fields) : absl::OkStatus();
    next_ = status.ok() ? end : text.size();
    if (!status.ok()) return status;
    for (size_t i = 0; i < places_.size(); ++i) {
      if (places_[i].kind == FieldPlace::kKey) (*fields)[i] = record_.key;
      if (places_[i].kind == FieldPlace::kValue) (*fields)[i] = record_.value;
    }
    return true;
  }

  void CountFields(Emitter* out) override {
    for (size_t i = 0; i < places_.size(); ++i) {
      const std::string& name = places_[i].counted_as;
      auto same = [&name](const FieldPlace& place) { return place.counted_as == name; };
      if (name.empty() || std::any_of(places_.data(), places_.data() + i, same)) continue;
      // Also 0, which shows the coordinator that this task has looked for the field.
      out->Count(FieldCounter(kRowsWithField, name), counts_.rows_with[i]);
      if (counts_.rows_with[i] < counts_.rows_read)
        out->Count(FieldCounter(kRowsWithoutField, name), counts_.rows_read - counts_.rows_with[i]);
    }
  }
  void SaveCounts() override { saved_ = counts_; }
  void RestoreCounts() override { counts_ = saved_; }

 private:
  struct Counts {
    std::vector<int64_t> rows_with;  // each of places_
    int64_t rows_read = 0;
  };

  absl::Status ReadRow(size_t begin, size_t size, std::vector<std::string_view>* fields) {
    texts_.clear();
    ondemand::document document;
    auto error =
        parser_.iterate(padded_.data() + begin, size, padded_.size() - begin).get(document);
    ondemand::json_type root{};
    if (error == simdjson::SUCCESS) error = document.type().get(root);
    // simdjson does not check the rest of a scalar, and a scalar has no fields.
    bool fields_can_be = root == ondemand::json_type::object || root == ondemand::json_type::array;
    if (error == simdjson::SUCCESS && !fields_can_be) error = simdjson::INCORRECT_TYPE;
    if (error != simdjson::SUCCESS) return BadRow("", error);
    ++counts_.rows_read;
    for (size_t i = 0; i < places_.size(); ++i) {
      if (places_[i].kind != FieldPlace::kNamed) continue;
      bool found = false;
      error = ReadField(&document, places_[i].name, &(*fields)[i], &found);
      if (error == simdjson::SUCCESS && !found && !places_[i].nested.empty())
        error = ReadField(&document, places_[i].nested, &(*fields)[i], &found);
      counts_.rows_with[i] += found;
      if (error != simdjson::SUCCESS) {
        return BadRow(absl::StrCat("field ", Printable(places_[i].name), ": "), error);
      }
    }
    return absl::OkStatus();
  }

  absl::Status BadRow(std::string_view where, simdjson::error_code error) const {
    std::string row = rows_ > 1 ? absl::StrCat("row ", rows_, ": ") : "";
    return absl::InvalidArgumentError(
        absl::StrCat(row, "the value is not a valid JSON object: ", ToAbsl(where),
                     simdjson::error_message(error), " (-p format sets another row format)"));
  }

  // Finds a field whose name is written with escapes: at_pointer compares names as they are
  // written.
  static simdjson::error_code FindEscaped(ondemand::document* document, const std::string& pointer,
                                          ondemand::value* value) {
    document->rewind();
    auto error = document->get_value().get(*value);
    for (absl::string_view part : absl::StrSplit(pointer.substr(1), '/')) {
      ondemand::json_type type{};
      if (error == simdjson::SUCCESS) error = value->type().get(type);
      if (error != simdjson::SUCCESS) return error;
      error = type == ondemand::json_type::object
                  ? FindNamed(absl::StrReplaceAll(part, {{"~1", "/"}, {"~0", "~"}}), value)
                  : value->at_pointer(absl::StrCat("/", part)).get(*value);
    }
    return error;
  }

  static simdjson::error_code FindNamed(const std::string& name, ondemand::value* value) {
    ondemand::object object;
    auto error = value->get_object().get(object);
    if (error != simdjson::SUCCESS) return error;
    for (auto field : object) {
      std::string_view key;
      if ((error = field.unescaped_key().get(key)) != simdjson::SUCCESS) return error;
      if (key == name) return field.value().get(*value);
    }
    return simdjson::NO_SUCH_FIELD;
  }

  // A field whose value is null is found, and leaves `field` unset.
  simdjson::error_code ReadField(ondemand::document* document, const std::string& pointer,
                                 std::string_view* field, bool* found) {
    ondemand::value value;
    // simdjson gives up a malformed document, and must not be asked about it again.
    if (!document->is_alive()) return simdjson::TAPE_ERROR;
    auto error = document->at_pointer(pointer).get(value);
    if (!document->is_alive()) return error == simdjson::SUCCESS ? simdjson::TAPE_ERROR : error;
    if (error == simdjson::NO_SUCH_FIELD && padded_.find('\\') != std::string::npos)
      error = FindEscaped(document, pointer, &value);
    if (error == simdjson::NO_SUCH_FIELD || error == simdjson::INDEX_OUT_OF_BOUNDS ||
        error == simdjson::INCORRECT_TYPE || error == simdjson::INVALID_JSON_POINTER) {
      return simdjson::SUCCESS;
    }
    if (error != simdjson::SUCCESS) return error;
    *found = true;
    ondemand::json_type type;
    if ((error = value.type().get(type)) != simdjson::SUCCESS) return error;
    std::string& text = texts_.emplace_back();
    switch (type) {
      case ondemand::json_type::null: {
        // The type tells only that the value begins with an n: it may be nan.
        bool null = false;
        error = value.is_null().get(null);
        return error == simdjson::SUCCESS && null ? error : simdjson::N_ATOM_ERROR;
      }
      case ondemand::json_type::string: {
        std::string_view unescaped;
        if ((error = value.get_string().get(unescaped)) != simdjson::SUCCESS) return error;
        text = unescaped;
        break;
      }
      case ondemand::json_type::number: {
        std::string_view token = value.raw_json_token();
        text = token.substr(0, token.find_last_not_of(" \t\r\n") + 1);
        if (!IsNumber(text)) return simdjson::NUMBER_ERROR;
        break;
      }
      case ondemand::json_type::boolean: {
        bool truth = false;
        if ((error = value.get_bool().get(truth)) != simdjson::SUCCESS) return error;
        text = truth ? "true" : "false";
        break;
      }
      case ondemand::json_type::object:
      case ondemand::json_type::array: {
        std::string_view json;
        if ((error = simdjson::to_json_string(value).get(json)) != simdjson::SUCCESS) return error;
        text = json;
        break;
      }
      // simdjson 4 has a type for a value such as NaN, where earlier versions return this error.
      default: return simdjson::TAPE_ERROR;
    }
    *field = text;
    return simdjson::SUCCESS;
  }

  const std::vector<FieldPlace> places_;
  const bool reads_;
  Counts counts_;
  Counts saved_;
  Record record_;
  // Where the next row begins, or white space before it.
  size_t next_ = 0;
  size_t rows_ = 0;
  ondemand::parser parser_;
  std::string padded_;
  // Values that `fields` points to. A deque does not move its elements.
  std::deque<std::string> texts_;
};

}  // namespace

std::unique_ptr<FieldReader> MakeJsonReader(std::vector<FieldPlace> places) {
  return std::make_unique<JsonReader>(std::move(places));
}

}  // namespace kvd::mapreduce
