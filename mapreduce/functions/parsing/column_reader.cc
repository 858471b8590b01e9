// Fields of CSV and other delimited text.
#include <algorithm>
#include <cstring>
#include <deque>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/functions/parsing/field_reader.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::mapreduce {
namespace {

bool IsLineEnd(char c) { return c == '\n' || c == '\r'; }

// Walks over each row once, in the order of the wanted columns, and no further than it must.
class ColumnReader final : public FieldReader {
 public:
  ColumnReader(std::vector<FieldPlace> places, char delimiter, bool quotes, bool header)
      : places_(std::move(places)),
        delimiter_(delimiter),
        quotes_(quotes),
        reads_(ReadsRows(places_)),
        header_(header && reads_),
        // With line ends between fields there is one row.
        lines_(reads_ && !IsLineEnd(delimiter)) {
    SetOrder();
  }

  void Open(const Record& record) override {
    record_ = record;
    rest_ = record.value.data() == nullptr ? std::string_view("") : record.value;
    while (reads_ && !rest_.empty() && IsLineEnd(rest_.back())) rest_.remove_suffix(1);
    rows_ = 0;
    more_rows_ = true;
  }

  [[gnu::flatten]] absl::StatusOr<bool> Next(std::vector<std::string_view>* fields) override {
    if (rows_ == 0 && header_) {
      absl::Status named = ReadHeader();
      if (!named.ok()) return named;
    }
    if (!BeginRow()) return false;
    fields->resize(places_.size());
    for (size_t i = 0; i < places_.size(); ++i) {
      (*fields)[i] = std::string_view();
      if (places_[i].kind == FieldPlace::kKey) (*fields)[i] = record_.key;
      if (places_[i].kind == FieldPlace::kValue) (*fields)[i] = record_.value;
    }
    size_t column = 0;
    std::string_view field;
    absl::Status status;
    for (size_t wanted : order_) {
      for (; status.ok() && more_ && column <= places_[wanted].column; ++column) {
        status = Take(&field);
      }
      if (column == places_[wanted].column + 1) (*fields)[wanted] = field;
    }
    if (status.ok()) status = EndRow();
    if (status.ok()) return true;
    more_rows_ = false;
    return rows_ == 1 && !more_text_
               ? status
               : absl::InvalidArgumentError(absl::StrCat("row ", rows_, ": ", status.message()));
  }

 private:
  void SetOrder() {
    order_.clear();
    for (size_t i = 0; i < places_.size(); ++i) {
      if (places_[i].kind == FieldPlace::kColumn || places_[i].kind == FieldPlace::kNamed)
        order_.push_back(i);
    }
    std::sort(order_.begin(), order_.end(),
              [this](size_t a, size_t b) { return places_[a].column < places_[b].column; });
  }

  // Empty lines between rows are none. A value without any other line is one row.
  bool BeginRow() {
    if (!more_rows_) return false;
    while (lines_ && !rest_.empty() && IsLineEnd(rest_.front())) rest_.remove_prefix(1);
    ++rows_;
    if (!unquoted_.empty()) unquoted_.clear();
    begin_ = rest_.data();
    more_ = true;
    FindLineEnd();
    return true;
  }

  void FindLineEnd() {
    const void* end = lines_ ? std::memchr(rest_.data(), '\n', rest_.size()) : nullptr;
    more_text_ = end != nullptr;
    line_ = more_text_ ? static_cast<size_t>(static_cast<const char*>(end) - rest_.data())
                       : rest_.size();
  }

  // Fields behind the last wanted one may have line ends in quotes.
  absl::Status EndRow() {
    std::string_view ignored;
    while (more_ && more_text_ && quotes_ && std::memchr(rest_.data(), '"', line_) != nullptr) {
      absl::Status status = Take(&ignored);
      if (!status.ok()) return status;
    }
    if (more_) rest_.remove_prefix(line_);
    row_ = {begin_, static_cast<size_t>(rest_.data() - begin_)};
    while (lines_ && !row_.empty() && IsLineEnd(row_.back())) row_.remove_suffix(1);
    more_rows_ = more_text_;
    return absl::OkStatus();
  }

