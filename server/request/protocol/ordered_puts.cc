#include "server/request/protocol/ordered_puts.h"

#include <algorithm>
#include <vector>

#include "proto/foundation/base/limits.h"
#include "proto/types/error.h"
#include "server/group/state/ordered_key.h"

namespace kvd::service {
namespace {

using BatchOperations = google::protobuf::RepeatedPtrField<v1::BatchOperation>;
using Placeholders = std::vector<std::pair<int, std::string>>;  // with their positions

bool HasOrderedPut(const BatchOperations& operations) {
  return std::ranges::any_of(operations, &v1::BatchOperation::has_ordered_put);
}

// Distinguishes the writes that different groups commit at one timestamp. A retry may reach a
// store of another release, so this function must never change.
uint64_t NonceOfWriter(const v1::Writer& writer) {
  return (writer.client_id() * 0x9E3779B97F4A7C15 >> 16) + writer.sequence();
}

absl::Status PlaceBranch(uint64_t nonce, BatchOperations* operations, Placeholders* placed) {
  constexpr size_t kPrefixBytesMax = kKeyBytesMax - shard::kOrderedSuffixBytes;
  static_assert(kBatchOperationsMax <= UINT16_MAX);
  for (int i = 0; i < operations->size(); ++i) {
    v1::BatchOperation& op = (*operations)[i];
    if (!op.has_ordered_put()) continue;
    if (op.key().empty() || op.key().size() > kPrefixBytesMax) {
      return LimitError("prefix of an ordered put", op.key().empty() ? 1 : kPrefixBytesMax,
                        op.key().size(), "bytes");
    }
    op.set_key(shard::OrderedPlaceholder(op.key(), nonce, static_cast<uint16_t>(i)));
    placed->emplace_back(i, op.key());
  }
  return absl::OkStatus();
}

// The primary key gets an outcome version. At placeholders these would accumulate behind the last
// key, where every reader of new keys would step over them. A key of an earlier time never exists.
void LeadWithEarlierKey(Timestamp earlier, v1::BatchRequest* batch) {
  if (!batch->conditions().empty() || batch->operations().empty() ||
      !batch->operations(0).has_ordered_put())
    return;
  v1::Condition* always = batch->add_conditions();
  always->set_key(shard::CompleteOrderedKey(batch->operations(0).key(), earlier));
  always->mutable_key()->back() = '-';
  always->set_absent(true);
}

void AddCreatedKeys(const Placeholders& placed, v1::BatchResponse* response) {
  for (const auto& [position, placeholder] : placed) {
    if (position >= response->items_size()) return;
    response->mutable_items(position)->set_key(
        shard::CompleteOrderedKey(placeholder, Timestamp(response->version())));
  }
}

}  // namespace

absl::Status PlaceOrderedPuts(Loop* loop, RequestItem* item,
                              std::function<void(ResponseItem)>* done) {
  if (!HasOrderedPut(item->batch().operations()) && !HasOrderedPut(item->batch().otherwise()))
    return absl::OkStatus();
  v1::BatchRequest* batch = item->mutable_batch();
  const v1::Writer& writer = batch->header().writer();
  const bool anonymous = writer.client_id() == 0;
  const uint64_t nonce = anonymous ? loop->random().Next() : NonceOfWriter(writer);
  Placeholders operations, otherwise;
  absl::Status status = PlaceBranch(nonce, batch->mutable_operations(), &operations);
  status.Update(PlaceBranch(nonce, batch->mutable_otherwise(), &otherwise));
  if (!status.ok()) return status;
  LeadWithEarlierKey(
      anonymous ? TimestampFromMillis(loop->WallMillis()) : Timestamp(writer.token()), batch);
  *done = [operations = std::move(operations), otherwise = std::move(otherwise),
           done = std::move(*done)](ResponseItem out) {
    if (out.has_batch())
      AddCreatedKeys(out.batch().conditions_held() ? operations : otherwise, out.mutable_batch());
    done(std::move(out));
  };
  return status;
}

}  // namespace kvd::service
