// program    = format (1 B) settings count { bytes(stage) }
// expression = 0 | kind type number value [function] count expression...
//
// Other structures are their fields in the order of Fields(), followed in format 2 by those of
// ExtendedFields(). Numbers are varints, a list begins
// with its length, and a variant with the index of its alternative.
#include "mapreduce/sql/program/program.h"

#include <tuple>
#include <type_traits>
#include <utility>

#include "mapreduce/sql/program/row_codec.h"
#include "proto/foundation/encoding/codec.h"

namespace kvd::sql {
namespace {

constexpr uint8_t kProgramFormat = 1;
constexpr uint8_t kExtendedProgramFormat = 2;

auto Fields(SortOrder& x) { return std::tie(x.descending, x.nulls_first); }
auto Fields(SortKey& x) { return std::tie(x.expression, x.order); }
auto Fields(ScanColumn& x) { return std::tie(x.name, x.type, x.origin); }
auto Fields(ScanPart& x) { return std::tie(x.start, x.format, x.delimiter, x.fields); }
auto Fields(Join& x) {
  return std::tie(x.kind, x.left_width, x.right_width, x.right_stage, x.condition);
}
auto Fields(Accumulator& x) { return std::tie(x.kind, x.argument); }
auto Fields(OrderedAggregate& x) {
  return std::tie(x.kind, x.argument, x.order, x.parameter, x.count);
}
auto Fields(Aggregation& x) { return std::tie(x.keys, x.accumulators, x.ordered); }
auto Fields(FrameBound& x) { return std::tie(x.kind, x.offset, x.key, x.limit); }
auto Fields(Frame& x) { return std::tie(x.start, x.end); }
auto Fields(WindowFunction& x) {
  return std::tie(x.kind, x.frame, x.argument, x.nth, x.accumulator);
}
auto Fields(ValuesSource& x) { return std::tie(x.rows); }
auto Fields(ScanSource& x) { return std::tie(x.columns, x.parts); }
auto Fields(KeyRange& x) { return std::tie(x.start, x.end); }
auto Fields(IndexSource& x) { return std::tie(x.records, x.collection, x.entries); }
auto Fields(SortedSource& x) { return std::tie(x.stage, x.width, x.offset, x.limit); }
auto Fields(JoinSource& x) { return std::tie(x.left_stage, x.join); }
auto Fields(AggregateSource& x) { return std::tie(x.stage, x.aggregation); }
auto Fields(RowsSource& x) { return std::tie(x.rows); }
auto Fields(UnionSource& x) { return std::tie(x.stages, x.width); }
auto Fields(FullJoinSource& x) { return std::tie(x.left_join, x.mirrored); }
auto Fields(WindowSource& x) { return std::tie(x.stage, x.width, x.kept, x.order, x.functions); }
auto Fields(SplittersSource& x) { return std::tie(x.stage, x.ranges); }
auto Fields(FilterStep& x) { return std::tie(x.condition); }
auto Fields(ProjectStep& x) { return std::tie(x.columns); }
auto Fields(BroadcastJoinStep& x) { return std::tie(x.keys, x.join); }
auto Fields(UnnestStep& x) { return std::tie(x.array, x.as_text); }
auto Fields(ExpandStep& x) { return std::tie(x.kind, x.arguments, x.as_text, x.ordinality); }
auto Fields(SampleStep& x) { return std::tie(x.interval, x.rows); }
auto Fields(ResultSink& x) { return std::tie(x.types); }
auto Fields(ShuffleSink& x) { return std::tie(x.keys, x.columns, x.right, x.limit); }
auto Fields(AggregateSink& x) { return std::tie(x.aggregation); }
auto Fields(SeededAggregateSink& x) { return std::tie(x.aggregation, x.groups); }
auto Fields(SpreadSink& /*x*/) { return std::tie(); }
auto Fields(WindowSink& x) { return std::tie(x.shuffle, x.partition_keys); }
auto Fields(KeyedResultSink& x) { return std::tie(x.result, x.key); }
auto Fields(RangeSink& x) { return std::tie(x.shuffle, x.splitters); }
auto Fields(StageProgram& x) { return std::tie(x.source, x.steps, x.sink); }
auto Fields(ProgramSettings& x) { return std::tie(x.time_zone, x.now, x.memory_bytes); }

auto ExtendedFields(auto& /*x*/) { return std::tie(); }
auto ExtendedFields(ScanColumn& x) { return std::tie(x.doubt, x.cast_to_json); }
auto ExtendedFields(ScanSource& x) { return std::tie(x.reports_fields); }
auto ExtendedFields(ProgramSettings& x) { return std::tie(x.zone_rules); }

class ProgramEncoder {
 public:
  ProgramEncoder(std::string* out, bool extended) : out_(out), writer_(out), extended_(extended) {}

