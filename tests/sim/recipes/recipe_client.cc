#include "tests/sim/recipes/recipe_client.h"

#include <cstdlib>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/types/error.h"

namespace kvd::sim {
namespace {

// The part of a response that a retry must repeat. Empty unless the response shows a write.
std::string EffectOf(const ResponseItem& response) {
  if (const v1::AcquireResponse& place = response.acquire(); place.number() != 0)
    return absl::StrCat(place.number(), " ", place.version());
  if (const v1::WriteRecordResponse& write = response.write_record();
      write.existed() && !write.has_plan())
    return "existed " + write.json();
  if (response.release().released() || response.finish().finished() ||
      response.cancel_item().removed())
    return "removed";
  if (response.write().version() != 0) return std::to_string(response.write().version());
  std::string effect = response.push().has_plan() ? "" : response.push().id();
  for (const v1::QueueItem& item : response.take().items())
    absl::StrAppend(&effect, item.id(), " ", item.attempt(), " ", item.receipt(), " ");
  return effect;
}

}  // namespace

void RecipeClient::Again() {
  idle_ = stopped_;
  if (!stopped_) After(milliseconds(random().Between(1, 100)), [this] { Run(); });
}

void RecipeClient::After(Duration pause, std::function<void()> task) {
  timer_ = loop_.After(pause, std::move(task));
}

void RecipeClient::Call(const std::string& address, RequestItem item, Duration timeout,
                        std::function<void(Response)> done) {
  auto receive = [this, request = requests_, done = std::move(done)](Response response) {
    if (!response.ok() || request != requests_ || lost_ || EffectOf(*response).empty() ||
        random().Chance(0.9))
      return done(std::move(response));
    lost_ = *std::move(response);
    done(OutcomeUnknownError("the response was lost"));
  };
  caller_.Call(address, std::move(item), timeout, std::move(receive));
}

void RecipeClient::Submit(RequestItem request, std::function<void(const Response&)> done,
                          Duration timeout) {
  ++requests_;
  lost_.reset();
  const MonotonicTime deadline = loop_.Now() + timeout + milliseconds(WaitOf(request).ms());
  static const bool traces = std::getenv("KVD_TRACE") != nullptr;
  std::string asked = traces ? request.ShortDebugString() : "";
  auto check = [this, asked, done = std::move(done)](const Response& response) {
    const absl::Status& status = response.status();
    if (traces)
      std::cerr << (loop_.Now() - MonotonicTime()) / milliseconds(1) << " ms: " << asked << " -> "
                << (status.ok() ? response->ShortDebugString() : status.ToString()) << "\n";
    EXPECT_FALSE(absl::IsInvalidArgument(status) || absl::IsInternal(status) ||
                 absl::IsCancelled(status))
        << status;
    if (lost_ && status.ok()) {
      EXPECT_EQ(EffectOf(*response), EffectOf(*lost_)) << "a retry has another result";
      ++recovered_;
    }
    done(response);
  };
  session_.Submit(std::move(request), deadline, std::move(check));
}

void RecipeClient::Read(const KeyRange& range, uint64_t timestamp,
                        std::function<void(const Snapshot*)> done) {
  ReadOn(range, {timestamp}, std::move(done));
}

void RecipeClient::ReadOn(const KeyRange& range, Snapshot read,
                          std::function<void(const Snapshot*)> done) {
  RequestItem item;
  item.mutable_scan()->mutable_range()->set_start(range.start);
  item.mutable_scan()->mutable_range()->set_end(range.end);
  item.mutable_scan()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
  item.mutable_scan()->mutable_read()->set_timestamp(read.timestamp);
  Submit(std::move(item), [this, range, read = std::move(read),
                           done = std::move(done)](const Response& response) mutable {
    if (!response.ok()) return done(nullptr);
    const v1::ScanResponse& page = response->scan();
    read.timestamp = page.read_timestamp();
    for (const v1::ScanResponse::Row& row : page.rows()) read.rows[row.key()] = row.version();
    page.done() ? done(&read) : ReadOn({page.resume_key(), range.end}, std::move(read), done);
  });
}

void RecipeClient::Ask(RequestItem request, Then then) {
  Submit(std::move(request), [this, then = std::move(then)](const Response& response) {
    response.ok() ? then(*response) : Again();
  });
}

void RecipeClient::WithLease(std::function<void(uint64_t)> then) {
  const uint64_t id = random().Next() | 1;
  RequestItem grant;
  grant.mutable_lease()->set_action(v1::LeaseRequest::GRANT);
  grant.mutable_lease()->add_lease_ids(id);
  grant.mutable_lease()->set_ttl_ms(random().Between(1'000, 2'500));
  Ask(std::move(grant), [id, then = std::move(then)](const auto&) { then(id); });
}

void RecipeClient::ExpectNoKeys(uint64_t lease) {
  RequestItem show;
  show.mutable_lease()->add_lease_ids(lease);
  show.mutable_lease()->set_keys(true);
  Ask(std::move(show), [this](const ResponseItem& response) {
    for (const std::string& key : response.lease().leases(0).keys())
      ADD_FAILURE() << key << " belongs to a lease whose client does not know of it";
    Again();
  });
}

}  // namespace kvd::sim
