#include "mapreduce/sql/executor/scan.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/util/bytes.h"
#include "proto/util/utf8.h"

namespace kvd::sql {
namespace {

constexpr size_t kSkippedKeyBytesMax = 4 << 20;
constexpr size_t kReasonsKept = 100;
constexpr size_t kUnread = SIZE_MAX;

// The fields of the rows of CSV in one value.
class CsvCursor {
 public:
  CsvCursor(std::string_view text, char delimiter)
      : at_(text.data()), end_(text.data() + text.size()), delimiter_(delimiter) {}

  bool has_field() const { return has_field_; }
  bool malformed() const { return malformed_; }
  bool quoted() const { return quoted_; }

  std::string_view TakeField(Arena& arena) {
    quoted_ = at_ != end_ && *at_ == '"';
    const char* begin = at_;
    std::string_view field;
    if (quoted_) {
      field = TakeQuoted(arena);
      if (at_ != end_ && *at_ == '\r') ++at_;
    } else {
      while (at_ != end_ && *at_ != delimiter_ && *at_ != '\n') ++at_;
      field = {begin, static_cast<size_t>(at_ - begin)};
    }
    has_field_ = at_ != end_ && *at_ == delimiter_;
    if (has_field_) {
      ++at_;
    } else if (quoted_) {
      malformed_ |= at_ != end_ && *at_ != '\n';
    } else if (field.ends_with('\r')) {
      field.remove_suffix(1);
    }
    return field;
  }

  // False: there is no further row.
  bool NextRow(Arena& arena) {
    if (at_ == end_ || std::memchr(at_, '\n', end_ - at_) == nullptr) return false;
    while (has_field_) TakeField(arena);
    while (at_ != end_ && (*at_ == '\n' || *at_ == '\r')) ++at_;
    has_field_ = true;
    return at_ != end_ && !malformed_;
  }

 private:
  std::string_view TakeQuoted(Arena& arena) {
    const char* begin = ++at_;
    size_t doubled = 0;
    for (; (at_ = std::find(at_, end_, '"')) != end_; at_ += 2, ++doubled) {
      if (at_ + 1 == end_ || at_[1] != '"') break;
    }
    std::string_view inner(begin, at_ - begin);
    malformed_ |= at_ == end_;
    if (at_ != end_) ++at_;
    if (doubled == 0) return inner;
    char* copy = arena.Allocate(inner.size() - doubled);
    for (size_t from = 0, to = 0; from < inner.size(); from += inner[from] == '"' ? 2 : 1)
      copy[to++] = inner[from];
    return {copy, inner.size() - doubled};
  }

  const char* at_;
  const char* const end_;
  const char delimiter_;
  bool has_field_ = true;
  bool quoted_ = false;
  bool malformed_ = false;
};

class Scanner {
 public:
  Scanner(const ScanSource& source, TaskContext& task, Consumer* next)
      : source_(source), task_(task), next_(next), rows_(source.columns.size()) {
    rows_.context() = task.NewContext();
    EnterPart(0);
  }

  absl::Status Add(std::span<const mapreduce::Record> records) {
    for (const mapreduce::Record& record : records) {
      while (part_ + 1 < source_.parts.size() && record.key >= source_.parts[part_ + 1].start)
        EnterPart(part_ + 1);
      size_t before = rows_.rows();
      Decode(record);
      if (rows_.context().failed()) {
        rows_.Truncate(before);
        if (absl::Status skipped = Skip(record); !skipped.ok()) return skipped;
      }
      if (!rows_.full()) continue;
      if (absl::Status pushed = rows_.Flush(next_); !pushed.ok()) return pushed;
    }
    return absl::OkStatus();
  }
  absl::Status Finish() { return rows_.Flush(next_); }

 private:
  void EnterPart(size_t part) {
    part_ = part;
    const std::vector<std::string>& fields = source_.parts[part].fields;
    column_of_field_.clear();
    others_.clear();
    json_ = {};
    for (size_t i = 0; i < source_.columns.size(); ++i) {
      const ScanColumn& column = source_.columns[i];
      auto field = static_cast<size_t>(std::find(fields.begin(), fields.end(), column.name) -
                                       fields.begin());
      if (column.origin != ScanColumn::Origin::kField || field == fields.size()) {
        others_.push_back(i);
        continue;
      }
      if (column_of_field_.size() <= field) column_of_field_.resize(field + 1, kUnread);
      column_of_field_[field] = i;
      json_.names.push_back(column.name);
      json_.types.push_back(column.type);
      json_.columns.push_back(i);
    }
    json_.values.resize(json_.names.size());
  }

