// A queue whose work is taken with a lease: `queue/number` has the work, `queue!number` says that
// it is taken.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/kv/transact_for.h"
#include "client/lib/recipes/place.h"
#include "client/lib/recipes/queue_consumer.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {
namespace {

// Returns the ID. Unlike a transaction, this does not conflict with other producers.
absl::StatusOr<std::string> PushAtEnd(Client* client, std::string_view queue,
                                      std::string_view value) {
  std::string counter = recipes::CounterOf(queue);
  std::string line = recipes::LineOf(queue);
  for (int64_t step = 1;;) {
    auto counted = recipes::IncrementCounter(client, counter, step);
    if (!counted.ok()) return counted.status();
    auto number = static_cast<uint64_t>(*counted);
    if (number > recipes::kNumberMax) {
      return absl::FailedPreconditionError(absl::StrCat("key ", Printable(counter),
                                                        " has the value ", *counted,
                                                        ", outside of 0 to ", recipes::kNumberMax));
    }
    std::string key = recipes::NumberedKey(line, number);
    auto put = client->Put(key, value, {.conditions = {Condition::Absent(key)}});
    // The condition needs the read permission on items, which a producer need not have.
    if (absl::IsPermissionDenied(put.status())) put = client->Put(key, value);
    if (!put.ok()) return put.status();
    if (put->applied) return recipes::ItemId(recipes::NumberedKey("", number), value);
    // A delete or a restore has lowered the counter: continue behind the last item.
    auto last = recipes::ReadEntries(
        client, {.prefix = line, .first = number, .limit = 1, .reverse = true, .keys_only = true});
    if (!last.ok()) return last.status();
    step = last->rows.empty() ? 1 : static_cast<int64_t>(last->rows[0].number - number) + 1;
  }
}

}  // namespace

absl::Status PushWork(Client* client, std::string_view queue, std::string_view value) {
  return PushAtEnd(client, queue, value).status();
}

absl::StatusOr<std::unique_ptr<Work>> TakeWork(Client* client, std::string_view queue,
                                               const HoldOptions& options) {
  auto items = recipes::QueueConsumer(client, queue, 1, options, std::nullopt).Take();
  if (!items.ok()) return items.status();
  return std::move(items->front());
}

WorkQueue::WorkQueue(Client* client, std::string_view name, QueueOptions options)
    : client_(client), name_(name), options_(std::move(options)) {
  if (options_.dead_letter.empty()) options_.dead_letter = name_ + "/dead";
}

absl::Status WorkQueue::Push(std::string_view value, std::chrono::milliseconds delay) const {
  return PushWithId(value, delay).status();
}

absl::Status WorkQueue::PushIn(Transaction& transaction, std::string_view value,
                               std::chrono::milliseconds delay) const {
  return PushWithIdIn(transaction, value, delay).status();
}

absl::StatusOr<std::string> WorkQueue::PushWithId(std::string_view value,
                                                  std::chrono::milliseconds delay) const {
  if (delay.count() <= 0) return PushAtEnd(client_, name_, value);
  return client::TransactFor(client_,
                             [&](Transaction& t) { return PushWithIdIn(t, value, delay); });
}

absl::StatusOr<std::string> WorkQueue::PushWithIdIn(Transaction& transaction,
                                                    std::string_view value,
                                                    std::chrono::milliseconds delay) const {
  auto position = recipes::QueueKeys(client_, name_).Add(transaction, value, 0, delay);
  if (!position.ok()) return position;
  return recipes::ItemId(*position, value);
}

absl::StatusOr<bool> WorkQueue::Cancel(std::string_view id) const {
  const recipes::QueueKeys keys(client_, name_);
  return client::TransactFor(client_, [&](Transaction& t) { return keys.Cancel(t, id); });
}

absl::StatusOr<std::unique_ptr<QueueItem>> WorkQueue::Take(const HoldOptions& options) const {
  auto items = TakeBatch(1, options);
  if (!items.ok()) return items.status();
  return std::move(items->front());
}

absl::StatusOr<std::vector<std::unique_ptr<QueueItem>>> WorkQueue::TakeBatch(
    uint64_t count, const HoldOptions& options) const {
  if (absl::Status valid = recipes::CheckItemCount(count); !valid.ok()) return valid;
  return recipes::QueueConsumer(client_, name_, count, options, options_).Take();
}

}  // namespace kvd
