#include "mapreduce/runner/resources/helpers.h"

#include <sys/resource.h>
#include <unistd.h>

#include <utility>

namespace kvd::jobs {
namespace {
constexpr int kNice = 10;
}  // namespace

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
  // On Linux a priority belongs to a thread. Without it the work is only less polite.
  (void)setpriority(PRIO_PROCESS, static_cast<id_t>(gettid()), kNice);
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
