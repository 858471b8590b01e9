#include "server/etcd/api/ranges.h"

#include <optional>

#include "proto/foundation/base/budget.h"
#include "server/group/etcd/errors.h"
#include "server/group/etcd/range_builder.h"

namespace kvd::etcd {

void Pages::Next(int64_t rows_max, KeyspaceClient::Done done) {
  next_.set_rows_max(rows_max);
  if (revision_ == 0) return Read(done);
  Task read = [self = shared_from_this(), done = std::move(done)] { self->Read(done); };
  ticket_ != nullptr ? ticket_->Continue(std::move(read)) : client_->loop()->Post(std::move(read));
}

void Pages::Read(const KeyspaceClient::Done& done) {
  wire::EtcdQuery query;
  *query.mutable_page() = next_;
  client_->Read(
      std::move(query), freshness_,
      [this, self = shared_from_this(), done](auto& answer) {
        if (!answer.ok()) return done(answer);
        if (revision_ == 0) revision_ = answer->revision();
        done_ = answer->page().next_key().empty();
        next_.set_key(answer->page().next_key());
        next_.set_timestamp(answer->page().timestamp());
        // Every replica that has reached the timestamp has the same keys there.
        freshness_ = Freshness::kStale;
        done(answer);
      },
      /*await_revision=*/0, ticket_);
}

wire::EtcdQuery::Page AllKeys(int64_t revision) {
  wire::EtcdQuery::Page page;
  page.set_key(std::string(1, '\0'));
  page.set_range_end(page.key());
  page.set_revision(revision);
  return page;
}

wire::EtcdQuery::Page FirstPageOf(const pb::RangeRequest& request) {
  wire::EtcdQuery::Page page;
  page.set_key(request.key());
  page.set_range_end(request.range_end());
  page.set_revision(request.revision());
  page.set_keys_only(request.keys_only());
  return page;
}

struct Ranges::Reading {
  Reading(const pb::RangeRequest* asked, Done then)
      : request(*asked), builder(asked), done(std::move(then)) {}

  const pb::RangeRequest& request;
  RangeBuilder builder;
  const Done done;
  Reader reader;
  std::shared_ptr<Pages> pages;
  int64_t count = 0;
  std::optional<int64_t> known_count;
};

void Ranges::Read(const pb::RangeRequest* request, Done done, Reader reader) {
  auto reading = std::make_shared<Reading>(request, std::move(done));
  wire::EtcdQuery::Page page = FirstPageOf(*request);
  page.set_keys_only(reading->builder.keys_only());
  if (request->revision() > 0 && !request->count_only() && TakesFirstKeys(*request)) {
    auto known = counts_.find({request->revision(), request->key(), request->range_end()});
    if (known != counts_.end()) reading->known_count = known->second;
  }
  page.set_uncounted(reading->known_count.has_value());
  reading->pages =
      std::make_shared<Pages>(client_, std::move(page), FreshnessOf(*request), reader.ticket);
  reading->reader = std::move(reader);
  Continue(reading);
}

void Ranges::Continue(const std::shared_ptr<Reading>& reading) {
  // gRPC carries less than 2 GiB in a message, and the response is in memory twice.
  constexpr size_t kResponseBytesMax = 1 << 30;
  reading->pages->Next(reading->builder.wanted(), [this, reading](auto& answer) {
    if (!answer.ok()) return reading->done(answer.status(), nullptr);
    reading->count += answer->page().count();
    for (mvccpb::KeyValue& kv : *answer->mutable_page()->mutable_kvs())
      reading->builder.Add(std::make_unique<mvccpb::KeyValue>(std::move(kv)));
    if (reading->builder.bytes() > kResponseBytesMax) {
      return reading->done(Exhausted(absl::StrCat("the range has over ", kResponseBytesMax >> 20,
                                                  " MiB: read it in parts, with a limit")),
                           nullptr);
    }
    if (!Reserve(*reading)) return;
    reading->pages->done() ? Finish(reading.get()) : Continue(reading);
  });
}

bool Ranges::Reserve(const Reading& reading) {
  constexpr size_t kRowObjectBytes = 160;
  admission::Ticket* ticket = reading.reader.ticket.get();
  // The rows, and the serialized response.
  size_t bytes = 2 * reading.builder.bytes() + kRowObjectBytes * reading.builder.rows();
  if (ticket == nullptr || ticket->TryReserve(bytes)) return true;
  ticket->AwaitMemory(
      reading.pages->done() ? bytes : admission::WorkingMemory::kUnknownSize,
      [this, request = &reading.request, done = reading.done, reader = reading.reader] {
        if (!reader.has_ended()) Read(request, done, reader);
      });
  return false;
}

void Ranges::Finish(Reading* reading) {
  const pb::RangeRequest& request = reading->request;
  pb::RangeResponse response;
  reading->builder.Finish(reading->known_count.value_or(reading->count), &response);
  int64_t revision = reading->pages->revision();
  response.mutable_header()->set_revision(revision);
  if (response.more() && TakesFirstKeys(request) &&
      request.sort_target() == pb::RangeRequest::KEY) {
    Rest rest{request.revision() > 0 ? request.revision() : revision,
              response.kvs().rbegin()->key() + '\0', request.range_end()};
    auto [count, added] = counts_.emplace(std::move(rest), response.count() - request.limit());
    if (added) counts_by_age_.push_back(count);
    if (counts_.size() > Budget<size_t>(1024, 4)) {
      counts_.erase(counts_by_age_.front());
      counts_by_age_.pop_front();
    }
  }
  reading->done(absl::OkStatus(), &response);
}

}  // namespace kvd::etcd
