#include "client/tools/backup/copy_rows.h"

#include <thread>

#include "client/tools/backup/source.h"
#include "kvd/v1/kv.grpc.pb.h"
#include "proto/archive/row_hash.h"
#include "proto/foundation/base/budget.h"

namespace kvd::backup {
namespace {

size_t StreamsMax() { return Budget(size_t{8}, 2); }
std::chrono::milliseconds CheckpointInterval() {
  return std::chrono::milliseconds(Budget(2000, 20));
}

class RowCopy {
 public:
  RowCopy(client::AnyStore* stores, const CreateOptions& options,
          const std::function<void()>& renew_pin, Link* link)
      : stores_(stores),
        options_(options),
        renew_pin_(renew_pin),
        plan_(link->manifest),
        next_(plan_.unread().begin()),
        manifest_(&link->manifest),
        writer_(link) {}

  absl::Status Run() {
    absl::Status opened = writer_.Open();
    if (!opened.ok()) return opened;
    if (plan_.after() != 0) {
      status_.Update(FetchChanges(stores_, plan_, [this](const Rows& rows, const auto& resume) {
        return Take(rows, [&] { manifest_->set_resume(*resume); });
      }));
    }
    std::vector<std::thread> streams(std::min(plan_.unread().size(), StreamsMax()));
    for (std::thread& stream : streams) stream = std::thread([this] { CopyParts(); });
    for (std::thread& stream : streams) stream.join();
    return status_.ok() ? writer_.Checkpoint() : status_;
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Parts = google::protobuf::Map<uint32_t, v1::KeyRange>;

  void CopyParts() {
    for (absl::Status copied;;) {
      Parts::const_iterator part;
      {
        MutexLock lock(&mutex_);
        status_.Update(copied);
        if (!status_.ok() || next_ == plan_.unread().end()) return;
        part = next_++;
      }
      copied = CopyPart(part->first, part->second);
    }
  }

  absl::Status CopyPart(uint32_t number, const v1::KeyRange& range) {
    client::AnyStore leader = options_.connect(LeaderFirst(range.start()));
    return FetchKeys(&leader, plan_, range, [&](const Rows& rows, const auto& resume) {
      return Take(rows, [&] {
        if (resume) return manifest_->mutable_unread()->at(number).set_start(*resume);
        manifest_->mutable_unread()->erase(number);
      });
    });
  }

  // Addresses of stores, first that of the key's leader. The others forward to it.
  std::vector<std::string> LeaderFirst(const std::string& key) {
    v1::LocateRequest locate;
    locate.set_start(key);
    locate.set_limit(1);
    locate.set_stores(true);
    auto located = stores_->Call(&v1::Kv::Stub::Locate, locate);
    if (!located.ok() || located->shards().empty()) return {};
    std::vector<std::string> addresses = {located->shards(0).leader_address()};
    addresses.insert(addresses.end(), located->store_addresses().begin(),
                     located->store_addresses().end());
    std::erase(addresses, "");
    return addresses;
  }

  // `advance` notes in the manifest where to go on behind the rows.
  absl::Status Take(const Rows& rows, const std::function<void()>& advance) {
    absl::StatusOr<PackedRows> frame = PackRows(rows);
    if (!frame.ok()) return frame.status();
    Hash hash;
    if (!plan_.hashes().empty()) {
      for (const Row& row : rows.rows()) AddRowHash(HashOf(row), &hash);
    }
    MutexLock lock(&mutex_);
    if (status_.ok()) status_ = writer_.Append(*frame);
    if (!status_.ok()) return status_;
    if (hash.rows() != 0) AddHash(hash, manifest_->mutable_hashes(0)->mutable_hash());
    advance();
    options_.progress(manifest_->rows(), manifest_->bytes());
    if (Clock::now() - pinned_at_ > std::chrono::minutes(1)) {
      renew_pin_();
      pinned_at_ = Clock::now();
    }
    if (Clock::now() - saved_at_ > CheckpointInterval()) {
      status_ = writer_.Checkpoint();
      saved_at_ = Clock::now();
    }
    return status_;
  }

  client::AnyStore* const stores_;
  const CreateOptions& options_;
  const std::function<void()>& renew_pin_;
  const Manifest plan_;  // the manifest as it was at the beginning
  Mutex mutex_;          // guards the rest while streams run
  Parts::const_iterator next_;
  Manifest* const manifest_;
  DataWriter writer_;
  absl::Status status_;
  Clock::time_point saved_at_;
  Clock::time_point pinned_at_ = Clock::now();
};

}  // namespace

absl::Status CopyRows(client::AnyStore* stores, const CreateOptions& options,
                      const std::function<void()>& renew_pin, Link* link) {
  return RowCopy(stores, options, renew_pin, link).Run();
}

}  // namespace kvd::backup
