#include "server/backup/targets/timed_store.h"

#include <chrono>
#include <future>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/budget.h"

namespace kvd::backup {
namespace {

class TimedStore : public ObjectStore {
 public:
  TimedStore(std::shared_ptr<ObjectStore> store, std::shared_ptr<CallWatch> watch)
      : store_(std::move(store)), watch_(std::move(watch)) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override {
    return Call<absl::Status>(
        [name, copy = std::string(bytes)](ObjectStore& store) { return store.Put(name, copy); });
  }
  absl::Status Create(const std::string& name, std::string_view bytes) override {
    return Call<absl::Status>(
        [name, copy = std::string(bytes)](ObjectStore& store) { return store.Create(name, copy); });
  }
  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override {
    return Call<absl::StatusOr<std::string>>(
        [name, offset, length](ObjectStore& store) { return store.Get(name, offset, length); });
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override {
    return Call<absl::StatusOr<std::vector<std::string>>>(
        [folder, after](ObjectStore& store) { return store.List(folder, after); });
  }
  absl::Status Delete(const std::vector<std::string>& names) override {
    return Call<absl::Status>([names](ObjectStore& store) { return store.Delete(names); });
  }
  std::string PathOf(const std::string& name) const override { return store_->PathOf(name); }

 private:
  template <class Result, class Function>
  Result Call(Function function) {
    auto result = std::make_shared<Result>();
    absl::Status returned = watch_->Run(
        PathOf(""),
        [store = store_, result, call = std::move(function)] { *result = call(*store); });
    if (!returned.ok()) return returned;
    return std::move(*result);
  }

  const std::shared_ptr<ObjectStore> store_;
  const std::shared_ptr<CallWatch> watch_;
};

}  // namespace

absl::Status CallWatch::Run(const std::string& path, std::function<void()> call) {
  const std::chrono::seconds timeout(Budget(60, 5));
  auto blocked_error = [&] {
    return absl::UnavailableError(absl::StrCat(
        path, ": a call of its file system has not returned within ", timeout.count(), " s"));
  };
  if (*blocked_ > 0) return blocked_error();
  // Set by the first of the call's return and its timeout.
  auto ended = std::make_shared<std::atomic<bool>>(false);
  std::packaged_task<void()> task([call = std::move(call), ended, blocked = blocked_] {
    call();
    if (ended->exchange(true)) --*blocked;
  });
  std::future<void> returned = task.get_future();
  std::thread(std::move(task)).detach();
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (returned.wait_for(std::chrono::milliseconds(100)) != std::future_status::ready) {
    if (*stopping_) return absl::CancelledError("the store is stopping");
    if (std::chrono::steady_clock::now() < deadline || ended->exchange(true)) continue;
    ++*blocked_;
    return blocked_error();
  }
  return absl::OkStatus();
}

std::shared_ptr<ObjectStore> WithTimeout(std::shared_ptr<ObjectStore> store,
                                         std::shared_ptr<CallWatch> watch) {
  return std::make_shared<TimedStore>(std::move(store), std::move(watch));
}

}  // namespace kvd::backup
