// Reads the next part of a paginated list while the client processes the previous one. A range at a
// fixed revision never changes, so the result is valid until that revision is compacted. Holds one
// part at a time. Lives on the client's loop.
#pragma once

#include <memory>
#include <utility>

#include "proto/foundation/base/budget.h"
#include "server/etcd/api/ranges.h"
#include "server/group/etcd/range_builder.h"

namespace kvd::etcd {

class ListPrefetcher {
 public:
  // Both outlive it.
  ListPrefetcher(KeyspaceClient* client, Ranges* ranges) : client_(client), ranges_(ranges) {}

  // As Ranges::Read.
  void Read(const pb::RangeRequest* request, Ranges::Reader reader, Ranges::Done done) {
    if (request->revision() <= 0 || !TakesFirstKeys(*request) ||
        request->sort_target() != pb::RangeRequest::KEY)
      return ranges_->Read(request, std::move(done), std::move(reader));
    Ranges::Done then = [this, request, done](const absl::Status& status, auto* response) {
      if (status.ok()) Prefetch(*request, *response);
      done(status, response);
    };
    if (next_ == nullptr || next_->request.SerializeAsString() != request->SerializeAsString())
      return ranges_->Read(request, std::move(then), std::move(reader));
    std::shared_ptr<Part> part = std::exchange(next_, nullptr);
    part->waiter = std::move(then);
    if (part->finished) Deliver(part);
  }

 private:
  struct Part {
    pb::RangeRequest request;
    pb::RangeResponse response;  // without a header if the read has failed
    bool finished = false;
    Ranges::Done waiter;
  };

  void Prefetch(const pb::RangeRequest& request, const pb::RangeResponse& response) {
    constexpr size_t kPartBytesMax = 8 << 20;
    constexpr Duration kKeptFor = milliseconds(500);
    if (next_ != nullptr || !response.more() || response.kvs().empty()) return;
    size_t bytes = response.ByteSizeLong();
    if (bytes < Budget<size_t>(64 << 10, 1) || bytes > kPartBytesMax) return;
    next_ = std::make_shared<Part>(Part{request});
    next_->request.set_key(response.kvs().rbegin()->key() + '\0');
    expiry_ = client_->loop()->After(kKeptFor, [this] { next_ = nullptr; });
    // The current response is sent first.
    client_->loop()->Post([this, part = next_] {
      ranges_->Read(&part->request, [this, part](const absl::Status& status, auto* found) {
        if (status.ok()) part->response.Swap(found);
        part->finished = true;
        if (part->waiter) Deliver(part);
      });
    });
  }

  // A read of one key checks for a compaction, and gives the header's current revision.
  void Deliver(const std::shared_ptr<Part>& part) {
    bool prefetched = part->response.has_header();
    if (prefetched) {
      part->request.clear_range_end();
      part->request.set_count_only(true);
    }
    ranges_->Read(&part->request, [part, prefetched](const absl::Status& status, auto* found) {
      if (!status.ok() || !prefetched) return part->waiter(status, found);
      *part->response.mutable_header() = found->header();
      part->waiter(status, &part->response);
    });
  }

  KeyspaceClient* const client_;
  Ranges* const ranges_;
  std::shared_ptr<Part> next_;
  std::unique_ptr<Timer> expiry_;
};

}  // namespace kvd::etcd
