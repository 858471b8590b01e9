// words, word-keys and grep: functions over values that are text.
#include <re2/re2.h>

#include <algorithm>
#include <cstring>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "mapreduce/functions/builtin.h"
#include "mapreduce/functions/parsing/words.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::mapreduce {
namespace {

// The text to look for words in: the value, or its small letters in `buffer`.
std::string_view TextOf(std::string_view value, bool lower, std::string* buffer) {
  if (!lower) return value;
  buffer->resize(value.size());
  std::transform(value.begin(), value.end(), buffer->begin(), Lower);
  return *buffer;
}

// Texts without spaces, and numbers without end: as keys they could not be stored.
constexpr size_t kWordBytesMax = 1'024;

bool IsTooLong(std::string_view word, Emitter* out) {
  if (word.size() <= kWordBytesMax) [[likely]]
    return false;
  out->Count("words_too_long", 1);
  return true;
}

class Words final : public MapFunction {
 public:
  explicit Words(bool lower) : lower_(lower) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    absl::Status status;
    for (const Record& record : batch) {
      bool done = ForEachWord(TextOf(record.value, lower_, &buffer_), [&](std::string_view word) {
        if (IsTooLong(word, out)) return true;
        status = out->EmitNumber(word, 1);
        return status.ok();
      });
      if (!done) return Blame(status, "words", record);
    }
    return absl::OkStatus();
  }

 private:
  const bool lower_;
  std::string buffer_;
};

class WordKeys final : public MapFunction {
 public:
  explicit WordKeys(bool lower) : lower_(lower) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    for (const Record& record : batch) {
      words_.clear();
      ForEachWord(TextOf(record.value, lower_, &buffer_), [this, out](std::string_view word) {
        if (!IsTooLong(word, out)) words_.push_back(word);
        return true;
      });
      std::sort(words_.begin(), words_.end());
      words_.erase(std::unique(words_.begin(), words_.end()), words_.end());
      for (std::string_view word : words_) {
        absl::Status status = out->Emit(word, record.key);
        if (!status.ok()) return Blame(status, "word-keys", record);
      }
    }
    return absl::OkStatus();
  }

 private:
  const bool lower_;
  std::string buffer_;
  std::vector<std::string_view> words_;
};

// The line as UTF-8: each byte that is none becomes the character of its number, so that patterns
// match it as any other, also as \xNN.
std::string Widened(std::string_view line) {
  std::string wide;
  while (!line.empty()) {
    size_t size = Utf8CharacterBytes(line);
    if (size != 0) {
      wide.append(line.substr(0, size));
    } else {
      auto byte = static_cast<uint8_t>(line.front());
      wide.push_back(static_cast<char>(0xc0 | byte >> 6));
      wide.push_back(static_cast<char>(0x80 | (byte & 0x3f)));
      size = 1;
    }
    line.remove_prefix(size);
  }
  return wide;
}

// Finds lines of a text that match. Nothing matches a line's end.
class LineMatcher {
 public:
  LineMatcher(const std::string& pattern, bool ignore_case) {
    RE2::Options options;
    options.set_never_nl(true);
    options.set_log_errors(false);
    options.set_case_sensitive(!ignore_case);
    regex_ = std::make_unique<RE2>("(?m:" + pattern + ")", options);
    bool plain = pattern.find_first_of("\\^$.|?*+()[]{}\n") == pattern.npos;
    if (plain && !ignore_case && !pattern.empty()) literal_ = pattern;
  }

  bool ok() const { return regex_->ok(); }
  const std::string& error() const { return regex_->error(); }

  // Whether the text must be searched with FindLine.
  bool ByLine(std::string_view text) const { return literal_.empty() && !IsValidUtf8(text); }

  // A place in the first line that matches, of those that begin at `from` or behind; npos: none.
  size_t FindLine(std::string_view text, size_t from) const {
    for (size_t begin = from; begin <= text.size();) {
      size_t end = std::min(text.find('\n', begin), text.size());
      if (Find(Widened(text.substr(begin, end - begin)), 0) != text.npos) return begin;
      begin = end + 1;
    }
    return text.npos;
  }

  // Where the first match at or behind `from` begins; npos: nowhere.
  size_t Find(std::string_view text, size_t from) const {
    if (!literal_.empty()) {
      // The C library's search is faster than any automaton.
      const void* at =
          memmem(text.data() + from, text.size() - from, literal_.data(), literal_.size());
      if (at == nullptr) return text.npos;
      return static_cast<size_t>(static_cast<const char*>(at) - text.data());
    }
    re2::StringPiece match;
    re2::StringPiece whole(text.data(), text.size());
    if (!regex_->Match(whole, from, text.size(), RE2::UNANCHORED, &match, 1)) return text.npos;
    return static_cast<size_t>(match.data() - text.data());
  }

 private:
  std::unique_ptr<RE2> regex_;
  std::string literal_;
};

// In the order of the choices of the parameter format.
enum class GrepFormat { kText, kCsv, kJson };

// The first line end from `at` that is outside of quotes and, in JSON, of brackets.
size_t EndOfRow(std::string_view text, size_t at, GrepFormat format) {
  bool quoted = false, json = format == GrepFormat::kJson;
  for (int64_t depth = 0; at < text.size(); ++at) {
    char c = text[at];
    if (c == '\n' && !quoted && depth <= 0) return at;
    if (c == '"') quoted = !quoted;
    if (json && quoted && c == '\\') ++at;
    if (json && !quoted && (c == '{' || c == '[')) ++depth;
    if (json && !quoted && (c == '}' || c == ']')) --depth;
  }
  return text.size();
}

