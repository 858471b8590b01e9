#include "server/recipes/lock/line.h"

#include <algorithm>
#include <utility>

#include "proto/types/recipe_keys.h"

namespace kvd::served {

void Line::Add(uint64_t number, Place place) {
  if (deleted_.contains(number)) return;
  if (place.value.starts_with(recipes::kExclusive)) exclusive_.insert(number);
  places_[number] = std::move(place);
}

void Line::NoteWritten(uint64_t number, Place place) {
  deleted_.erase(number);
  Add(number, std::move(place));
}

void Line::NoteDeleted(uint64_t number, bool remember) {
  places_.erase(number);
  exclusive_.erase(number);
  if (remember) deleted_.insert(number);
}

void Line::Clear() {
  places_.clear();
  exclusive_.clear();
}

const Line::Place* Line::Find(uint64_t number) const {
  auto place = places_.find(number);
  return place == places_.end() ? nullptr : &place->second;
}

std::vector<uint64_t> Line::Blockers(const v1::AcquireRequest& request, uint64_t number) const {
  std::vector<uint64_t> ahead;
  if (request.mode() == v1::AcquireRequest::SHARED && !exclusive_.empty() &&
      *exclusive_.begin() < number)
    ahead.push_back(*exclusive_.begin());
  const uint64_t permits = std::max<uint64_t>(request.permits(), 1);
  if (request.mode() != v1::AcquireRequest::EXCLUSIVE || places_.size() < permits) return ahead;
  for (auto place = places_.begin(); ahead.size() < permits; ++place) {
    if (place->first >= number) return {};
    ahead.push_back(place->first);
  }
  return ahead;
}

}  // namespace kvd::served
