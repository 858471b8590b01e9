#include "server/group/etcd/range_builder.h"

#include <algorithm>
#include <compare>
#include <limits>

namespace kvd::etcd {
namespace {

using etcdserverpb::RangeRequest;
using mvccpb::KeyValue;

constexpr int64_t kAllKeys = std::numeric_limits<int64_t>::max();

bool IsInKeyOrder(const RangeRequest& r) {
  return r.sort_target() == RangeRequest::KEY && r.sort_order() != RangeRequest::DESCEND;
}

bool IsWithin(int64_t revision, int64_t least, int64_t most) {
  return (least == 0 || revision >= least) && (most == 0 || revision <= most);
}

std::strong_ordering Order(RangeRequest::SortTarget target, const KeyValue& a, const KeyValue& b) {
  switch (target) {
    case RangeRequest::VERSION: return a.version() <=> b.version();
    case RangeRequest::CREATE: return a.create_revision() <=> b.create_revision();
    case RangeRequest::MOD: return a.mod_revision() <=> b.mod_revision();
    case RangeRequest::VALUE: return a.value() <=> b.value();
    default: return a.key() <=> b.key();
  }
}

size_t BytesOf(const KeyValue& kv) {
  constexpr size_t kNumbersBytes = 32;
  return kv.key().size() + kv.value().size() + kNumbersBytes;
}

}  // namespace

// With a target but no order, etcd too sorts only the first keys.
bool TakesFirstKeys(const RangeRequest& r) {
  bool bounded = r.min_mod_revision() != 0 || r.max_mod_revision() != 0 ||
                 r.min_create_revision() != 0 || r.max_create_revision() != 0;
  bool sorts_all = r.sort_order() != RangeRequest::NONE && !IsInKeyOrder(r);
  return r.limit() > 0 && r.limit() < kAllKeys && !bounded && !sorts_all;
}

RangeBuilder::RangeBuilder(const RangeRequest* request) : request_(*request), wanted_(kAllKeys) {
  if (TakesFirstKeys(request_)) wanted_ = request_.limit() + 1;
  if (request_.count_only()) wanted_ = 0;
}

bool RangeBuilder::keys_only() const {
  return request_.keys_only() && request_.sort_target() != RangeRequest::VALUE;
}

void RangeBuilder::Add(std::unique_ptr<KeyValue> kv) {
  --wanted_;
  const RangeRequest& r = request_;
  if (!IsWithin(kv->mod_revision(), r.min_mod_revision(), r.max_mod_revision()) ||
      !IsWithin(kv->create_revision(), r.min_create_revision(), r.max_create_revision()))
    return;
  bytes_ += BytesOf(*kv);
  kept_.push_back(std::move(kv));
  // One key beyond the limit tells that there are more.
  auto limit = static_cast<size_t>(r.limit());
  if (r.limit() > 0 && kept_.size() / 2 > limit) Trim(limit + 1);
}

void RangeBuilder::Trim(size_t most) {
  if (!IsInKeyOrder(request_)) {
    bool descends = request_.sort_order() == RangeRequest::DESCEND;
    std::sort(kept_.begin(), kept_.end(), [&](const auto& a, const auto& b) {
      std::strong_ordering order = Order(request_.sort_target(), *a, *b);
      return std::is_eq(order) ? a->key() < b->key() : std::is_gt(order) == descends;
    });
  }
  for (; kept_.size() > most; kept_.pop_back()) bytes_ -= BytesOf(*kept_.back());
}

void RangeBuilder::Finish(int64_t count, etcdserverpb::RangeResponse* out) {
  size_t most = request_.limit() > 0 ? static_cast<size_t>(request_.limit()) : kept_.size();
  out->set_more(kept_.size() > most);
  out->set_count(count);
  Trim(most);
  for (std::unique_ptr<KeyValue>& kv : kept_) {
    if (request_.keys_only()) kv->clear_value();
    out->mutable_kvs()->AddAllocated(kv.release());
  }
  kept_.clear();
}

}  // namespace kvd::etcd
