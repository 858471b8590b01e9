// Collects the outcomes of calls that run in parallel. Copies share their state. Lives on one loop.
#pragma once

#include <functional>
#include <memory>
#include <utility>

#include "absl/status/status.h"

namespace kvd::node {

class FanIn {
 public:
  using Done = std::function<void(const absl::Status&)>;

  // The last of `count` calls of End passes the first error, or OK, to `done`. Without any call,
  // `done` does not run.
  FanIn(size_t count, Done done) : state_(std::make_shared<State>(State{count, std::move(done)})) {}

  void End(const absl::Status& outcome) const {
    state_->error.Update(outcome);
    if (--state_->pending == 0) state_->done(state_->error);
  }
  bool failed() const { return !state_->error.ok(); }

 private:
  struct State {
    size_t pending;
    Done done;
    absl::Status error = {};
  };

  std::shared_ptr<State> state_;
};

}  // namespace kvd::node