  template <class T>
  void Put(T& x) {
    if constexpr (std::is_scalar_v<T>) {
      writer_.Varint(static_cast<uint64_t>(x));
    } else {
      auto put = [this](auto&... fields) { (this->Put(fields), ...); };
      std::apply(put, Fields(x));
      if (extended_) std::apply(put, ExtendedFields(x));
    }
  }
  template <class T>
  void Put(std::vector<T>& list) {
    writer_.Varint(list.size());
    for (T& item : list) Put(item);
  }
  template <class... Ts>
  void Put(std::variant<Ts...>& variant) {
    writer_.Varint(variant.index());
    std::visit([this](auto& alternative) { this->Put(alternative); }, variant);
  }
  void Put(std::string& text) { writer_.Bytes(text); }
  void Put(ExpressionPtr& pointer) {
    if (pointer == nullptr) return writer_.Byte(0);
    Expression x = *pointer;
    Put(x.kind);
    Put(x.type);
    Put(x.number);
    AppendValue(x.constant(), out_);
    if (x.kind == Expression::Kind::kCall) {
      Function signature = *x.function;
      Put(signature.name);
      Put(signature.arguments);
    }
    Put(x.arguments);
  }

 private:
  std::string* const out_;
  Writer writer_;
  const bool extended_;
};

class ProgramDecoder {
 public:
  ProgramDecoder(Reader* reader, bool extended) : reader_(*reader), extended_(extended) {}
  bool ok() const { return ok_ && reader_.ok(); }

  template <class T>
  void Take(T& x) {
    if constexpr (std::is_scalar_v<T>) {
      x = static_cast<T>(reader_.Varint());
      if constexpr (requires { T::kLast; }) ok_ = ok_ && x <= T::kLast;
    } else {
      auto take = [this](auto&... fields) { (this->Take(fields), ...); };
      std::apply(take, Fields(x));
      if (extended_) std::apply(take, ExtendedFields(x));
    }
  }
  template <class T>
  void Take(std::vector<T>& list) {
    list.resize(reader_.Count());
    for (T& item : list) Take(item);
  }
  template <class... Ts>
  void Take(std::variant<Ts...>& variant) {
    uint64_t wanted = reader_.Varint(), index = 0;
    ok_ = ok_ && wanted < sizeof...(Ts);
    ((index++ == wanted ? Take(variant.template emplace<Ts>()) : void()), ...);
  }
  void Take(std::string& text) { text = reader_.Bytes(); }
  void Take(ExpressionPtr& pointer) {
    Expression x;
    Take(x.kind);
    if (x.kind == Expression::Kind{0}) return;
    Take(x.type);
    Take(x.number);
    Value value = TakeValue(reader_);
    if (x.kind == Expression::Kind::kCall) x.function = TakeFunction(x.type);
    Expressions arguments;
    Take(arguments);
    if (!ok()) return;
    pointer = x.kind == Expression::Kind::kConstant ? MakeConstant(x.type, value)
                                                    : WithArguments(x, std::move(arguments));
  }

 private:
  const Function* TakeFunction(Type result) {
    Function signature;
    Take(signature.name);
    Take(signature.arguments);
    for (const Function& function : FindFunctions(signature.name)) {
      if (function.arguments == signature.arguments && function.result == result) return &function;
    }
    ok_ = false;
    return nullptr;
  }

  Reader& reader_;
  const bool extended_;
  bool ok_ = true;
};

}  // namespace

std::string EncodeProgram(ProgramSettings settings, std::vector<StageProgram> stages,
                          bool extended) {
  std::vector<std::string> encoded(stages.size());
  for (size_t i = 0; i < stages.size(); ++i) ProgramEncoder(&encoded[i], extended).Put(stages[i]);
  std::string out(1, static_cast<char>(extended ? kExtendedProgramFormat : kProgramFormat));
  ProgramEncoder encoder(&out, extended);
  encoder.Put(settings);
  encoder.Put(encoded);
  return out;
}

std::optional<TaskProgram> DecodeProgram(std::string_view program, uint32_t stage) {
  Reader reader(program);
  const uint8_t format = reader.Byte();
  const bool extended = format == kExtendedProgramFormat;
  if (format != kProgramFormat && !extended) return std::nullopt;
  TaskProgram task;
  std::vector<std::string> stages;
  ProgramDecoder(&reader, extended).Take(task.settings);
  ProgramDecoder(&reader, extended).Take(stages);
  if (!reader.Done() || stage >= stages.size()) return std::nullopt;
  Reader code(stages[stage]);
  ProgramDecoder decoder(&code, extended);
  decoder.Take(task.stage);
  if (!decoder.ok() || !code.Done()) return std::nullopt;
  return task;
}

}  // namespace kvd::sql
