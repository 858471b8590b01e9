#include "tests/sim/workloads/lease_holders.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/types/error.h"
#include "tests/sim/harness/sim_session.h"

namespace kvd::sim {
namespace {

constexpr uint64_t kLeaseMillisMin = 1000;
constexpr uint64_t kLeaseMillisMax = 4000;

}  // namespace

LeaseHolder::LeaseHolder(Scheduler* scheduler, SimNetwork* network, Node node, int stores)
    : scheduler_(scheduler),
      node_(node),
      loop_(scheduler, 1.0, 0),
      caller_(network, &loop_, node),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {}

void LeaseHolder::Pause() {
  busy_ = false;
  timer_ = loop_.After(milliseconds(loop_.random().Between(1, 150)), [this] { Next(); });
}

void LeaseHolder::Next() {
  if (stopped_) return Leave();
  busy_ = true;
  if (former_ != 0 && loop_.random().Chance(0.15)) return PutLate();
  if (!held_) return Grant();
  if (held_->key.empty()) return Put();
  auto pick = loop_.random().Below(100);
  if (pick < 45) return KeepAlive();
  if (pick < 65) return Read();
  if (pick < 75) return Delete();
  if (pick < 85) return ReadAtLast();
  if (pick < 95) return Revoke();
  Leave();
  Pause();
}

void LeaseHolder::Leave() {
  if (held_) {
    former_ = held_->id;
    former_revoked_ = false;
  }
  if (held_ && !held_->key.empty()) left_.push_back(held_->key);
  held_.reset();
}

void LeaseHolder::Submit(client::RequestItem item, Answer done) {
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [this, done = std::move(done)](const auto& answer) {
                    answer.ok() ? done(*answer) : Leave();
                    Pause();
                  });
}

void LeaseHolder::Grant() {
  Held lease;
  lease.id = loop_.random().Next() | 1;
  lease.ttl = milliseconds(loop_.random().Between(kLeaseMillisMin, kLeaseMillisMax));
  client::RequestItem item;
  item.mutable_lease()->set_action(v1::LeaseRequest::GRANT);
  item.mutable_lease()->add_lease_ids(lease.id);
  item.mutable_lease()->set_ttl_ms(
      static_cast<uint64_t>(std::chrono::duration_cast<milliseconds>(lease.ttl).count()));
  // Clocks run up to 4 % too fast.
  lease.sure_until = scheduler_->now() + lease.ttl - lease.ttl / 20;
  Submit(std::move(item), [this, lease](const auto&) {
    ++granted_;
    held_ = lease;
  });
}

void LeaseHolder::Put() {
  // Among the other clients' keys, so that they are in several shards. Known before it is written,
  // as an attempt that fails may be applied.
  held_->key = absl::StrCat("k", loop_.random().Between(1, 4), "l", node_, ".", granted_);
  client::RequestItem item;
  item.mutable_put()->set_key(held_->key);
  item.mutable_put()->set_value("held");
  item.mutable_put()->set_lease_id(held_->id);
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline, [this](const auto& answer) {
    bool ended = absl::IsNotFound(answer.status());
    KVD_CHECK_MSG(!ended || scheduler_->now() >= held_->sure_until,
                  absl::StrCat("the lease of ", held_->key, " has ended before its time"));
    if (!answer.ok()) Leave();
    Pause();
  });
}

void LeaseHolder::KeepAlive() {
  client::RequestItem item;
  item.mutable_lease()->set_action(v1::LeaseRequest::KEEP_ALIVE);
  item.mutable_lease()->add_lease_ids(held_->id);
  Submit(std::move(item), [this, called = scheduler_->now()](const auto& answer) {
    KVD_CHECK(answer.lease().leases_size() == 1);
    bool ended = answer.lease().leases(0).ttl_ms() == 0;
    KVD_CHECK_MSG(!ended || scheduler_->now() >= held_->sure_until,
                  absl::StrCat("the lease of ", held_->key, " was not kept"));
    if (ended) return Leave();
    held_->sure_until = called + held_->ttl - held_->ttl / 20;
  });
}

void LeaseHolder::Read() {
  client::RequestItem item;
  item.mutable_get()->set_key(held_->key);
  Submit(std::move(item), [this](const auto& answer) {
    bool lasts = scheduler_->now() < held_->sure_until;
    KVD_CHECK_MSG(answer.get().found() || !lasts,
                  absl::StrCat(held_->key, " has gone before its lease"));
    if (answer.get().found()) ++seen_;
  });
}

void LeaseHolder::Delete() {
  client::RequestItem item;
  item.mutable_delete_()->set_key(held_->key);
  Submit(std::move(item), [this](const auto&) { held_->key.clear(); });
}

void LeaseHolder::ReadAtLast() {
  constexpr Duration kBefore = milliseconds(40);
  Duration rest = held_->sure_until - kBefore - scheduler_->now();
  timer_ = loop_.After(std::max(rest, Duration(1)), [this] { Read(); });
}

void LeaseHolder::Revoke() {
  client::RequestItem item;
  item.mutable_lease()->set_action(v1::LeaseRequest::REVOKE);
  item.mutable_lease()->add_lease_ids(held_->id);
  Submit(std::move(item), [this](const auto&) {
    ++revoked_;
    client::RequestItem read;
    read.mutable_get()->set_key(held_->key);
    session_.Submit(std::move(read), loop_.Now() + kCallDeadline,
                    [key = held_->key](const auto& there) {
                      KVD_CHECK_MSG(!there.ok() || !there->get().found(),
                                    absl::StrCat(key, " is there, its lease was revoked"));
                    });
    Leave();
    former_revoked_ = true;
  });
}

void LeaseHolder::PutLate() {
  client::RequestItem item;
  left_.push_back(absl::StrCat("k", loop_.random().Between(1, 4), "l", node_, ".late", ++late_));
  item.mutable_put()->set_key(left_.back());
  item.mutable_put()->set_lease_id(former_);
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [this, revoked = former_revoked_](const auto& answer) {
                    KVD_CHECK_MSG(!answer.ok() || !revoked,
                                  absl::StrCat(left_.back(), " was put with a revoked lease"));
                    Pause();
                  });
}

MonotonicTime LeaseHolder::AllEnded() const {
  return scheduler_->now() + milliseconds(kLeaseMillisMax + kLeaseMillisMax / 20 + 3000);
}

void LeaseHolder::ReadAll() { ReadFrom(0); }

void LeaseHolder::ReadFrom(size_t place) {
  busy_ = place < left_.size();
  if (!busy_) return;
  client::RequestItem item;
  item.mutable_get()->set_key(left_[place]);
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline, [this, place](const auto& answer) {
    KVD_CHECK_MSG(!answer.ok() || !answer->get().found(),
                  absl::StrCat(left_[place], " has outlasted its lease"));
    ReadFrom(place + 1);
  });
}

}  // namespace kvd::sim
