// The keys of one queue, and the transactional steps that move an item between them.
#pragma once

#include <string>
#include <utility>

#include "client/lib/recipes/entries.h"
#include "client/lib/recipes/queue_counter.h"
#include "kvd/queue.h"

namespace kvd::recipes {

// Ends the attempt count of an item that has been taken.
inline constexpr char kTakenMark = '!';

class QueueKeys {
 public:
  QueueKeys(Client* client, std::string name) : client_(client), name_(std::move(name)) {}

  const std::string& name() const { return name_; }
  std::string items() const { return name_ + '/'; }
  std::string claims() const { return name_ + '!'; }
  std::string delayed() const { return name_ + "/@"; }
  std::string Item(uint64_t number) const { return NumberedKey(items(), number); }
  std::string Claim(uint64_t number) const { return NumberedKey(claims(), number); }
  std::string Attempts(uint64_t number) const { return NumberedKey(name_ + "!#", number); }

  // Adds an item that has already had `attempts`.
  absl::Status Add(Transaction& t, std::string_view value, uint64_t attempts,
                   std::chrono::milliseconds delay) const;
  void Remove(Transaction& t, uint64_t number) const;
  // Moves an item whose attempt has failed to the end, or to the dead-letter queue.
  absl::Status Requeue(Transaction& t, const Entry& item, uint64_t attempts,
                       const QueueOptions& options) const;
  // Moves a delayed item into the queue, unless another client has done so.
  absl::Status Promote(Transaction& t, const std::string& key) const;

 private:
  Client* client_;
  std::string name_;
};

}  // namespace kvd::recipes
