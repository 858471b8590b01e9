#include "mapreduce/coordinator/state/codec.h"

namespace kvd::jobs {

void EncodeRange(Writer& w, const KeyRange& range) {
  w.Bytes(range.start);
  w.Bytes(range.end);
}

KeyRange DecodeRange(Reader& r) {
  KeyRange range;
  range.start = r.Bytes();
  range.end = r.Bytes();
  return range;
}

void EncodeSlice(Writer& w, const Slice& slice) {
  EncodeRange(w, slice.range);
  w.Varint(slice.bytes);
}

Slice DecodeSlice(Reader& r) {
  Slice slice;
  slice.range = DecodeRange(r);
  slice.bytes = r.Varint();
  return slice;
}

void EncodeCounters(Writer& w, const Counters& counters) {
  w.Varint(counters.size());
  for (const auto& [name, value] : counters) {
    w.Bytes(name);
    w.SignedVarint(value);
  }
}

Counters DecodeCounters(Reader& r) {
  Counters counters;
  for (uint64_t n = r.Count(); n > 0; --n) {
    std::string name(r.Bytes());
    counters[std::move(name)] = r.SignedVarint();
  }
  return counters;
}

void EncodeRepeats(Writer& w, const std::array<Repeats, 2>& repeats) {
  for (const Repeats& phase : repeats) {
    w.Varint(phase.reruns);
    w.Varint(phase.backups);
  }
}

std::array<Repeats, 2> DecodeRepeats(Reader& r) {
  std::array<Repeats, 2> repeats;
  for (Repeats& phase : repeats) {
    phase.reruns = static_cast<uint32_t>(r.Varint());
    phase.backups = static_cast<uint32_t>(r.Varint());
  }
  return repeats;
}

void EncodeOutput(Writer& w, const Output& output) {
  w.Varint(output.store);
  w.Varint(output.attempt);
  w.Fixed64(output.hash.high);
  w.Fixed64(output.hash.low);
  w.Varint(output.bytes);
  w.Varint(output.records);
  EncodeCounters(w, output.counters);
  w.Varint(output.skipped);
}

Output DecodeOutput(Reader& r) {
  Output output;
  output.store = r.Id<StoreId>();
  output.attempt = r.Varint();
  output.hash.high = r.Fixed64();
  output.hash.low = r.Fixed64();
  output.bytes = r.Varint();
  output.records = r.Varint();
  output.counters = DecodeCounters(r);
  output.skipped = static_cast<uint32_t>(r.Varint());
  return output;
}

void EncodeGraph(Writer& w, const Graph& graph) {
  w.Varint(graph.stages.size());
  for (const Stage& stage : graph.stages) {
    w.Byte(stage.scan ? 1 : 0);
    if (stage.scan) EncodeRange(w, *stage.scan);
    w.Varint(stage.tasks);
    for (const std::vector<uint32_t>* sources : {&stage.inputs, &stage.broadcasts}) {
      w.Varint(sources->size());
      for (uint32_t source : *sources) w.Varint(source);
    }
  }
  w.Bytes(graph.program);
  EncodeStrings(w, graph.columns);
  EncodeStrings(w, graph.types);
}

Graph DecodeGraph(Reader& r) {
  Graph graph;
  for (uint64_t n = r.Count(); n > 0 && r.ok(); --n) {
    Stage& stage = graph.stages.emplace_back();
    if (r.Byte() != 0) stage.scan = DecodeRange(r);
    stage.tasks = static_cast<uint32_t>(r.Varint());
    for (std::vector<uint32_t>* sources : {&stage.inputs, &stage.broadcasts}) {
      sources->resize(r.Count());
      for (uint32_t& source : *sources) source = static_cast<uint32_t>(r.Varint());
    }
  }
  graph.program = r.Bytes();
  graph.columns = DecodeStrings(r);
  graph.types = DecodeStrings(r);
  return graph;
}

void EncodeCrash(Writer& w, const Crash& crash) {
  w.Varint(crash.store);
  w.Varint(crash.attempt);
  w.Byte(crash.blamed ? 1 : 0);
  w.Bytes(crash.reason);
}

Crash DecodeCrash(Reader& r) {
  Crash crash;
  crash.store = r.Id<StoreId>();
  crash.attempt = r.Varint();
  crash.blamed = r.Byte() != 0;
  crash.reason = r.Bytes();
  return crash;
}

void EncodeStrings(Writer& w, const std::vector<std::string>& strings) {
  w.Varint(strings.size());
  for (const std::string& s : strings) w.Bytes(s);
}

std::vector<std::string> DecodeStrings(Reader& r) {
  std::vector<std::string> strings(r.Count());
  for (std::string& s : strings) s = r.Bytes();
  return strings;
}

void EncodeBadRecords(Writer& w, const std::vector<BadRecord>& records) {
  w.Varint(records.size());
  for (const BadRecord& record : records) {
    w.Bytes(record.key);
    w.Bytes(record.reason);
  }
}

std::vector<BadRecord> DecodeBadRecords(Reader& r) {
  std::vector<BadRecord> records(r.Count());
  for (BadRecord& record : records) {
    record.key = r.Bytes();
    record.reason = r.Bytes();
  }
  return records;
}

}  // namespace kvd::jobs
