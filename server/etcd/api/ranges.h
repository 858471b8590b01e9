// Range requests, read page by page so that no range holds up the group's loop. Lives on the
// client's loop.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <tuple>

#include "server/etcd/api/keyspace_client.h"

namespace kvd::etcd {

// Reads the pages of a range, all as of the first one's timestamp.
class Pages : public std::enable_shared_from_this<Pages> {
 public:
  // `client` outlives it. Later pages are read in the turns of `ticket`, which may be null.
  Pages(KeyspaceClient* client, wire::EtcdQuery::Page first, Freshness freshness,
        admission::TicketPtr ticket)
      : client_(client),
        ticket_(std::move(ticket)),
        next_(std::move(first)),
        freshness_(freshness) {}

  // Lets the loop do other work before each page but the first. Requires: !done().
  void Next(int64_t rows_max, KeyspaceClient::Done done);
  bool done() const { return done_; }
  // The keyspace's at the first page.
  int64_t revision() const { return revision_; }

 private:
  void Read(const KeyspaceClient::Done& done);

  KeyspaceClient* const client_;
  const admission::TicketPtr ticket_;
  wire::EtcdQuery::Page next_;
  Freshness freshness_;
  int64_t revision_ = 0;
  bool done_ = false;
};

// A page of all keys of the keyspace.
wire::EtcdQuery::Page AllKeys(int64_t revision);
wire::EtcdQuery::Page FirstPageOf(const pb::RangeRequest& request);
inline Freshness FreshnessOf(const pb::RangeRequest& request) {
  return request.serializable() ? Freshness::kStale : Freshness::kLinearizable;
}

class Ranges {
 public:
  // The response's header has the revision alone.
  using Done = std::function<void(const absl::Status&, pb::RangeResponse*)>;
  // The call for which a range is read; empty for a read without admission.
  struct Reader {
    admission::TicketPtr ticket;
    std::function<bool()> has_ended;  // asked after a wait for memory; if true, `done` is dropped
  };

  // `client` outlives it.
  explicit Ranges(KeyspaceClient* client) : client_(client) {}

  // `request` lives until `done`. A range that outgrows its memory starts again when it gets more.
  void Read(const pb::RangeRequest* request, Done done, Reader reader = {});

 private:
  struct Reading;
  // A revision, a key and a range's end.
  using Rest = std::tuple<int64_t, std::string, std::string>;

  void Continue(const std::shared_ptr<Reading>& reading);
  // Returns false if the reading is abandoned, and will start again.
  bool Reserve(const Reading& reading);
  void Finish(Reading* reading);

  KeyspaceClient* const client_;
  // Each response counts all keys of its range. For a list that is read in parts, these counts of
  // the keys behind each part spare counting them again and again.
  std::map<Rest, int64_t> counts_;
  std::deque<std::map<Rest, int64_t>::iterator> counts_by_age_;
};

}  // namespace kvd::etcd
