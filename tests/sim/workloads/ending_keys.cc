#include "tests/sim/workloads/ending_keys.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "proto/types/timestamp.h"
#include "tests/sim/harness/sim_session.h"

namespace kvd::sim {
namespace {

constexpr uint64_t kTtlMillisMin = 200;
constexpr uint64_t kTtlMillisMax = 4000;

// Clocks run up to 4 % too fast or too slow. Each new leader may be off by what messages take, and
// messages come late under faults.
Duration EarliestEnd(Duration ttl, bool calm) {
  return ttl - ttl / 20 - (calm ? milliseconds(100) : milliseconds(700));
}
// While there is a leader; one whose disk is slow deletes late.
Duration LatestEnd(Duration ttl, bool calm) {
  return ttl + ttl / 20 + (calm ? milliseconds(500) : milliseconds(8000));
}

int64_t MillisOf(Duration duration) {
  return std::chrono::duration_cast<milliseconds>(duration).count();
}

}  // namespace

EndingKeys::EndingKeys(Scheduler* scheduler, SimNetwork* network, Node node, int stores)
    : scheduler_(scheduler),
      node_(node),
      stores_(stores),
      loop_(scheduler, 1.0, 0),
      caller_(network, &loop_, node),
      session_(&loop_, &caller_, SessionOptionsFor(stores)) {
  for (size_t i = 0; i < keys_.size(); ++i) keys_[i].name = NewName(i);
}

// Among the other clients' keys, so that they are in several shards.
std::string EndingKeys::NewName(size_t place) {
  return absl::StrCat("k", place + 1, "e", node_, ".", ++names_);
}

void EndingKeys::Start() {
  timer_ = loop_.After(Duration(1), [this] { Next(); });
}

void EndingKeys::Pause() {
  busy_ = false;
  timer_ = loop_.After(milliseconds(loop_.random().Between(1, 150)), [this] { Next(); });
}

void EndingKeys::Next() {
  if (stopped_) return;
  busy_ = true;
  Random& random = loop_.random();
  Key& key = keys_[random.Below(keys_.size())];
  auto pick = random.Below(100);
  if (pick < 30) return Put(key);
  if (pick < 95) return Get(key, [this] { Pause(); });
  SendFromTheFuture();
}

void EndingKeys::Put(Key& key) {
  Written put;
  put.value = absl::StrCat(node_, ".", ++written_);
  put.ttl = milliseconds(loop_.random().Between(kTtlMillisMin, kTtlMillisMax));
  put.called = scheduler_->now();
  put.calm = calm_;
  put.unserved = unserved_;
  size_t wall_clocks_used = wall_clocks_used_.size();
  client::RequestItem item;
  item.mutable_put()->set_key(key.name);
  item.mutable_put()->set_value(put.value);
  item.mutable_put()->set_ttl_ms(static_cast<uint64_t>(MillisOf(put.ttl)));
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [this, &key, put, wall_clocks_used](auto answer) mutable {
                    if (answer.ok()) {
                      put.returned = scheduler_->now();
                      put.judged = wall_clocks_used == wall_clocks_used_.size();
                      key.last = std::move(put);
                    } else {
                      // It may still be written, at any time.
                      key.name = NewName(static_cast<size_t>(&key - keys_.data()));
                      key.last.reset();
                    }
                    Pause();
                  });
}

void EndingKeys::Get(Key& key, std::function<void()> then) {
  client::RequestItem item;
  item.mutable_get()->set_key(key.name);
  session_.Submit(std::move(item), loop_.Now() + kCallDeadline,
                  [this, &key, called = scheduler_->now(), then = std::move(then)](auto answer) {
                    if (answer.ok()) Judge(key, called, answer->get());
                    then();
                  });
}

void EndingKeys::Judge(const Key& key, MonotonicTime called, const v1::GetResponse& got) {
  if (!key.last) {
    KVD_CHECK_MSG(!got.found(), absl::StrCat(key.name, " was never written"));
    return;
  }
  const Written& last = *key.last;
  if (got.found()) KVD_CHECK_MSG(got.version().value() == last.value, key.name);
  if (!last.judged) return;
  std::string text =
      absl::StrCat(key.name, ", written ", MillisOf(scheduler_->now() - last.called),
                   " ms ago for ", MillisOf(last.ttl), " ms", last.calm ? " without faults" : "");
  if (got.found()) {
    KVD_CHECK_MSG(
        called <= last.returned + LatestEnd(last.ttl, last.calm) + unserved_ - last.unserved,
        absl::StrCat(text, ", is still there"));
  } else {
    ++seen_ended_;
    KVD_CHECK_MSG(scheduler_->now() >= last.called + EarliestEnd(last.ttl, last.calm),
                  absl::StrCat(text, ", is gone already"));
  }
}

// As a plain gRPC client whose host is an hour ahead.
void EndingKeys::SendFromTheFuture() {
  Random& random = loop_.random();
  Timestamp ahead = TimestampFromMillis(loop_.WallMillis() + random.Between(3'000'000, 3'500'000));
  client::RequestItem item;
  std::string key = absl::StrCat("k", random.Between(1, 4), "f", node_);
  if (random.Chance(0.5)) {
    item.mutable_get()->set_key(key);
    item.mutable_get()->mutable_read()->set_consistency(v1::ReadOptions::SNAPSHOT);
    item.mutable_get()->mutable_read()->set_timestamp(ahead.value());
  } else {
    item.mutable_put()->set_key(key);
    auto* writer = item.mutable_put()->mutable_header()->mutable_writer();
    writer->set_client_id(node_);
    writer->set_sequence(++names_);
    writer->set_token(ahead.value());
  }
  auto store = random.Between(1, static_cast<uint64_t>(stores_));
  caller_.Call(AddressOf(store), std::move(item), milliseconds(1500), [this](auto answer) {
    absl::Status refused;
    if (answer.ok() && answer->has_error())
      refused = ParseStatus(answer->error().SerializeAsString());
    if (absl::IsInvalidArgument(refused)) ++refused_ahead_;
    Pause();
  });
}

void EndingKeys::NoteWallClocksUsed(uint64_t which) {
  if (!wall_clocks_used_.insert(which).second) return;
  for (Key& key : keys_) {
    if (key.last) key.last->judged = false;
  }
}

MonotonicTime EndingKeys::AllEnded() const {
  MonotonicTime all = scheduler_->now();
  for (const Key& key : keys_) {
    if (key.last)
      all = std::max(all, key.last->returned + LatestEnd(key.last->ttl, key.last->calm) +
                              unserved_ - key.last->unserved);
  }
  return all;
}

void EndingKeys::ReadFrom(size_t place) {
  busy_ = place < keys_.size();
  if (busy_) Get(keys_[place], [this, place] { ReadFrom(place + 1); });
}

}  // namespace kvd::sim