  // Takes one field and the delimiter behind it. more_: whether there was one.
  absl::Status Take(std::string_view* field) {
    if (quotes_ && !rest_.empty() && rest_.front() == '"') return TakeQuoted(field);
    const void* end = line_ == 0 ? nullptr : std::memchr(rest_.data(), delimiter_, line_);
    more_ = end != nullptr;
    size_t size = more_ ? static_cast<size_t>(static_cast<const char*>(end) - rest_.data()) : line_;
    *field = rest_.substr(0, size);
    if (!more_ && more_text_ && !field->empty() && field->back() == '\r') field->remove_suffix(1);
    size_t taken = more_ ? size + 1 : size;
    rest_.remove_prefix(taken);
    line_ -= taken;
    return absl::OkStatus();
  }

  // RFC 4180: two quotes within a quoted field are one.
  [[gnu::noinline]] absl::Status TakeQuoted(std::string_view* field) {
    std::string& out = unquoted_.emplace_back();
    rest_.remove_prefix(1);
    while (true) {
      size_t quote = rest_.find('"');
      if (quote == rest_.npos)
        return absl::InvalidArgumentError("a quoted CSV field is not closed");
      out.append(rest_.substr(0, quote));
      rest_.remove_prefix(quote + 1);
      if (rest_.empty() || rest_.front() != '"') break;
      out.push_back('"');
      rest_.remove_prefix(1);
    }
    FindLineEnd();
    std::string_view behind = rest_.substr(0, line_);
    if (behind == "\r") behind = "";
    more_ = !behind.empty();
    if (more_ && behind.front() != delimiter_) {
      return absl::InvalidArgumentError(
          "a quoted CSV field does not end at a delimiter; check -p delimiter");
    }
    size_t taken = more_ ? 1 : line_;
    rest_.remove_prefix(taken);
    line_ -= taken;
    *field = out;
    return absl::OkStatus();
  }

  [[gnu::noinline]] absl::Status ReadHeader() {
    BeginRow();
    std::vector<std::string> names;
    std::string_view name;
    while (more_) {
      absl::Status status = Take(&name);
      if (!status.ok()) return status;
      names.emplace_back(name);
    }
    more_rows_ = more_text_;
    for (FieldPlace& place : places_) {
      if (place.kind != FieldPlace::kNamed) continue;
      auto at = std::find(names.begin(), names.end(), place.name);
      if (at == names.end()) {
        return absl::InvalidArgumentError(
            absl::StrCat("the header row has no field ", Printable(place.name),
                         names.size() == 1 ? "; it has only one field: check -p delimiter"
                                           : "; check the name, -p delimiter and -p header"));
      }
      place.column = static_cast<size_t>(at - names.begin());
    }
    SetOrder();
    return absl::OkStatus();
  }

  std::vector<FieldPlace> places_;
  const char delimiter_;
  const bool quotes_;
  const bool reads_;
  const bool header_;
  const bool lines_;
  // Wanted columns, rising.
  std::vector<size_t> order_;

  Record record_;
  std::string_view rest_;
  size_t rows_ = 0;
  bool more_rows_ = false;
  // Of the row: where it begins, how much of `rest_` is in its line, whether other lines follow
  // that one, and whether there is another field.
  const char* begin_ = nullptr;
  size_t line_ = 0;
  bool more_text_ = false;
  bool more_ = false;
  // Fields that are not in the record as they are; a deque, so that they stay where they are.
  std::deque<std::string> unquoted_;
};

}  // namespace

std::unique_ptr<FieldReader> MakeColumnReader(std::vector<FieldPlace> places, char delimiter,
                                              bool quotes, bool header) {
  return std::make_unique<ColumnReader>(std::move(places), delimiter, quotes, header);
}

}  // namespace kvd::mapreduce
