#include "server/daemon/job_host/input_page.h"

#include <algorithm>
#include <utility>

#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"

namespace kvd::jobs {

bool InputPageWriter::Add(std::string_view key, std::string_view value, bool temporary) {
  constexpr size_t kVarintBytesMax = 8;  // of one row
  if (!rows_.empty() && rows_.size() + key.size() + value.size() + kVarintBytesMax > bytes_)
    return false;
  const auto shared = static_cast<size_t>(std::ranges::mismatch(key, key_).in1 - key.begin());
  Writer w(&rows_);
  w.Varint(shared);
  w.Bytes(key.substr(shared));
  w.Varint(value.size() * 2 + (temporary ? 1 : 0));
  w.Raw(value);
  key_.resize(key.size());
  key.copy(key_.data() + shared, key.size() - shared, shared);
  return true;
}

InputPage InputPageWriter::Finish(std::string end, bool more) && {
  InputPage page;
  page.set_crc32c(Crc32c(rows_));
  page.set_rows(std::move(rows_));
  page.set_end(std::move(end));
  page.set_more(more);
  return page;
}

absl::Status VisitRows(const InputPage& page, InputVisitor visit) {
  if (Crc32c(page.rows()) != page.crc32c())
    return absl::DataLossError("a page of input from another store has a wrong checksum");
  Reader r(page.rows());
  std::string key;
  while (!r.Done()) {
    const uint64_t shared = r.Varint();
    const std::string_view suffix = r.Bytes();
    const uint64_t tag = r.Varint();
    const std::string_view value = r.Raw(tag / 2);
    if (!r.ok() || shared > key.size())
      return absl::DataLossError("a page of input from another store is malformed");
    key.resize(shared + suffix.size());
    suffix.copy(key.data() + shared, suffix.size());
    if (!visit(key, value, tag % 2 == 1)) break;
  }
  return absl::OkStatus();
}

}  // namespace kvd::jobs
