// Between the public types and the messages that carry them. Pure.
#pragma once

#include "client/lib/session/session.h"
#include "kvd/client.h"

namespace kvd::client {

// Requires: CheckRead finds nothing.
void FillRead(const ReadOptions& options, v1::ReadOptions* out);

// What a call sends, its header left open. Requires: the options were checked.
RequestItem GetItem(std::string_view key, const ReadOptions& options);
RequestItem PutItem(std::string_view key, std::string_view value, const WriteOptions& options);
RequestItem AppendItem(std::string_view key, std::string_view suffix, const WriteOptions& options);
RequestItem DeleteItem(std::string_view key, const WriteOptions& options);
RequestItem IncrementItem(std::string_view key, int64_t delta, const WriteOptions& options);
RequestItem MultiGetItem(const std::vector<std::string>& keys, const ReadOptions& options);
RequestItem BatchItem(const std::vector<Operation>& operations, const WriteOptions& options,
                      const std::vector<Operation>& otherwise);
// A batch without conditions, of the operations at these positions.
RequestItem BatchPieceItem(const std::vector<Operation>& operations,
                           const std::vector<size_t>& positions);

// What a call answers; values are checked against their checksums: DATA_LOSS if one does not match.
absl::StatusOr<WriteResult> WriteAnswer(const absl::StatusOr<ResponseItem>& answer);
absl::StatusOr<std::optional<Value>> GetAnswer(std::string_view key,
                                               absl::StatusOr<ResponseItem> answer);
absl::StatusOr<std::vector<std::optional<Value>>> MultiGetAnswer(
    const std::vector<std::string>& keys, absl::StatusOr<ResponseItem> answer);
absl::StatusOr<OrderedBatchResult> BatchAnswer(const absl::StatusOr<ResponseItem>& answer);
// Adds the cause if a store up to 0.3.0 has refused an operation that it does not know.
absl::Status ExplainWriteError(const absl::Status& status);
// The keys that the batch's ordered puts have created.
std::vector<std::string> OrderedKeysOf(const v1::BatchResponse& batch);

}  // namespace kvd::client
