// Loads a prefix and follows it with a watch.
#include <atomic>
#include <thread>

#include "client/lib/mirror/mirror_state.h"
#include "proto/types/error_rules.h"
#include "proto/types/key_range.h"

namespace kvd {
namespace client {
namespace {

// The thread notices the watch's progress and the mirror's destruction within this time.
constexpr std::chrono::milliseconds kMirrorPollInterval{100};

// OUT_OF_RANGE means that the history behind the mirror's timestamp is gone, and CANCELLED that
// the client was destroyed.
bool ReloadHelps(const absl::Status& status) {
  return absl::IsOutOfRange(status) || (IsResumable(status) && !absl::IsCancelled(status));
}

class WatchedMirror final : public MirrorState {
 public:
  WatchedMirror(Client* client, const std::string& prefix)
      : MirrorState(prefix), client_(client), range_{prefix, PrefixEnd(prefix)} {}
  ~WatchedMirror() override {
    stopped_ = true;
    if (thread_.joinable()) thread_.join();
  }

  absl::Status Start() {
    absl::Status loaded = Load();
    if (loaded.ok()) thread_ = std::thread([this] { Run(); });
    return loaded;
  }

 private:
  absl::Status Load() {
    Rows rows;
    auto scanner = client_->Scan({.start = range_.start, .end = range_.end});
    while (!stopped_ && scanner->Next())
      rows.emplace_hint(rows.end(), scanner->key(), scanner->value());
    if (stopped_) return absl::CancelledError();
    if (!scanner->status().ok()) return scanner->status();
    Reset(std::move(rows), scanner->timestamp());
    return absl::OkStatus();
  }

  absl::Status Follow() {
    auto watcher = client_->Watch({.start = range_.start, .end = range_.end, .after = timestamp()});
    if (watcher == nullptr) return absl::UnimplementedError("this client has no watches");
    while (!stopped_) {
      auto response = watcher->Next(kMirrorPollInterval);
      if (!response.ok()) return response.status();
      Apply(*std::move(response));
    }
    return absl::CancelledError();
  }

  void Run() {
    absl::Status status = Follow();
    while (ReloadHelps(status)) {
      std::this_thread::sleep_for(kMirrorPollInterval);
      status = Load();
      if (status.ok()) status = Follow();
    }
    Fail(status);
  }

  Client* const client_;
  const KeyRange range_;
  std::atomic<bool> stopped_ = false;
  std::thread thread_;
};

}  // namespace
}  // namespace client

absl::StatusOr<std::unique_ptr<Mirror>> Mirror::Open(Client* client, std::string_view prefix) {
  auto mirror = std::make_unique<client::WatchedMirror>(client, std::string(prefix));
  if (absl::Status started = mirror->Start(); !started.ok()) return started;
  return mirror;
}

}  // namespace kvd
