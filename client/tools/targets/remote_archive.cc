#include "client/tools/targets/remote_archive.h"

#include <random>

#include "absl/strings/str_cat.h"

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

std::string KeyText(const std::string& id) {
  return id.empty() ? "no backup key" : "the backup key of ID " + id;
}

// `probe` is an object that another store has written, and `key` is that store's.
absl::Status CheckStore(const Archive& own, uint64_t store, const std::string& probe,
                        const std::string& key) {
  absl::Status status = own.objects->Get(probe, 0, 1).status();
  if (absl::IsNotFound(status)) {
    return absl::FailedPreconditionError(
        absl::StrCat(own.objects->PathOf(""), " is not shared by all stores: store ", store,
                     " does not see a file that another store has written there"));
  }
  if (status.ok()) status = own.objects->Put(probe, "kvd");
  absl::StatusOr<std::string> own_key = status.ok() ? own.keys->KeyId() : status;
  if (!own_key.ok() || *own_key == key) return own_key.status();
  return absl::FailedPreconditionError(absl::StrCat("store ", store, " has ", KeyText(*own_key),
                                                    ", but another store has ", KeyText(key),
                                                    ": all need the same first key"));
}

}  // namespace

Archive OpenRemoteArchive(const std::shared_ptr<StoreTasks>& tasks, const std::string& target,
                          uint64_t store_id) {
  auto remote = std::make_shared<RemoteTarget>(tasks, target, store_id);
  return {remote, remote, kRemoteReadsAhead};
}

absl::StatusOr<TargetCheck> CheckTargetOnAllStores(const std::shared_ptr<StoreTasks>& tasks,
                                                   const std::string& target) {
  Archive any = OpenRemoteArchive(tasks, target);
  const std::string probe = absl::StrCat(kProbePrefix, absl::Hex(std::random_device()()));
  absl::StatusOr<std::string> key = any.keys->KeyId();
  absl::Status status = key.ok() ? any.objects->Put(probe, "kvd") : key.status();
  if (!status.ok()) return status;
  TargetCheck check{.encrypted = !key->empty()};
  std::vector<Archive> responding;
  for (const StoreTasks::Member& member : tasks->members()) {
    Archive own = OpenRemoteArchive(tasks, target, member.id);
    // This call does not access the target.
    if (client::IsPassing(own.keys->KeyId().status())) {
      check.warnings.push_back(
          absl::StrCat("store ", member.id, " does not respond, and was not checked"));
      continue;
    }
    responding.push_back(own);
    if (status.ok()) status = CheckStore(own, member.id, probe, *key);
  }
  if (!status.ok()) {
    for (const Archive& own : responding) own.objects->Delete({probe}).IgnoreError();
    return status;
  }
  if (absl::Status deleted = any.objects->Delete({probe}); !deleted.ok())
    check.warnings.push_back(absl::StrCat("the stores cannot delete backups: ", deleted.message()));
  BackupTask claim;
  claim.set_target(target);
  claim.mutable_prepare();
  status = tasks->Run(claim).status();
  if (!status.ok()) return status;
  return check;
}

}  // namespace kvd::backup
