#include "mapreduce/tables/query_tables.h"

#include "proto/foundation/encoding/codec.h"
#include "proto/types/error.h"

namespace kvd::jobs {
namespace {

constexpr uint8_t kPartDescribed = 1;
constexpr uint8_t kPartHasRows = 2;

}  // namespace

absl::StatusOr<std::vector<InputTable>> QueryTables(const std::vector<TablePart>& parts) {
  std::vector<InputTable> tables;
  size_t bytes = 0;
  for (const TablePart& part : parts) {
    if (absl::Status complete = CheckComplete(part); !complete.ok()) return complete;
    InputTable table{part.range.start, part.prefix, ""};
    Writer w(&table.descriptor);
    w.Byte((part.described ? kPartDescribed : 0) | (part.has_rows ? kPartHasRows : 0));
    w.Bytes(part.described ? EncodeDescriptor(part.descriptor) : "");
    w.Bytes(part.descriptor.types.empty() ? "" : EncodeTypes(part.descriptor.types));
    bytes += table.start.size() + table.prefix.size() + table.descriptor.size();
    tables.push_back(std::move(table));
  }
  if (bytes > kInputTableBytesMax)
    return LimitError("the table descriptors of the inputs", kInputTableBytesMax, bytes, "bytes");
  return tables;
}

std::vector<TablePart> QueryParts(const JobSpec& spec) {
  std::vector<TablePart> parts;
  for (const InputTable& table : spec.tables) {
    TablePart part;
    for (const KeyRange& input : spec.inputs) {
      if (input.Contains(table.start)) part.range = {table.start, input.end};
    }
    if (!parts.empty() && parts.back().range.Contains(table.start))
      parts.back().range.end = table.start;
    part.prefix = table.prefix;
    Reader r(table.descriptor);
    uint8_t flags = r.Byte();
    part.described = (flags & kPartDescribed) != 0;
    part.has_rows = (flags & kPartHasRows) != 0;
    std::string_view descriptor = r.Bytes();
    if (part.described) part.descriptor = DecodeDescriptor(descriptor);
    if (std::string_view types = r.Bytes(); !types.empty())
      part.descriptor.types = DecodeTypes(types);
    parts.push_back(std::move(part));
  }
  return parts;
}

}  // namespace kvd::jobs
