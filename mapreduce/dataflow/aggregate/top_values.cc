#include "mapreduce/dataflow/aggregate/top_values.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "mapreduce/dataflow/aggregate/number_codec.h"
#include "mapreduce/dataflow/files/limits.h"
#include "mapreduce/sql/values/order.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::mapreduce {

bool TopValues::Before(const Entry& a, const Entry& b) {
  const int order = sql::Compare(sql::Type::kNumeric, a.number.value(), b.number.value());
  return order != 0 ? order > 0 : a.payload < b.payload;
}

void TopValues::Insert(Entry entry, uint32_t top) {
  if (entries_.size() >= top && !Before(entry, entries_.back())) return;
  bytes_ += entry.payload.size();
  entries_.insert(std::upper_bound(entries_.begin(), entries_.end(), entry, Before),
                  std::move(entry));
  if (entries_.size() <= top) return;
  bytes_ -= entries_.back().payload.size();
  entries_.pop_back();
}

absl::Status TopValues::Add(std::string_view value, uint32_t top, bool wide) {
  size_t end = value.find_first_of(" \t");
  auto number = ParseNumber(value.substr(0, end));
  if (!number.ok()) return number.status();
  if (!wide && !HasNarrowForm(number->value()))
    return ParseNumber(value.substr(0, end), wide).status();
  std::string_view payload = end == value.npos ? std::string_view() : value.substr(end + 1);
  if (payload.size() > kTopPayloadMax) {
    // A limit is no fault of the record.
    return absl::ResourceExhaustedError(absl::StrCat("the text after a TOPK value's number is ",
                                                     payload.size(), " B, the limit is ",
                                                     kTopPayloadMax));
  }
  Insert({*number, std::string(payload)}, top);
  return absl::OkStatus();
}

// A count, then of each entry the number and the length-prefixed payload.
void TopValues::Encode(std::string* out) const {
  Writer w(out);
  w.Varint(entries_.size());
  for (const Entry& entry : entries_) {
    EncodeNumber(entry.number.value(), out);
    w.Bytes(entry.payload);
  }
}

bool TopValues::Merge(std::string_view encoded, uint32_t top) {
  Reader counter(encoded);
  uint64_t count = counter.Count();
  std::string_view rest = counter.rest();
  if (!counter.ok() || count > kTopMax) return false;
  for (uint64_t i = 0; i < count; ++i) {
    std::optional<OwnedNumeric> number = DecodeNumber(&rest);
    if (!number) return false;
    Reader r(rest);
    std::string_view payload = r.Bytes();
    if (!r.ok() || payload.size() > kTopPayloadMax) return false;
    rest = r.rest();
    Insert({*std::move(number), std::string(payload)}, top);
  }
  return rest.empty();
}

void TopValues::Render(std::string* out) const {
  for (const Entry& entry : entries_) {
    if (&entry != &entries_.front()) out->push_back('\n');
    AppendNumber(entry.number.value(), out);
    if (entry.payload.empty()) continue;
    out->push_back(' ');
    out->append(entry.payload);
  }
}

}  // namespace kvd::mapreduce
