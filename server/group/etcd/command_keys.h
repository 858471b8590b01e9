// What a group has to know of a command of etcd's keyspace before it applies it. Pure; no Protobuf
// header is visible here.
#pragma once

#include <memory>
#include <string_view>

#include "absl/functional/function_ref.h"

namespace kvd::internal::v1 {
class EtcdCommand;
}

namespace kvd::etcd {

using CommandPtr = std::shared_ptr<const internal::v1::EtcdCommand>;

// Null if the bytes are malformed.
CommandPtr ParseCommand(std::string_view bytes);

// Calls `f` for each key, with kvd's prefix, that the command may read or write. False if it may
// read or write other stored pairs too.
bool ForEachKey(const internal::v1::EtcdCommand& command,
                absl::FunctionRef<void(std::string_view)> f);

// Whether its operation reads a key range, or a key at a past revision.
bool ReadsRanges(const internal::v1::EtcdCommand& command);

// Whether applying it may store a value.
bool AddsData(const internal::v1::EtcdCommand& command);
// Calls `f` with kvd's key for each put of the command, in either branch.
void ForEachPutKey(const internal::v1::EtcdCommand& command,
                   absl::FunctionRef<void(std::string_view)> f);

}  // namespace kvd::etcd
