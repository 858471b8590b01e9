// The stored and logged forms of a job's output on its way into the data. Pure.
//
//   rows = { key (bytes) partition (varint) crc32c (4 B) value (bytes) }: keys rising
//   live keys = count (varint) { key (bytes) }: keys rising
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/foundation/encoding/codec.h"
#include "server/group/state/output_table.h"
#include "server/storage/mvcc/version.h"

namespace kvd::shard {

void EncodeOutputStep(Writer& w, const OutputStep& step);
// False if malformed; does not look into the rows.
bool DecodeOutputStep(Reader& r, OutputStep* step);

// The encoded size of the step's blocks, or a little more.
size_t BlockBytesOf(const OutputStep& step);

std::string Encode(const OutputAnswer& answer);
std::optional<OutputAnswer> DecodeOutputAnswer(std::string_view bytes);

// In the group's log and the requests between stores, where the step is all there is.
std::string Encode(const OutputStep& step);

// In the group's meta space.
std::string Encode(const OutputRecord& record);
std::optional<OutputRecord> DecodeOutputRecord(std::string_view bytes);

struct OutputRow {
  std::string_view key;
  uint32_t partition = 0;
  uint32_t crc32c = 0;  // ValueChecksum(key, value), by whoever made the row
  std::string_view value;
};
void AppendOutputRow(std::string* rows, const OutputRow& row);
// The result is valid only if the reader is still ok().
OutputRow ReadOutputRow(Reader& r);
// Calls `row` for each until it returns false. False if it did, or if the bytes are malformed.
bool ForEachOutputRow(std::string_view rows, const std::function<bool(const OutputRow&)>& row);

// The keys that an output replaces within the bounds of a resolve step, as its leader found them.
std::string EncodeLiveKeys(const std::vector<std::string>& keys);
// Nothing if `bytes` is empty or malformed.
std::optional<std::vector<std::string>> DecodeLiveKeys(std::string_view bytes);

// Whether a job has published the version, not a client. Its writer has the time of the job's
// submission as client id, and 1, or in older versions the partition from 1, as sequence. The
// SDK's ids are too large for a time; of other clients' random ones one in 25,000 looks like one.
bool IsOutputRow(const storage::Version& version, Timestamp written);

}  // namespace kvd::shard
