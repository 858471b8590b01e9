// Encodings of values that both records and commands contain. Private to the module.
#pragma once

#include <utility>
#include <vector>

#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/types.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::jobs {

inline constexpr uint8_t kRecordFormat = 1;

void EncodeRange(Writer& w, const KeyRange& range);
KeyRange DecodeRange(Reader& r);
void EncodeSlice(Writer& w, const Slice& slice);
Slice DecodeSlice(Reader& r);
void EncodeCounters(Writer& w, const Counters& counters);
Counters DecodeCounters(Reader& r);
void EncodeRepeats(Writer& w, const std::array<Repeats, 2>& repeats);
std::array<Repeats, 2> DecodeRepeats(Reader& r);
void EncodeOutput(Writer& w, const Output& output);
Output DecodeOutput(Reader& r);
void EncodeJobLimits(Writer& w, const JobLimits& limits);
JobLimits DecodeJobLimits(Reader& r);
void EncodeTables(Writer& w, const std::vector<InputTable>& tables);
std::vector<InputTable> DecodeTables(Reader& r);
void EncodeGraph(Writer& w, const Graph& graph);
// The graph is not validated.
Graph DecodeGraph(Reader& r);
void EncodeCrash(Writer& w, const Crash& crash);
Crash DecodeCrash(Reader& r);
void EncodeStrings(Writer& w, const std::vector<std::string>& strings);
std::vector<std::string> DecodeStrings(Reader& r);
void EncodeBadRecords(Writer& w, const std::vector<BadRecord>& records);
std::vector<BadRecord> DecodeBadRecords(Reader& r);

// Reads one byte as a value of E. False if it is not from `first` to `last`.
template <class E>
bool DecodeEnum(Reader& r, E first, E last, E* out) {
  uint8_t byte = r.Byte();
  *out = static_cast<E>(byte);
  return r.ok() && byte >= static_cast<uint8_t>(first) && byte <= static_cast<uint8_t>(last);
}

}  // namespace kvd::jobs
