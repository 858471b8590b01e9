#include "mapreduce/runner/resources/helpers.h"

#include <utility>

#include "proto/foundation/runtime/background_pace.h"

namespace kvd::jobs {

Helpers::Helpers(size_t threads) {
  for (size_t i = 0; i < threads; ++i) threads_.emplace_back([this] { Work(); });
}

void Helpers::Stop() {
  {
    MutexLock lock(&mutex_);
    stopping_ = true;
    changed_.NotifyAll();
  }
  for (std::thread& thread : threads_) thread.join();
  threads_.clear();
}

void Helpers::Post(kvd::Task task) {
  {
    MutexLock lock(&mutex_);
    if (!stopping_) {
      tasks_.push_back(std::move(task));
      changed_.NotifyOne();
      return;
    }
  }
  task();
}

void Helpers::Work() {
  ScheduleAsBackground();
  while (true) {
    kvd::Task task;
    {
      MutexLock lock(&mutex_);
      while (tasks_.empty() && !stopping_) changed_.Wait(&mutex_);
      if (tasks_.empty()) return;
      task = std::move(tasks_.front());
      tasks_.pop_front();
    }
    task();
  }
}

}  // namespace kvd::jobs
