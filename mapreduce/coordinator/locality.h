// Chooses a waiting map task for a store, by the places of the tasks' inputs. Pure.
#pragma once

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "absl/functional/function_ref.h"
#include "mapreduce/coordinator/state/types.h"

namespace kvd::jobs {

class Backlogs {
 public:
  explicit Backlogs(StoreId store) : store_(store) {}

  // `holders` have a replica of the task's input. An overdue task has waited for them long enough.
  void Add(const TaskId& task, std::vector<StoreId> holders, bool overdue) {
    std::sort(holders.begin(), holders.end());
    const bool local = std::binary_search(holders.begin(), holders.end(), store_);
    Backlog& backlog =
        (local ? local_ : remote_).try_emplace(std::move(holders), Backlog{task}).first->second;
    ++backlog.tasks;
    backlog.overdue = backlog.overdue || overdue;
  }

  // Prefers a task with local input. Other tasks are left to their holders until they are overdue,
  // if the holders have a slot for each of them.
  std::optional<TaskId> Choose(absl::FunctionRef<uint32_t(StoreId)> slots_of) && {
    std::erase_if(remote_, [slots_of](const auto& item) {
      size_t slots = 0;
      for (StoreId holder : item.first) slots += slots_of(holder);
      return !item.second.overdue && item.second.tasks <= slots;
    });
    return FirstOfLongest(local_.empty() ? remote_ : local_);
  }

 private:
  struct Backlog {
    TaskId first;
    size_t tasks = 0;
    bool overdue = false;
  };
  using ByHolders = std::map<std::vector<StoreId>, Backlog>;

  // The longest backlog has the most tasks for each holder. In key order, the last tasks of a stage
  // would have the same holders, and other stores would be idle.
  static std::optional<TaskId> FirstOfLongest(const ByHolders& backlogs) {
    auto is_shorter = [](const auto& a, const auto& b) {
      return a.second.tasks * b.first.size() < b.second.tasks * a.first.size();
    };
    auto longest = std::max_element(backlogs.begin(), backlogs.end(), is_shorter);
    if (longest == backlogs.end()) return std::nullopt;
    return longest->second.first;
  }

  const StoreId store_;
  ByHolders local_;
  ByHolders remote_;
};

}  // namespace kvd::jobs
