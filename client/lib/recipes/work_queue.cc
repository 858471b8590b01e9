// Work queues.
#include "absl/strings/str_cat.h"
#include "client/lib/kv/recipe_call.h"
#include "client/lib/recipes/taken_item.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {
namespace recipes {
namespace {

using QueueItems = std::vector<std::unique_ptr<QueueItem>>;

absl::Status CheckItemCount(uint64_t count) {
  if (count >= 1 && count <= WorkQueue::kBatchMax) return absl::OkStatus();
  return absl::InvalidArgumentError(
      absl::StrCat("count is ", count, ", it must be 1 to ", WorkQueue::kBatchMax));
}

// Returns the ID. `transaction` may be null.
absl::StatusOr<std::string> PushItem(Client* client, Transaction* transaction,
                                     std::string_view queue, std::string_view value,
                                     std::chrono::milliseconds delay) {
  v1::PushRequest request;
  request.set_name(std::string(queue));
  request.set_value(std::string(value));
  request.set_delay_ms(DelayMillis(delay));
  auto response = client::CallRecipeIn<kv::Push>(client, transaction, std::move(request));
  if (!response.ok()) return response.status();
  return response->id();
}

// Returns no items if the lease has been lost by this client's clock: it is no longer renewed.
QueueItems HoldItems(client::ClientImpl* client, const v1::TakeRequest& request,
                     v1::TakeResponse response, std::unique_ptr<client::KeptLease> lease,
                     const HoldOptions& options) {
  const bool holds = lease->SetOnLost(options.on_lost);
  auto claims = std::make_shared<ClaimLease>(std::move(lease), response.version());
  QueueItems items;
  for (v1::QueueItem& item : *response.mutable_items())
    items.push_back(std::make_unique<TakenItem>(client, request, std::move(item), claims));
  if (holds) return items;
  for (const auto& item : items) item->Return().IgnoreError();
  return {};
}

absl::StatusOr<QueueItems> TakeItems(Client* client, v1::TakeRequest request,
                                     const HoldOptions& options) {
  auto impl = client::ClientImpl::Of(client);
  if (!impl.ok()) return impl.status();
  (*impl)->AwaitReleases(request.name());
  request.set_owner(options.owner);
  client::RecipeWait wait(options.wait);
  absl::StatusOr<std::unique_ptr<client::KeptLease>> lease = nullptr;
  // A worker outlives its leases. The limit ends a call whose leases expire before each response.
  constexpr int kLateLeasesMax = 3;
  for (int leases = 0, late_leases = 0;;) {
    if (*lease == nullptr || !(*lease)->Holds()) {
      if (wait.over() && ++late_leases > kLateLeasesMax)
        return absl::AbortedError("this client's lease has expired or was revoked: try again");
      lease = (*impl)->LeaseForHold(options.ttl, /*pooled=*/leases++ == 0);
      if (!lease.ok()) return lease.status();
    }
    request.set_lease_id((*lease)->id());
    *request.mutable_wait() = wait.Next();
    auto response = client::CallRecipe<kv::Take>(*impl, request);
    if (absl::IsNotFound(response.status())) {
      // The lease held no claim, so a new one serves as well.
      lease->reset();
    } else if (!response.ok()) {
      return response.status();
    } else if (!response->items().empty()) {
      QueueItems items =
          HoldItems(*impl, request, *std::move(response), std::exchange(*lease, nullptr), options);
      if (!items.empty()) return items;
    } else if (wait.over()) {
      (*lease)->Recycle();
      return absl::DeadlineExceededError(
          absl::StrCat("queue ", Printable(request.name()), " has no unclaimed work"));
    } else {
      request.set_ticket(response->ticket());
    }
  }
}

// Returns the last response, with the items of all.
absl::StatusOr<v1::GetQueueResponse> ReadQueue(Client* client, const std::string& queue,
                                               uint64_t peek) {
  v1::GetQueueRequest request;
  request.set_name(queue);
  request.set_peek(static_cast<uint32_t>(peek));
  google::protobuf::RepeatedPtrField<v1::QueueItem> items;
  while (true) {
    auto response = client::CallRecipe<kv::GetQueue>(client, request);
    if (!response.ok()) return response;
    for (v1::QueueItem& item : *response->mutable_items()) items.Add(std::move(item));
    if (response->next_page_token().empty()) {
      response->mutable_items()->Swap(&items);
      return response;
    }
    request.set_page_token(response->next_page_token());
  }
}

}  // namespace
}  // namespace recipes