class Grep final : public MapFunction {
 public:
  Grep(LineMatcher matcher, bool whole_record, bool invert, GrepFormat format)
      : matcher_(std::move(matcher)),
        whole_record_(whole_record),
        invert_(invert),
        format_(format) {}

  absl::Status Map(std::span<const Record> batch, Emitter* out) override {
    int64_t lines = 0;
    for (const Record& record : batch) {
      bool by_row = format_ != GrepFormat::kText && !whole_record_ &&
                    record.value.find('\n') != std::string_view::npos;
      absl::Status status = by_row    ? MapRows(record, out, &lines)
                            : invert_ ? MapOthers(record, out, &lines)
                                      : Map(record, out, &lines);
      if (!status.ok()) return Blame(status, "grep", record);
    }
    if (lines > 0) out->Count("matches", lines);
    return absl::OkStatus();
  }

 private:
  static size_t LineEnd(std::string_view text, size_t at) {
    size_t end = text.find('\n', at);
    return end == text.npos ? text.size() : end;
  }

  absl::Status Map(const Record& record, Emitter* out, int64_t* lines) const {
    std::string_view text = record.value;
    bool by_line = matcher_.ByLine(text);
    for (size_t from = 0; from <= text.size();) {
      size_t at = by_line ? matcher_.FindLine(text, from) : matcher_.Find(text, from);
      // Behind the last line's end there is no line.
      if (at == text.npos || (at == text.size() && at > 0 && text[at - 1] == '\n')) break;
      ++*lines;
      if (whole_record_) return out->Emit(record.key, text);
      size_t before = at == 0 ? text.npos : text.rfind('\n', at - 1);
      size_t begin = before == text.npos ? 0 : before + 1;
      size_t end = LineEnd(text, at);
      absl::Status status = out->Emit(record.key, text.substr(begin, end - begin));
      if (!status.ok()) return status;
      from = end + 1;
    }
    return absl::OkStatus();
  }

  // The lines, or records, that do not match.
  absl::Status MapOthers(const Record& record, Emitter* out, int64_t* lines) const {
    std::string_view text = record.value;
    bool by_line = matcher_.ByLine(text);
    auto matches = [this, by_line](std::string_view in) {
      return (by_line ? matcher_.FindLine(in, 0) : matcher_.Find(in, 0)) != in.npos;
    };
    if (whole_record_) {
      if (matches(text)) return absl::OkStatus();
      ++*lines;
      return out->Emit(record.key, text);
    }
    for (size_t begin = 0; begin < text.size();) {
      size_t end = LineEnd(text, begin);
      std::string_view line = text.substr(begin, end - begin);
      begin = end + 1;
      if (matches(line)) continue;
      ++*lines;
      absl::Status status = out->Emit(record.key, line);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  // A row may span lines, and matches if one of them does.
  absl::Status MapRows(const Record& record, Emitter* out, int64_t* rows) const {
    std::string_view text = record.value;
    for (size_t begin = 0; begin < text.size();) {
      std::string_view row = text.substr(begin, EndOfRow(text, begin, format_) - begin);
      begin += row.size() + 1;
      size_t at = matcher_.ByLine(row) ? matcher_.FindLine(row, 0) : matcher_.Find(row, 0);
      if ((at != row.npos) == invert_) continue;
      ++*rows;
      absl::Status status = out->Emit(record.key, row);
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }

  const LineMatcher matcher_;
  const bool whole_record_;
  const bool invert_;
  const GrepFormat format_;
};

std::unique_ptr<MapFunction> MakeGrep(ParameterReader* p) {
  LineMatcher matcher(p->Text("pattern"), p->Flag("ignore-case"));
  if (!matcher.ok())
    p->Wrong("pattern", "which is not a valid regular expression: " + matcher.error());
  auto format = static_cast<GrepFormat>(p->Choice("format", {"text", "csv", "json"}));
  return std::make_unique<Grep>(std::move(matcher), p->Choice("emit", {"line", "record"}) == 1,
                                p->Flag("invert"), format);
}

constexpr ParameterInfo kLower{"lower", "false", "true: convert ASCII letters to lower case"};

}  // namespace

std::vector<Builtin> TextBuiltins() {
  return {
      {"words",
       "emits each word of the value with the count 1",
       {kLower},
       [](ParameterReader* p) { return std::make_unique<Words>(p->Flag("lower")); }},
      {"word-keys",
       "emits each distinct word of the value with the record's key",
       {kLower},
       [](ParameterReader* p) { return std::make_unique<WordKeys>(p->Flag("lower")); }},
      {"grep",
       "emits the record's key with each matching line of the value",
       {{"pattern", nullptr,
         "RE2 syntax; ^ and $ match at line boundaries, and a match cannot span lines"},
        {"emit", "line", "line, or record: the whole value if one of its lines matches"},
        {"ignore-case", "false", "true: match case-insensitively"},
        {"invert", "false", "true: select non-matching lines"},
        {"format", "text", "text; csv or json: a row that spans lines is kept whole"}},
       MakeGrep},
  };
}

}  // namespace kvd::mapreduce
