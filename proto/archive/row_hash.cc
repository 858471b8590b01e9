#include "proto/archive/row_hash.h"

#include <xxhash.h>

#include <bit>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/released_errors.h"
#include "proto/types/timestamp_text.h"

namespace kvd::backup {

RowHash HashOf(std::string_view key, std::string_view value, const v1::Version& version) {
  static_assert(std::endian::native == std::endian::little);
  XXH128_hash_t of_key = XXH3_128bits(key.data(), key.size());
  XXH128_hash_t of_value = XXH3_128bits(value.data(), value.size());
  const uint64_t fields[] = {of_key.high64,
                             of_key.low64,
                             of_value.high64,
                             of_value.low64,
                             version.version(),
                             version.put_version(),
                             static_cast<uint64_t>(version.etcd_lease().id()),
                             (version.leased() ? 1U : 0U) | (version.expires_at() != 0 ? 2U : 0U)};
  XXH128_hash_t hash = XXH3_128bits(fields, sizeof fields);
  return {hash.high64, hash.low64};
}

void AddRowHash(const RowHash& row, Hash* sum) {
  sum->set_high(sum->high() + row.high);
  sum->set_low(sum->low() + row.low);
  sum->set_rows(sum->rows() + 1);
}

void AddHash(const Hash& rows, Hash* sum) {
  sum->set_high(sum->high() + rows.high());
  sum->set_low(sum->low() + rows.low());
  sum->set_rows(sum->rows() + rows.rows());
}

absl::Status CompareHashes(const v1::KeyRange& keys, uint64_t timestamp, const Hash& of_chain,
                           const Hash& of_cluster) {
  if (of_chain.high() == of_cluster.high() && of_chain.low() == of_cluster.low() &&
      of_chain.rows() == of_cluster.rows())
    return absl::OkStatus();
  return absl::DataLossError(
      absl::StrCat("the hash of the range from ",
                   keys.start().empty() ? "the first key" : Printable(keys.start()), " to ",
                   keys.end().empty() ? "the last key" : Printable(keys.end()), " as of ",
                   TimeText(Timestamp(timestamp)), kHashDifferenceText, of_chain.rows(),
                   " keys) and the cluster (", of_cluster.rows(), " keys)"));
}

}  // namespace kvd::backup
