#include "server/recipes/queue/claim.h"

#include <algorithm>

#include "proto/types/lease_records.h"

namespace kvd::served {
namespace {

void Describe(const QueueKeys& keys, const StoredItem& item, uint64_t lease, uint64_t version,
              v1::QueueItem* out) {
  out->set_id(ItemId(item.origin, out->value()));
  out->set_attempt(item.attempts);
  out->set_receipt(
      Receipt{*recipes::NumberIn("", item.position), item.origin, item.version, version, lease}
          .Encode());
  out->set_claim_key(keys.claims + item.position);
  v1::Condition* claimed = out->add_done_conditions();
  claimed->set_key(out->claim_key());
  claimed->set_version_equals(version);
  v1::Condition* unchanged = out->add_done_conditions();
  unchanged->set_key(keys.items + item.position);
  unchanged->set_version_equals(item.version);
  for (std::string& key : keys.KeysOf(item.position, item.origin))
    out->add_done_keys(std::move(key));
}

void Respond(const QueueKeys& keys, const std::vector<StoredItem>& items, uint64_t version,
             Call* call) {
  v1::TakeResponse* response = call->response().mutable_take();
  response->Clear();
  response->set_version(version);
  for (const StoredItem& item : items) {
    v1::QueueItem* out = response->add_items();
    out->set_value(item.value.data(), item.value.size());
    Describe(keys, item, call->request().take().lease_id(), version, out);
  }
}

// A last retry is taken alone: another item's crash must not make it a dead letter.
size_t TakenTogether(const std::vector<StoredItem>& items, const v1::TakeRequest& request) {
  auto last_retry = std::ranges::find_if(items, [&](const StoredItem& item) {
    return !request.uncounted() && item.attempts > 0 &&
           IsExhausted(item.attempts + 1, request.retry());
  });
  return std::max<size_t>(1, static_cast<size_t>(last_retry - items.begin()));
}

absl::Status RecoverClaim(Transaction& t, const QueueKeys& keys, Call* call) {
  auto claims = ReadEntries(t, {.prefix = keys.claims});
  if (!claims.ok()) return claims.status();
  auto is_earlier = [&t](Transaction::Value key) { return !key || key->version() != t.snapshot(); };
  std::erase_if(*claims, [&](const Entry& claim) { return is_earlier(claim.version); });
  // Another group may have committed a claim at the same timestamp, with another lease.
  std::vector<std::string> lease_records, positions;
  for (const Entry& claim : *claims) {
    lease_records.push_back(lease::AttachedKey(call->request().take().lease_id(),
                                               recipes::NumberedKey(keys.claims, claim.number)));
  }
  auto attached = t.MultiGet(lease_records);
  if (!attached.ok()) return attached.status();
  for (size_t i = 0; i < claims->size(); ++i) {
    if (!is_earlier((*attached)[i]))
      positions.push_back(recipes::NumberedKey("", (*claims)[i].number));
  }
  auto items = keys.Read(t, positions);
  if (items.ok()) Respond(keys, *items, t.snapshot(), call);
  return items.status();
}

}  // namespace

absl::Status ClaimItems(Transaction& t, const QueueWriter& queue, Call* call, Claim* claim) {
  const v1::TakeRequest& request = call->request().take();
  const QueueKeys& keys = queue.keys();
  std::vector<std::string> positions;
  positions.reserve(claim->numbers.size());
  for (uint64_t number : claim->numbers) positions.push_back(recipes::NumberedKey("", number));
  size_t read = 0;
  auto items = keys.Read(t, positions, &read);
  if (!items.ok()) return items.status();
  std::erase_if(*items, [](const StoredItem& item) { return item.claimed; });
  claim->left.assign(claim->numbers.begin() + static_cast<ptrdiff_t>(read), claim->numbers.end());
  claim->abandoned.clear();
  for (const StoredItem& item : *items) {
    if (item.abandoned && !request.uncounted())
      claim->abandoned.push_back({item.position, IsExhausted(item.attempts, request.retry())});
  }
  const bool claims = !items->empty() && claim->abandoned.empty() && !call->withdrawn();
  const size_t count = claims ? TakenTogether(*items, request) : 0;
  for (size_t i = count; i < items->size(); ++i)
    claim->left.push_back(*recipes::NumberIn("", (*items)[i].position));
  if (!claims) return absl::OkStatus();
  items->resize(count);
  for (StoredItem& item : *items) {
    keys.RequireUnclaimed(t, item);
    if (!request.uncounted())
      t.Put(keys.attempts + item.position, std::to_string(++item.attempts) + kTakenMark);
    t.Put(keys.claims + item.position, request.owner())->set_lease_id(request.lease_id());
  }
  queue.Witness(t);
  t.OnCommit([&keys, call, claim, items = *std::move(items)](uint64_t version) {
    claim->committed = true;
    Respond(keys, items, version, call);
  });
  return absl::OkStatus();
}

Idempotence IdempotenceOfTake(const std::shared_ptr<QueueWriter>& queue, const CallPtr& call) {
  return queue->IdempotenceOf(*call, [queue, call = call.get()](Transaction& t) {
    return RecoverClaim(t, queue->keys(), call);
  });
}

}  // namespace kvd::served
