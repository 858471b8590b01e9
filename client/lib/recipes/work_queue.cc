// A queue whose work is taken with a lease: `queue/number` has the work, `queue!number` says that
// it is taken.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/lib/recipes/place.h"
#include "client/lib/recipes/queue_consumer.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd {

absl::Status PushWork(Client* client, std::string_view queue, std::string_view value) {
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
    if (absl::IsPermissionDenied(put.status())) return client->Put(key, value).status();
    if (!put.ok() || put->applied) return put.status();
    // A delete or a restore has lowered the counter: continue behind the last item.
    auto last = recipes::ReadEntries(
        client, {.prefix = line, .first = number, .limit = 1, .reverse = true, .keys_only = true});
    if (!last.ok()) return last.status();
    step = last->rows.empty() ? 1 : static_cast<int64_t>(last->rows[0].number - number) + 1;
  }
}

absl::StatusOr<std::unique_ptr<Work>> TakeWork(Client* client, std::string_view queue,
                                               const HoldOptions& options) {
  return recipes::QueueConsumer(client, queue, options, std::nullopt).Take();
}

WorkQueue::WorkQueue(Client* client, std::string_view name, QueueOptions options)
    : client_(client), name_(name), options_(std::move(options)) {
  if (options_.dead_letter.empty()) options_.dead_letter = name_ + "/dead";
}

absl::Status WorkQueue::Push(std::string_view value, std::chrono::milliseconds delay) const {
  if (delay.count() <= 0) return PushWork(client_, name_, value);
  return client_->Transact([&](Transaction& t) { return PushIn(t, value, delay); });
}

absl::Status WorkQueue::PushIn(Transaction& transaction, std::string_view value,
                               std::chrono::milliseconds delay) const {
  return recipes::QueueKeys(client_, name_).Add(transaction, value, 0, delay);
}

absl::StatusOr<std::unique_ptr<QueueItem>> WorkQueue::Take(const HoldOptions& options) const {
  return recipes::QueueConsumer(client_, name_, options, options_).Take();
}

}  // namespace kvd
