// Reuses the nodes of lists that serve as queues, which saves an allocation for each element.
#pragma once

#include <cstddef>
#include <list>
#include <utility>

namespace kvd::admission {

template <class T>
class SpareNodes {
 public:
  void Append(T value, std::list<T>* queue) {
    if (spare_.empty()) return queue->push_back(std::move(value));
    spare_.front() = std::move(value);
    queue->splice(queue->end(), spare_, spare_.begin());
  }

  // Requires: the queue is not empty.
  T TakeFirst(std::list<T>* queue) {
    constexpr size_t kSpareMax = 1024;
    T first = std::exchange(queue->front(), T());
    if (spare_.size() < kSpareMax) {
      spare_.splice(spare_.begin(), *queue, queue->begin());
    } else {
      queue->pop_front();
    }
    return first;
  }

 private:
  std::list<T> spare_;
};

}  // namespace kvd::admission
