// Tasks for another loop, all of a turn at a time: waking a loop costs more than a task.
#pragma once

#include <utility>
#include <vector>

#include "proto/foundation/runtime/lifetime.h"
#include "proto/foundation/runtime/loop.h"

namespace kvd::node {

class LoopMail {
 public:
  // Both outlive it.
  LoopMail(Loop* from, Loop* to) : from_(from), to_(to) {}

  // On the loop that it comes from.
  void Send(Task task) {
    tasks_.push_back(std::move(task));
    if (tasks_.size() > 1) return;
    from_->Post(lifetime_.Bind([this] { Leave(); }));
  }

 private:
  void Leave() {
    to_->Post([tasks = std::exchange(tasks_, {})]() mutable {
      for (Task& task : tasks) task();
    });
  }

  Loop* const from_;
  Loop* const to_;
  std::vector<Task> tasks_;
  Lifetime lifetime_;
};

}  // namespace kvd::node
