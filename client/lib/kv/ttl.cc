// Reads and changes a key's TTL without its value.
#include <algorithm>

#include "absl/time/clock.h"
#include "client/lib/kv/check_options.h"
#include "client/lib/kv/client_impl.h"
#include "client/lib/kv/convert.h"
#include "client/lib/kv/transaction_keys.h"
#include "proto/types/timestamp.h"

namespace kvd::client {
namespace {

uint64_t RemainingTtlMillis(const v1::GetResponse& get) {
  if (get.ttl_ms() != 0 || get.version().expires_at() == 0) return get.ttl_ms();
  // Stores up to 0.3.0 report only the time of the expiry.
  auto expiry = static_cast<int64_t>(MillisOf(Timestamp(get.version().expires_at())));
  return static_cast<uint64_t>(std::max<int64_t>(1, expiry - absl::ToUnixMillis(absl::Now())));
}

}  // namespace

absl::StatusOr<std::optional<KeyLifetime>> ClientImpl::ReadLifetime(std::string_view key,
                                                                    const ReadOptions& options) {
  RequestItem item = GetItem(key, options);
  item.mutable_get()->set_without_value(true);
  auto response = Call({"Ttl", CheckRead(options), options.deadline}, std::move(item));
  if (!response.ok()) return response.status();
  if (!response->get().found()) return std::nullopt;
  return KeyLifetime{RemainingTtlMillis(response->get()), response->get().version().leased()};
}

absl::StatusOr<std::optional<std::chrono::milliseconds>> ClientImpl::Ttl(
    std::string_view key, const ReadOptions& options) {
  auto lifetime = ReadLifetime(key, options);
  if (!lifetime.ok()) return lifetime.status();
  if (!lifetime->has_value()) return std::nullopt;
  uint64_t millis = (*lifetime)->ttl_ms;
  return millis == 0 ? std::chrono::milliseconds::max() : std::chrono::milliseconds(millis);
}

absl::StatusOr<WriteResult> ClientImpl::ChangeTtl(std::string_view method, const Operation& change,
                                                  const WriteOptions& options) {
  absl::Status valid = CheckNoTtl(options, method);
  valid.Update(CheckTtlOf(change));
  return WriteAnswer(Call({method, valid, options.deadline}, BatchItem({change}, options, {})));
}

absl::StatusOr<WriteResult> ClientImpl::SetTtl(std::string_view key, std::chrono::milliseconds ttl,
                                               const WriteOptions& options) {
  return ChangeTtl("SetTtl", Operation::SetTtl(std::string(key), ttl), options);
}

absl::StatusOr<WriteResult> ClientImpl::ExtendTtl(std::string_view key,
                                                  std::chrono::milliseconds extension,
                                                  const WriteOptions& options) {
  return ChangeTtl("ExtendTtl", Operation::ExtendTtl(std::string(key), extension), options);
}

absl::StatusOr<WriteResult> ClientImpl::RemoveTtl(std::string_view key,
                                                  const WriteOptions& options) {
  return ChangeTtl("RemoveTtl", Operation::RemoveTtl(std::string(key)), options);
}

}  // namespace kvd::client
