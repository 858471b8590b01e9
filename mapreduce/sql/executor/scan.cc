#include "mapreduce/sql/executor/scan.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/files/short_bytes.h"
#include "mapreduce/sql/executor/csv_cursor.h"
#include "mapreduce/sql/executor/scanned_rows.h"
#include "mapreduce/sql/executor/type_drift.h"
#include "mapreduce/sql/values/json.h"
#include "mapreduce/sql/values/text_form.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::sql {
namespace {

constexpr size_t kSkippedKeyBytesMax = 4 << 20;
constexpr size_t kReasonsKept = 100;
constexpr size_t kUnread = SIZE_MAX;

class RecordScanner {
 public:
  RecordScanner(const ScanSource& source, TaskContext& task, Consumer* next)
      : source_(source),
        task_(task),
        next_(next),
        scanned_(source.columns.size(), next),
        drift_(&source, &task.doubts) {
    rows_.context() = task.NewContext();
    for (size_t i = 0; i < source.columns.size() && task.options.bad_records > 0; ++i) {
      if (source.columns[i].cast_to_json) json_texts_.push_back(i);
    }
    EnterPart(0);
  }

  absl::Status Add(std::span<const mapreduce::Record> records) {
    for (const mapreduce::Record& record : records) {
      while (part_ + 1 < source_.parts.size() && record.key >= source_.parts[part_ + 1].start)
        EnterPart(part_ + 1);
      size_t before = rows_.rows();
      Decode(record);
      absl::Status status;
      if (rows_.context().failed()) {
        rows_.Truncate(before);
        status = Skip(record);
      } else if (!json_texts_.empty() && HasInvalidJson(before)) {
        rows_.Truncate(before);
        status = PushAlone(record);
      } else {
        scanned_.EndRecord(record.key);
        if (rows_.full()) status = scanned_.Flush();
      }
      if (!status.ok()) return status;
    }
    return absl::OkStatus();
  }
  absl::Status Finish() { return scanned_.Flush(); }

 private:
  // Leaves the error in `json_check_`.
  bool HasInvalidJson(size_t first_row) {
    json_check_.arena.Clear();
    json_check_.error.clear();
    for (size_t row = first_row; row < rows_.rows(); ++row) {
      for (size_t column : json_texts_) {
        const Value& text = rows_.At(row, column);
        if (!text.is_null()) ParseValue(Type::kJson, text.bytes(), json_check_);
        if (json_check_.failed()) return true;
      }
    }
    return false;
  }

  // A record with invalid JSON is bad only if the cast is evaluated: a condition may guard it.
  absl::Status PushAlone(const mapreduce::Record& record) {
    if (absl::Status earlier = scanned_.Flush(); !earlier.ok()) return earlier;
    const auto counted = task_.doubts;
    Decode(record);
    task_.doubts = counted;
    absl::Status status = rows_.Flush(next_);
    if (!IsExpressionError(status) || status.message() != json_check_.error) return status;
    rows_.context().Fail(json_check_.error);
    return Skip(record);
  }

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
    drift_.EnterPart(&source_.parts[part], &json_.columns);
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
    const ScanPart& part = source_.parts[part_];
    CsvCursor cursor(record.value, part.delimiter);
    do {
      size_t row = AddRow(record);
      for (size_t column : column_of_field_) {
        if (column != kUnread) {
          if (!TakeCell(cursor, row, column)) return;
        } else if (cursor.has_field()) {
          cursor.TakeField(context.arena);
        }
      }
      size_t fields = column_of_field_.size() + cursor.SkipRow(context.arena);
      if (fields > part.fields.size() && !cursor.malformed()) {
        context.Fail(absl::StrCat("the row has ", fields, " fields, but the table has ",
                                  part.fields.size(), " columns"));
        return;
      }
    } while (cursor.NextRow());
    if (cursor.malformed()) context.Fail("a quoted field of CSV does not end at a delimiter");
  }

  // False: the cell does not fit its type.
  [[gnu::always_inline]] bool TakeCell(CsvCursor& cursor, size_t row, size_t column) {
    Arena& arena = rows_.context().arena;
    Type type = source_.columns[column].type;
    Value& cell = rows_.At(row, column);
    bool present = cursor.has_field(), is_number = type == Type::kBigint || type == Type::kNumeric;
    if (present && is_number && cursor.TakeSmallNumber(type == Type::kNumeric, &cell)) return true;
    std::string_view field = present ? cursor.TakeField(arena) : "";
    if (source_.columns[column].doubt != ScanColumn::Doubt::kNone)
      drift_.OnCell(source_.columns[column], field);
    if (field.empty() && !(present && cursor.quoted() && type == Type::kText)) {
      cell = Value();
    } else if (type == Type::kText) {
      char* copy = arena.Allocate(field.size());
      mapreduce::CopyShort(copy, field.data(), field.size());
      cell = Value::Bytes({copy, field.size()});
    } else {
      SetCell(row, column, field);
      return !rows_.context().failed();
    }
    return true;
  }

  void DecodeJson(const mapreduce::Record& record) {
    size_t row = AddRow(record);
    if (json_.names.empty()) return;
    Context& context = rows_.context();
    ReadJsonFields(record.value, json_.names, json_.types, context, json_.values.data(), &drift_);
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
  ScannedRows scanned_;
  RowBuffer& rows_ = scanned_.rows();
  TypeDrift drift_;
  std::vector<size_t> json_texts_;  // the columns whose invalid JSON may be skipped
  Context json_check_;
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

absl::Status RunSource(const ScanSource& source, TaskContext& task, Consumer* next) {
  RecordScanner scanner(source, task, next);
  absl::Status status = task.options.scan(
      [&scanner](std::span<const mapreduce::Record> records) { return scanner.Add(records); });
  return status.ok() ? scanner.Finish() : status;
}

absl::Status RunSource(const IndexSource& source, TaskContext& task, Consumer* next) {
  RecordScanner scanner(source.records, task, next);
  absl::Status status = task.options.look_up(source.collection, source.entries,
                                             std::bind_front(&RecordScanner::Add, &scanner));
  return status.ok() ? scanner.Finish() : status;
}

}  // namespace kvd::sql
