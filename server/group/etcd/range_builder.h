// Makes the response of a Range request from the keys of its range: bounds on revisions, order and
// limit. With a limit it keeps only a few times as many keys. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "etcd/kv.pb.h"

namespace kvd::etcd {

// Whether only the first keys of the range are looked at: one more than the limit.
bool TakesFirstKeys(const etcdserverpb::RangeRequest& request);

class RangeBuilder {
 public:
  // `request` outlives it.
  explicit RangeBuilder(const etcdserverpb::RangeRequest* request);

  // How many more keys Add wants. Further ones only count.
  int64_t wanted() const { return wanted_; }
  // Whether it can do without values.
  bool keys_only() const;
  // Of the keys that it keeps.
  size_t bytes() const { return bytes_; }
  size_t rows() const { return kept_.size(); }

  // In the order of the keys. Requires: wanted() > 0.
  void Add(std::unique_ptr<mvccpb::KeyValue> kv);
  // `count`: all keys of the range.
  void Finish(int64_t count, etcdserverpb::RangeResponse* out);

 private:
  // Keeps the first `most` keys in the response's order.
  void Trim(size_t most);

  const etcdserverpb::RangeRequest& request_;
  int64_t wanted_;
  std::vector<std::unique_ptr<mvccpb::KeyValue>> kept_;
  size_t bytes_ = 0;
};

}  // namespace kvd::etcd
