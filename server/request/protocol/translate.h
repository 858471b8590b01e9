// Between the public messages and the types of the state machine. Pure.
#pragma once

#include "absl/status/statusor.h"
#include "kvd/v1/cluster.pb.h"
#include "kvd/v1/kv.pb.h"
#include "proto/items/items.h"
#include "raft/core/core.h"
#include "server/group/data_group.h"

namespace kvd::service {

using kvd::HeaderOf;
using kvd::RequestItem;
using kvd::ResponseItem;

// The command that a write asks for. Checks the checksums that the client sent, and adds missing
// ones. INVALID_ARGUMENT names the field that is wrong. Moves keys and values out of the item.
// Requires: !IsRead(item).
absl::StatusOr<shard::Command> ToCommand(RequestItem* item);
// Removes the flags of a write that stores of this cluster version cannot decode. Returns
// FAILED_PRECONDITION if it has such a condition or operation.
absl::Status FitToClusterVersion(uint32_t version, shard::Command* command);
// Fills in the response of a write. `item` may be one that ToCommand has taken. Requires:
// result.status is OK.
void ToResponse(const RequestItem& item, const shard::CommandResult& result, ResponseItem* out);

absl::StatusOr<shard::ReadSpec> ToReadSpec(const v1::ReadOptions& options);
absl::Status CheckKey(std::string_view field, std::string_view key);
absl::Status CheckRange(const v1::KeyRange& range);
void ToVersion(Timestamp timestamp, const storage::Version& version, bool keys_only,
               v1::Version* out);

void SetError(const absl::Status& status, ResponseItem* out);
// The response to the request `id` that has failed with `status`.
ResponseItem ErrorItem(const absl::Status& status, uint64_t id = 0);
absl::Status ErrorOf(const ResponseItem& item);
void ToShard(GroupId group, const shard::ShardDescriptor& shard, v1::ShardDescriptor* out);

}  // namespace kvd::service
