// Chooses a waiting map task for a store, by the places of the tasks' inputs. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

class LocalTasks {
 public:
  explicit LocalTasks(StoreId store) : store_(store) {}

  // `holders` have a replica of the task's input. Returns whether the store is one of them.
  bool Add(const TaskId& task, std::vector<StoreId> holders) {
    if (std::find(holders.begin(), holders.end(), store_) == holders.end()) return false;
    std::sort(holders.begin(), holders.end());
    ++backlogs_.try_emplace(std::move(holders), Backlog{task}).first->second.tasks;
    return true;
  }

  // Returns the first task of the replica set with the most waiting tasks per replica. In key
  // order, the last tasks of a stage would have the same replicas, and other stores would be idle.
  std::optional<TaskId> Choose() const {
    auto is_shorter = [](const auto& a, const auto& b) {
      return a.second.tasks * b.first.size() < b.second.tasks * a.first.size();
    };
    auto longest = std::max_element(backlogs_.begin(), backlogs_.end(), is_shorter);
    if (longest == backlogs_.end()) return std::nullopt;
    return longest->second.first;
  }

 private:
  struct Backlog {
    TaskId first;
    size_t tasks = 0;
  };

  const StoreId store_;
  std::map<std::vector<StoreId>, Backlog> backlogs_;  // by sorted holders, which include the store
};

}  // namespace kvd::jobs
