// How a job's spec is logged and kept:
//
//   spec  = name inputs timestamp (8 B) code (map) code (combine) code (reduce) code (partition)
//           aggregator (1 B) top order (1 B) reducers output (1 B) prefix limits priority
//           slice_bytes [submitter] [tables] [query graph]
//   order = bit 7: tables follow, from cluster version 8 on; bit 6: a query follows, from 12 on
//   query = text time_zone count { present (1 B) [text] }
//   graph = count { scans (1 B) [range] tasks count { input } count { broadcast } } program columns
//           types
//   tables = count { start prefix descriptor }
//   output = kind (bits 0 to 2), bit 7 version_2, and only with it bit 6 allow_empty, bit 5
//           replace_all, bit 4 a submitter follows, bit 3 standing: without bit 7 the released
//           version 1 reads the spec
//   code  = kind (1 B) text parameters
#include "mapreduce/coordinator/state/codec.h"
#include "mapreduce/coordinator/state/spec.h"
#include "mapreduce/coordinator/state/stages.h"

namespace kvd::jobs {
namespace {

constexpr uint8_t kVersion2 = 1 << 7;
constexpr uint8_t kAllowEmpty = 1 << 6;
constexpr uint8_t kReplaceAll = 1 << 5;
constexpr uint8_t kSubmitter = 1 << 4;
constexpr uint8_t kStanding = 1 << 3;
constexpr uint8_t kHasTables = 1 << 7;
constexpr uint8_t kHasQuery = 1 << 6;

uint8_t OutputByte(const JobSpec& spec) {
  auto kind = static_cast<uint8_t>(spec.output.kind);
  if (!spec.version_2) return kind;
  return static_cast<uint8_t>(kind | kVersion2 | (spec.allow_empty ? kAllowEmpty : 0) |
                              (spec.output.replace_all ? kReplaceAll : 0) |
                              (spec.submitter.empty() ? 0 : kSubmitter) |
                              (spec.standing ? kStanding : 0));
}

bool TakeOutputByte(uint8_t byte, JobSpec* spec) {
  spec->version_2 = (byte & kVersion2) != 0;
  if (spec->version_2) {
    spec->allow_empty = (byte & kAllowEmpty) != 0;
    spec->output.replace_all = (byte & kReplaceAll) != 0;
    spec->standing = (byte & kStanding) != 0;
    byte &= static_cast<uint8_t>(~(kVersion2 | kAllowEmpty | kReplaceAll | kSubmitter | kStanding));
  }
  spec->output.kind = static_cast<OutputKind>(byte);
  return spec->output.kind >= OutputKind::kReplace && spec->output.kind <= OutputKind::kInline;
}

void EncodeCode(Writer& w, const Code& code) {
  w.Byte(static_cast<uint8_t>(code.kind));
  w.Bytes(code.text);
  w.Varint(code.parameters.size());
  for (const auto& [name, value] : code.parameters) {
    w.Bytes(name);
    w.Bytes(value);
  }
}

bool DecodeCode(Reader& r, Code* code) {
  if (!DecodeEnum(r, CodeKind::kNone, CodeKind::kPython, &code->kind)) return false;
  code->text = r.Bytes();
  for (uint64_t n = r.Count(); n > 0; --n) {
    std::string name(r.Bytes());
    code->parameters[std::move(name)] = r.Bytes();
  }
  return r.ok();
}

void EncodeQuery(Writer& w, const JobSpec& spec) {
  w.Bytes(spec.query.text);
  w.Bytes(spec.query.time_zone);
  w.Varint(spec.query.parameters.size());
  for (const std::optional<std::string>& parameter : spec.query.parameters) {
    w.Byte(parameter ? 1 : 0);
    if (parameter) w.Bytes(*parameter);
  }
  EncodeGraph(w, spec.graph);
}

bool DecodeQuery(Reader& r, JobSpec* spec) {
  spec->query.text = r.Bytes();
  spec->query.time_zone = r.Bytes();
  spec->query.parameters.resize(r.Count());
  for (std::optional<std::string>& parameter : spec->query.parameters) {
    if (r.Byte() != 0) parameter = r.Bytes();
  }
  spec->graph = DecodeGraph(r);
  return r.ok() && spec->query &&
         (spec->graph == Graph() || ValidateGraph(spec->graph, *spec).ok());
}

}  // namespace

void EncodeJobLimits(Writer& w, const JobLimits& limits) {
  w.Varint(limits.memory_bytes);
  w.Varint(limits.cpu_ms);
  w.Varint(limits.spill_bytes);
  w.Varint(limits.attempts);
  w.Varint(limits.bad_records);
  w.Varint(limits.deadline_ms);
  w.Varint(limits.output_bytes);
  w.Varint(limits.concurrency);
}

JobLimits DecodeJobLimits(Reader& r) {
  JobLimits limits;
  limits.memory_bytes = r.Varint();
  limits.cpu_ms = r.Varint();
  limits.spill_bytes = r.Varint();
  limits.attempts = static_cast<uint32_t>(r.Varint());
  limits.bad_records = r.Varint();
  limits.deadline_ms = r.Varint();
  limits.output_bytes = r.Varint();
  limits.concurrency = static_cast<uint32_t>(r.Varint());
  return limits;
}

void EncodeTables(Writer& w, const std::vector<InputTable>& tables) {
  w.Varint(tables.size());
  for (const InputTable& table : tables) {
    w.Bytes(table.start);
    w.Bytes(table.prefix);
    w.Bytes(table.descriptor);
  }
}

std::vector<InputTable> DecodeTables(Reader& r) {
  std::vector<InputTable> tables(r.Count());
  for (InputTable& table : tables) {
    table.start = r.Bytes();
    table.prefix = r.Bytes();
    table.descriptor = r.Bytes();
  }
  return tables;
}

void EncodeSpec(Writer& w, const JobSpec& spec) {
  w.Bytes(spec.name);
  w.Varint(spec.inputs.size());
  for (const KeyRange& input : spec.inputs) EncodeRange(w, input);
  w.Fixed64(spec.timestamp.value());
  for (const Code* code : {&spec.map, &spec.combine, &spec.reduce, &spec.partition}) {
    EncodeCode(w, *code);
  }
  w.Byte(static_cast<uint8_t>(spec.aggregator));
  w.Varint(spec.top);
  w.Byte(static_cast<uint8_t>(spec.order) | (spec.tables.empty() ? 0 : kHasTables) |
         (spec.query ? kHasQuery : 0));
  w.Varint(spec.reducers);
  w.Byte(OutputByte(spec));
  w.Bytes(spec.output.prefix);
  EncodeJobLimits(w, spec.limits);
  w.Varint(spec.priority);
  w.Varint(spec.slice_bytes);
  if ((OutputByte(spec) & kSubmitter) != 0) w.Bytes(spec.submitter);
  if (!spec.tables.empty()) EncodeTables(w, spec.tables);
  if (spec.query) EncodeQuery(w, spec);
}

bool DecodeSpec(Reader& r, JobSpec* spec) {
  spec->name = r.Bytes();
  spec->inputs.resize(r.Count());
  for (KeyRange& input : spec->inputs) input = DecodeRange(r);
  spec->timestamp = Timestamp(r.Fixed64());
  for (Code* code : {&spec->map, &spec->combine, &spec->reduce, &spec->partition}) {
    if (!DecodeCode(r, code)) return false;
  }
  if (!DecodeEnum(r, Aggregator::kNone, Aggregator::kHll, &spec->aggregator)) return false;
  spec->top = static_cast<uint32_t>(r.Varint());
  uint8_t order = r.Byte();
  spec->order = static_cast<Order>(order & ~(kHasTables | kHasQuery));
  if (spec->order > Order::kTotal) return false;
  spec->reducers = static_cast<uint32_t>(r.Varint());
  uint8_t output = r.Byte();
  if (!TakeOutputByte(output, spec) || !r.ok()) return false;
  spec->output.prefix = r.Bytes();
  spec->limits = DecodeJobLimits(r);
  spec->priority = static_cast<uint32_t>(r.Varint());
  spec->slice_bytes = r.Varint();
  if ((output & kSubmitter) != 0) {
    spec->submitter = r.Bytes();
    if (spec->submitter.empty()) return false;
  }
  if ((order & kHasTables) != 0) {
    spec->tables = DecodeTables(r);
    if (spec->tables.empty()) return false;
  }
  return (order & kHasQuery) == 0 ? r.ok() : DecodeQuery(r, spec);
}

}  // namespace kvd::jobs
