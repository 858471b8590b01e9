#include "client/tools/targets/remote_archive.h"

namespace kvd::backup {
namespace {

using internal::v1::BackupTask;

constexpr size_t kRemoteReadsAhead = 8;

class RemoteTarget : public ObjectStore, public Keyring {
 public:
  RemoteTarget(std::shared_ptr<StoreTasks> tasks, const std::string& target, uint64_t store_id)
      : tasks_(std::move(tasks)) {
    base_.set_target(target);
    base_.set_store_id(store_id);
  }

  absl::Status Put(const std::string& name, std::string_view bytes) override {
    BackupTask task = base_;
    task.mutable_put()->set_name(name);
    task.mutable_put()->set_data(std::string(bytes));
    return DataOf(std::move(task)).status();
  }

  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override {
    BackupTask task = base_;
    task.mutable_get()->set_name(name);
    task.mutable_get()->set_offset(offset);
    task.mutable_get()->set_length(length);
    return DataOf(std::move(task));
  }

  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override {
    BackupTask task = base_;
    task.mutable_list()->set_folder(folder);
    for (std::vector<std::string> names;;) {
      task.mutable_list()->set_after(names.empty() ? after : names.back());
      auto page = tasks_->Run(task);
      if (!page.ok()) return page.status();
      names.insert(names.end(), page->names().begin(), page->names().end());
      if (!page->more()) return names;
    }
  }

  absl::Status Delete(const std::vector<std::string>& names) override {
    BackupTask task = base_;
    task.mutable_erase()->mutable_names()->Add(names.begin(), names.end());
    return DataOf(std::move(task)).status();
  }

  std::string PathOf(const std::string& name) const override {
    return name.empty() ? base_.target() : base_.target() + "/" + name;
  }

  absl::StatusOr<std::string> KeyId() override {
    BackupTask task = base_;
    task.mutable_get_key_id();
    return DataOf(std::move(task));
  }

  absl::StatusOr<std::string> Wrap(const std::string& key) override {
    BackupTask task = base_;
    task.mutable_wrap_key()->set_key(key);
    return DataOf(std::move(task));
  }

  absl::StatusOr<std::string> Unwrap(const std::string& wrapped) override {
    BackupTask task = base_;
    task.mutable_unwrap_key()->set_wrapped(wrapped);
    return DataOf(std::move(task));
  }

 private:
  absl::StatusOr<std::string> DataOf(BackupTask task) {
    auto result = tasks_->Run(std::move(task));
    if (!result.ok()) return result.status();
    return std::move(*result->mutable_data());
  }

  const std::shared_ptr<StoreTasks> tasks_;
  BackupTask base_;
};

}  // namespace

Archive OpenRemoteArchive(const std::shared_ptr<StoreTasks>& tasks, const std::string& target,
                          uint64_t store_id) {
  auto remote = std::make_shared<RemoteTarget>(tasks, target, store_id);
  return {remote, remote, kRemoteReadsAhead};
}

}  // namespace kvd::backup