  size_t AddRow(const mapreduce::Record& record) {
    size_t row = rows_.AddRow();
    for (size_t column : others_) {
      ScanColumn::Origin origin = source_.columns[column].origin;
      rows_.At(row, column) =
          origin == ScanColumn::Origin::kField
              ? Value()
              : rows_.context().arena.Copy(origin == ScanColumn::Origin::kKey ? record.key
                                                                              : record.value);
    }
    return row;
  }

  void SetCell(size_t row, size_t column, std::string_view text) {
    Context& context = rows_.context();
    Type type = source_.columns[column].type;
    Value value = type == Type::kText ? Value::Bytes(text) : ParseValue(type, text, context);
    rows_.At(row, column) = context.arena.Keep(value);
    if (context.failed()) [[unlikely]]
      context.error.insert(0, absl::StrCat("column \"", source_.columns[column].name, "\": "));
  }

  void Decode(const mapreduce::Record& record) {
    switch (source_.parts[part_].format) {
      case ScanPart::Format::kCsv: return DecodeCsv(record);
      case ScanPart::Format::kJson: return DecodeJson(record);
      case ScanPart::Format::kWhole: {
        size_t row = AddRow(record);
        if (!column_of_field_.empty()) SetCell(row, column_of_field_[0], record.value);
        return;
      }
      case ScanPart::Format::kNone: break;
    }
    rows_.context().Fail("the key lies between tables, and has no columns; kv('PREFIX') reads it");
  }

  void DecodeCsv(const mapreduce::Record& record) {
    Context& context = rows_.context();
    CsvCursor cursor(record.value, source_.parts[part_].delimiter);
    do {
      size_t row = AddRow(record);
      for (size_t column : column_of_field_) {
        bool present = cursor.has_field();
        std::string_view field = present ? cursor.TakeField(context.arena) : "";
        if (column == kUnread) continue;
        if (field.empty() &&
            !(present && cursor.quoted() && source_.columns[column].type == Type::kText)) {
          rows_.At(row, column) = Value();
        } else if (SetCell(row, column, field); context.failed()) {
          return;
        }
      }
    } while (cursor.NextRow(context.arena));
    if (cursor.malformed()) context.Fail("a quoted field of CSV does not end at a delimiter");
  }

  void DecodeJson(const mapreduce::Record& record) {
    size_t row = AddRow(record);
    if (json_.names.empty()) return;
    Context& context = rows_.context();
    ReadJsonFields(record.value, json_.names, json_.types, context, json_.values.data());
    for (size_t i = 0; i < json_.values.size() && !context.failed(); ++i)
      rows_.At(row, json_.columns[i]) = context.arena.Keep(json_.values[i]);
  }

  absl::Status Skip(const mapreduce::Record& record) {
    std::string reason = ToUtf8(std::exchange(rows_.context().error, "").substr(0, 200));
    uint64_t most = task_.options.bad_records;
    skipped_key_bytes_ += record.key.size();
    if (task_.skipped.size() >= most) {
      return absl::InvalidArgumentError(absl::StrCat(
          "bad record ", Printable(record.key, 200), ": ", reason, ". The query may skip ", most,
          " bad records; limits.bad_records (kvctl: --bad-records) sets this number"));
    }
    if (skipped_key_bytes_ > kSkippedKeyBytesMax) {
      return absl::ResourceExhaustedError(absl::StrCat(
          "the keys of the bad records exceed ", kSkippedKeyBytesMax, " B, the limit per task"));
    }
    task_.skipped.push_back(
        {std::string(record.key), task_.skipped.size() < kReasonsKept ? reason : ""});
    return absl::OkStatus();
  }

  const ScanSource& source_;
  TaskContext& task_;
  Consumer* const next_;
  RowBuffer rows_;
  size_t skipped_key_bytes_ = 0;

  // Of the current part.
  size_t part_ = 0;
  std::vector<size_t> column_of_field_;  // up to the last field that is read
  std::vector<size_t> others_;           // the columns that are not among its fields
  struct {
    std::vector<std::string> names;
    std::vector<Type> types;
    std::vector<size_t> columns;
    std::vector<Value> values;
  } json_;
};

}  // namespace

absl::Status RunScan(const ScanSource& source, TaskContext& task, Consumer* next) {
  Scanner scanner(source, task, next);
  absl::Status status = task.options.scan(
      [&scanner](std::span<const mapreduce::Record> records) { return scanner.Add(records); });
  return status.ok() ? scanner.Finish() : status;
}

}  // namespace kvd::sql
