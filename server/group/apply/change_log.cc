#include "server/group/apply/change_log.h"

#include <algorithm>

namespace kvd::shard {

ChangeLog::Changes::const_iterator ChangeLog::From(Timestamp at) const {
  return std::lower_bound(changes_.begin(), changes_.end(), at,
                          [](const Change& change, Timestamp t) { return change.at < t; });
}

void ChangeLog::Note(std::string_view key, Timestamp at, std::string version) {
  if (listens_) fresh_.emplace_back(at, key);
  if (at <= since_) return;
  Change change{at, std::string(key), std::move(version)};
  bytes_ += CostOf(change);
  // A part of a write over several groups may be of an earlier time than what came before it.
  auto place = changes_.end();
  while (place != changes_.begin() && std::prev(place)->at > at) --place;
  changes_.insert(place, std::move(change));
  while (bytes_ > bytes_max_) DropUpTo(changes_.front().at);
}

void ChangeLog::Skip(Timestamp at) {
  if (listens_) fresh_.emplace_back(at, "");
  DropUpTo(at);
}

void ChangeLog::Restart(Timestamp at) {
  changes_.clear();
  bytes_ = 0;
  since_ = at;
  if (listens_) fresh_.emplace_back(at, "");
}

void ChangeLog::DropUpTo(Timestamp at) {
  since_ = std::max(since_, at);
  while (!changes_.empty() && changes_.front().at <= since_) {
    bytes_ -= CostOf(changes_.front());
    changes_.pop_front();
  }
}

}  // namespace kvd::shard
