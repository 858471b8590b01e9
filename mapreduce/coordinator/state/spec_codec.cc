// How a job's spec is logged and kept:
//
//   spec  = name inputs timestamp (8 B) code (map) code (combine) code (reduce) code (partition)
//           aggregator (1 B) top order (1 B) reducers output (1 B) prefix limits priority
//           slice_bytes [submitter] [tables] [drop (1 B) if_exists (1 B)] [query graph]
//   order = bit 7: tables follow, from cluster version 8 on; bit 6: a query follows, from 12 on;
//           bit 5: drop follows, from 22 on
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
constexpr uint8_t kHasDrop = 1 << 5;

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

void DropLayout(auto& io, Is<Destination> auto& output) {
  io.Enum(output.drop, Dropped::kTable, Dropped::kView);
  io(output.if_exists);
}

}  // namespace

void Layout(auto& io, Is<Query> auto& x) { io(x.text, x.time_zone, x.parameters); }

void Layout(auto& io, Is<Code> auto& x) {
  io.Enum(x.kind, CodeKind::kNone, CodeKind::kPython);
  io(x.text, x.parameters);
}

void EncodeSpec(Writer& w, const JobSpec& spec) {
  Encoder io(&w);
  io(spec.name, spec.inputs, spec.timestamp, spec.map, spec.combine, spec.reduce, spec.partition);
  io.Enum(spec.aggregator, Aggregator::kNone, Aggregator::kHll);
  io(spec.top);
  const bool drops = spec.output.drop != Dropped::kNothing;
  w.Byte(static_cast<uint8_t>(spec.order) | (spec.tables.empty() ? 0 : kHasTables) |
         (spec.query ? kHasQuery : 0) | (drops ? kHasDrop : 0));
  uint8_t output = OutputByte(spec);
  io(spec.reducers, output, spec.output.prefix, spec.limits, spec.priority, spec.slice_bytes);
  if ((output & kSubmitter) != 0) io(spec.submitter);
  if (!spec.tables.empty()) io(spec.tables);
  if (drops) DropLayout(io, spec.output);
  if (spec.query) io(spec.query, spec.graph);
}

bool DecodeSpec(Reader& r, JobSpec* spec) {
  Decoder io(&r);
  io(spec->name, spec->inputs, spec->timestamp, spec->map, spec->combine, spec->reduce,
     spec->partition);
  io.Enum(spec->aggregator, Aggregator::kNone, Aggregator::kHll);
  uint8_t order = 0, output = 0;
  io(spec->top, order, spec->reducers, output, spec->output.prefix, spec->limits, spec->priority,
     spec->slice_bytes);
  spec->order = static_cast<Order>(order & ~(kHasTables | kHasQuery | kHasDrop));
  if (spec->order > Order::kTotal || !TakeOutputByte(output, spec)) return false;
  if ((output & kSubmitter) != 0) {
    io(spec->submitter);
    if (spec->submitter.empty()) return false;
  }
  if ((order & kHasTables) != 0) {
    io(spec->tables);
    if (spec->tables.empty()) return false;
  }
  if ((order & kHasDrop) != 0) DropLayout(io, spec->output);
  if ((order & kHasQuery) == 0) return r.ok();
  io(spec->query, spec->graph);
  return r.ok() && spec->query &&
         (spec->graph == Graph() || ValidateGraph(spec->graph, *spec).ok());
}

}  // namespace kvd::jobs
