// A program's own class of client, which forwards only the methods that it must have, and Transact.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "kvd/client.h"

namespace kvd {

class PrefixingTransaction : public Transaction {
 public:
  PrefixingTransaction(Transaction* to, std::string prefix)
      : to_(*to), prefix_(std::move(prefix)) {}

  absl::StatusOr<std::optional<std::string>> Get(std::string_view key) override {
    return to_.Get(Key(key));
  }
  absl::StatusOr<std::vector<std::optional<std::string>>> MultiGet(
      const std::vector<std::string>& keys) override {
    std::vector<std::string> prefixed = keys;
    for (std::string& key : prefixed) key = Key(key);
    return to_.MultiGet(prefixed);
  }
  absl::StatusOr<Rows> Scan(std::string_view start, std::string_view end, uint64_t limit) override {
    return to_.Scan(Key(start), Key(end), limit);
  }
  void Put(std::string_view key, std::string_view value) override { to_.Put(Key(key), value); }
  void Delete(std::string_view key) override { to_.Delete(Key(key)); }
  absl::Status Append(std::string_view key, std::string_view suffix) override {
    return to_.Append(Key(key), suffix);
  }
  absl::Status Increment(std::string_view key, int64_t delta) override {
    return to_.Increment(Key(key), delta);
  }

 private:
  std::string Key(std::string_view key) const { return prefix_ + std::string(key); }

  Transaction& to_;
  const std::string prefix_;
};

class ForwardingClient : public Client {
 public:
  // With a prefix, it also wraps each transaction, and adds the prefix to its keys.
  ForwardingClient(Client* to, std::optional<std::string> prefix)
      : to_(*to), prefix_(std::move(prefix)) {}

  absl::Status Transact(const std::function<absl::Status(Transaction&)>& body,
                        const TransactOptions& options) override {
    auto wrapped = [&](Transaction& t) {
      PrefixingTransaction prefixing(&t, prefix_.value_or(""));
      return body(prefix_ ? prefixing : t);
    };
    return to_.Transact(wrapped, options);
  }

#define KVD_FORWARD(Method, parameters, arguments)                                      \
  auto Method parameters->decltype(std::declval<Client&>().Method arguments) override { \
    return to_.Method arguments;                                                        \
  }
  using Text = std::string_view;
  using Keys = const std::vector<std::string>&;
  using Operations = const std::vector<Operation>&;
  using Read = const ReadOptions&;
  using Write = const WriteOptions&;
  KVD_FORWARD(Get, (Text k, Read o), (k, o))
  KVD_FORWARD(MultiGet, (Keys k, Read o), (k, o))
  KVD_FORWARD(Put, (Text k, Text v, Write o), (k, v, o))
  KVD_FORWARD(Append, (Text k, Text v, Write o), (k, v, o))
  KVD_FORWARD(Delete, (Text k, Write o), (k, o))
  KVD_FORWARD(Increment, (Text k, int64_t d, Write o), (k, d, o))
  KVD_FORWARD(Batch, (Operations a, Write o, Operations b), (a, o, b))
  KVD_FORWARD(DeleteRange, (Text start, Text end), (start, end))
  KVD_FORWARD(Scan, (const ScanOptions& o), (o))
  KVD_FORWARD(AsyncGet, (Text k, Read o, GetCallback c), (k, o, c))
  KVD_FORWARD(AsyncMultiGet, (Keys k, Read o, MultiGetCallback c), (k, o, c))
  KVD_FORWARD(AsyncPut, (Text k, Text v, Write o, WriteCallback c), (k, v, o, c))
  KVD_FORWARD(AsyncAppend, (Text k, Text v, Write o, WriteCallback c), (k, v, o, c))
  KVD_FORWARD(AsyncDelete, (Text k, Write o, WriteCallback c), (k, o, c))
  KVD_FORWARD(AsyncIncrement, (Text k, int64_t d, Write o, WriteCallback c), (k, d, o, c))
  KVD_FORWARD(AsyncBatch, (Operations a, Write o, Operations b, BatchCallback c), (a, o, b, c))
#undef KVD_FORWARD

 private:
  Client& to_;
  const std::optional<std::string> prefix_;
};

}  // namespace kvd