absl::Status PushWork(Client* client, std::string_view queue, std::string_view value) {
  return recipes::PushItem(client, nullptr, queue, value, {}).status();
}

absl::StatusOr<std::unique_ptr<Work>> TakeWork(Client* client, std::string_view queue,
                                               const HoldOptions& options) {
  v1::TakeRequest request;
  request.set_name(std::string(queue));
  request.set_uncounted(true);
  auto items = recipes::TakeItems(client, std::move(request), options);
  if (!items.ok()) return items.status();
  return std::move(items->front());
}

WorkQueue::WorkQueue(Client* client, std::string_view name, QueueOptions options)
    : client_(client), name_(name), options_(std::move(options)) {}

absl::Status WorkQueue::Push(std::string_view value, std::chrono::milliseconds delay) const {
  return PushWithId(value, delay).status();
}

absl::Status WorkQueue::PushIn(Transaction& transaction, std::string_view value,
                               std::chrono::milliseconds delay) const {
  return PushWithIdIn(transaction, value, delay).status();
}

absl::StatusOr<std::string> WorkQueue::PushWithId(std::string_view value,
                                                  std::chrono::milliseconds delay) const {
  return recipes::PushItem(client_, nullptr, name_, value, delay);
}

absl::StatusOr<std::string> WorkQueue::PushWithIdIn(Transaction& transaction,
                                                    std::string_view value,
                                                    std::chrono::milliseconds delay) const {
  return recipes::PushItem(client_, &transaction, name_, value, delay);
}

absl::StatusOr<bool> WorkQueue::Cancel(std::string_view id) const {
  if (absl::Status valid = client::CheckUtf8("the item's ID", id); !valid.ok()) return valid;
  v1::CancelItemRequest request;
  request.set_name(name_);
  request.set_id(std::string(id));
  auto response = client::CallRecipe<kv::CancelItem>(client_, std::move(request));
  if (!response.ok()) return response.status();
  return response->removed();
}

absl::StatusOr<std::unique_ptr<QueueItem>> WorkQueue::Take(const HoldOptions& options) const {
  auto items = TakeBatch(1, options);
  if (!items.ok()) return items.status();
  return std::move(items->front());
}

absl::StatusOr<std::vector<std::unique_ptr<QueueItem>>> WorkQueue::TakeBatch(
    uint64_t count, const HoldOptions& options) const {
  if (absl::Status valid = recipes::CheckItemCount(count); !valid.ok()) return valid;
  v1::TakeRequest request;
  request.set_name(name_);
  request.set_count(static_cast<uint32_t>(count));
  request.mutable_retry()->set_max_attempts(options_.max_attempts);
  request.mutable_retry()->set_delay_ms(recipes::DelayMillis(options_.retry_delay));
  request.mutable_retry()->set_dead_letter(options_.dead_letter);
  return recipes::TakeItems(client_, std::move(request), options);
}

absl::StatusOr<QueueLength> WorkQueue::Length() const {
  auto counts = recipes::ReadQueue(client_, name_, /*peek=*/0);
  if (!counts.ok()) return counts.status();
  return QueueLength{counts->ready(), counts->taken(), counts->delayed()};
}

absl::StatusOr<std::vector<QueuedItem>> WorkQueue::Peek(uint64_t count) const {
  if (absl::Status valid = recipes::CheckItemCount(count); !valid.ok()) return valid;
  auto response = recipes::ReadQueue(client_, name_, count);
  if (!response.ok()) return response.status();
  std::vector<QueuedItem> items;
  for (v1::QueueItem& item : *response->mutable_items())
    items.push_back({item.id(), std::move(*item.mutable_value())});
  return items;
}

}  // namespace kvd
