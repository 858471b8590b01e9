#include "tests/sim/harness/sim_backups.h"

#include <algorithm>

#include "proto/foundation/base/check.h"

namespace kvd::sim {
namespace {

// Wraps a key by prefixing it, so that sizes do not depend on the random data keys.
class PrefixKeyring final : public backup::Keyring {
 public:
  explicit PrefixKeyring(bool has_key) : id_(has_key ? "test-key" : "") {}

  absl::StatusOr<std::string> KeyId() override { return id_; }
  absl::StatusOr<std::string> Wrap(const std::string& key) override {
    return id_.empty() ? "" : id_ + key;
  }
  absl::StatusOr<std::string> Unwrap(const std::string& wrapped) override {
    if (id_.empty()) return absl::FailedPreconditionError("no key is given");
    if (!wrapped.starts_with(id_)) return absl::DataLossError("its key is corrupt");
    return wrapped.substr(id_.size());
  }

 private:
  const std::string id_;
};

}  // namespace

absl::Status SimBucket::Put(const std::string& name, std::string_view bytes) {
  objects_[name] = bytes;
  if (on_put) on_put(name);
  return absl::OkStatus();
}

absl::StatusOr<std::string> SimBucket::Get(const std::string& name, uint64_t offset,
                                           uint64_t length) {
  KVD_CHECK(length > 0);
  auto found = objects_.find(name);
  if (found == objects_.end()) return absl::NotFoundError(PathOf(name) + " does not exist");
  return found->second.substr(std::min<uint64_t>(offset, found->second.size()), length);
}

absl::StatusOr<std::vector<std::string>> SimBucket::List(const std::string& folder,
                                                         const std::string& after) {
  KVD_CHECK((folder.empty() || folder.ends_with('/')) && !after.ends_with('/'));
  std::vector<std::string> entries;
  for (auto it = objects_.upper_bound(folder + after);
       it != objects_.end() && it->first.starts_with(folder); ++it) {
    std::string entry = it->first.substr(folder.size());
    if (size_t slash = entry.find('/'); slash != std::string::npos) entry.resize(slash + 1);
    if (entries.empty() || entries.back() != entry) entries.push_back(std::move(entry));
  }
  return entries;
}

absl::Status SimBucket::Delete(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (objects_.erase(name) != 0 && on_deleted) on_deleted(name);
  }
  return absl::OkStatus();
}

class SimTargets::FaultyBucket final : public backup::ObjectStore {
 public:
  FaultyBucket(SimTargets* targets, SimBucket* bucket) : targets_(*targets), bucket_(*bucket) {}

  absl::Status Put(const std::string& name, std::string_view bytes) override {
    if (Fails()) return Failure(name);
    absl::Status status = bucket_.Put(name, bytes);
    return LosesResponse() ? Failure(name) : status;
  }
  absl::StatusOr<std::string> Get(const std::string& name, uint64_t offset,
                                  uint64_t length) override {
    if (Fails()) return Failure(name);
    return bucket_.Get(name, offset, length);
  }
  absl::StatusOr<std::vector<std::string>> List(const std::string& folder,
                                                const std::string& after) override {
    if (Fails()) return Failure(folder);
    return bucket_.List(folder, after);
  }
  absl::Status Delete(const std::vector<std::string>& names) override {
    if (Fails()) return Failure("");
    if (!LosesResponse()) return bucket_.Delete(names);
    auto count = static_cast<ptrdiff_t>(targets_.random_.Below(names.size() + 1));
    bucket_.Delete({names.begin(), names.begin() + count}).IgnoreError();
    return Failure("");
  }
  std::string PathOf(const std::string& name) const override { return bucket_.PathOf(name); }

 private:
  bool Fails() {
    return targets_.faults.outage || targets_.random_.Chance(targets_.faults.failure);
  }
  bool LosesResponse() { return targets_.random_.Chance(targets_.faults.lost_response); }
  absl::Status Failure(const std::string& name) {
    ++targets_.failed_calls_;
    return absl::UnavailableError(PathOf(name) + ": simulated failure");
  }

  SimTargets& targets_;
  SimBucket& bucket_;
};

const std::shared_ptr<SimBucket>& SimTargets::Find(const std::string& url) {
  std::shared_ptr<SimBucket>& found = buckets_[url];
  if (found == nullptr) found = std::make_shared<SimBucket>(url);
  return found;
}

backup::Archive SimTargets::Open(const std::string& url) {
  return {std::make_shared<FaultyBucket>(this, &bucket(url)),
          std::make_shared<PrefixKeyring>(encrypted)};
}

backup::Archive SimTargets::Inspect(const std::string& url) {
  return {Find(url), std::make_shared<PrefixKeyring>(encrypted)};
}

SimBackupHost::SimBackupHost(Loop* loop, SimTargets* targets) : loop_(loop), targets_(targets) {
  for (size_t i = 0; i < kWorkersMax; ++i)
    workers_.push_back(std::make_unique<SimWorker>(loop, milliseconds(30)));
}

void SimBackupHost::Stall(Duration duration) {
  for (auto& stalled : workers_) stalled->Hold();
  stall_ = loop_->After(duration, [this] {
    for (auto& stalled : workers_) stalled->GoOn();
  });
}

}  // namespace kvd::sim
