#include "server/group/state/command.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "kvd/internal/v1/etcd.pb.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/base/limits.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/codec.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/types/error.h"
#include "server/group/state/ordered_key.h"
#include "server/group/state/output_codec.h"
#include "server/group/state/shard_codec.h"
#include "server/group/state/transaction_codec.h"

namespace kvd::shard {
namespace {

constexpr uint8_t kFormat = 1;
constexpr uint8_t kFormatWithExpiring = 2;
constexpr uint8_t kFormatBatched = 3;
// Flags beside an operation's type.
constexpr uint8_t kPrecheckedDelete = 0x08;
constexpr uint8_t kExpiringIncrement = 0x10;
constexpr uint8_t kOrderedPut = 0x20;
constexpr uint8_t kKeepsLifetime = 0x40;
constexpr uint8_t kLeased = 0x80;
// The flag beside a condition's test.
constexpr uint8_t kPrecheckedCondition = 0x80;

bool HasVersion(const Condition& c) {
  return c.test == Condition::Test::kVersionEquals ||
         c.test == Condition::Test::kPutVersionEquals || c.on_range();
}

void EncodeOperations(Writer& w, const std::vector<Operation>& operations) {
  w.Varint(operations.size());
  for (const Operation& op : operations) {
    w.Byte(static_cast<uint8_t>(static_cast<uint8_t>(op.type) |
                                (op.keeps_lifetime ? kKeepsLifetime : 0) |
                                (op.leased ? kLeased : 0) | (op.ordered ? kOrderedPut : 0) |
                                (op.is_expiring_increment() ? kExpiringIncrement : 0) |
                                (op.prechecked ? kPrecheckedDelete : 0)));
    w.Bytes(op.key);
    switch (op.type) {
      case Operation::Type::kPut:
        w.Bytes(op.value);
        w.Fixed32(op.crc32c);
        w.Varint(op.ttl_ms);
        break;
      case Operation::Type::kAppend: w.Bytes(op.value); break;
      case Operation::Type::kDelete: break;
      case Operation::Type::kIncrement:
        w.SignedVarint(op.delta);
        if (op.is_expiring_increment()) w.Varint(op.ttl_ms);
        break;
      case Operation::Type::kSetTtl:
      case Operation::Type::kExtendTtl: w.Varint(op.ttl_ms); break;
    }
  }
}

bool DecodeOperations(Reader& r, std::vector<Operation>* out) {
  uint64_t count = r.Count();
  // Before room is made for them: Validate let no more into the log.
  if (count > kBatchOperationsMax) return false;
  out->resize(count);
  for (Operation& op : *out) {
    uint8_t type = r.Byte();
    op.keeps_lifetime = (type & kKeepsLifetime) != 0;
    op.leased = (type & kLeased) != 0;
    op.ordered = (type & kOrderedPut) != 0;
    const bool expiring = (type & kExpiringIncrement) != 0;
    op.prechecked = (type & kPrecheckedDelete) != 0;
    op.type = static_cast<Operation::Type>(type & (kPrecheckedDelete - 1));
    op.key = r.Bytes();
    op.value.clear();
    op.crc32c = 0;
    op.ttl_ms = 0;
    op.delta = 0;
    switch (op.type) {
      case Operation::Type::kPut:
        op.value = r.Bytes();
        op.crc32c = r.Fixed32();
        op.ttl_ms = r.Varint();
        break;
      case Operation::Type::kAppend: op.value = r.Bytes(); break;
      case Operation::Type::kDelete: break;
      case Operation::Type::kIncrement:
        op.delta = r.SignedVarint();
        if (expiring) op.ttl_ms = r.Varint();
        break;
      case Operation::Type::kSetTtl:
      case Operation::Type::kExtendTtl: op.ttl_ms = r.Varint(); break;
      default: return false;
    }
    if (expiring != op.is_expiring_increment()) return false;
    if (op.prechecked && (op.type != Operation::Type::kDelete || op.ordered)) return false;
    if (op.ordered && (op.reads() || !IsOrderedPlaceholder(op.key))) return false;
  }
  return r.ok();
}

void EncodeConditions(Writer& w, const std::vector<Condition>& conditions) {
  w.Varint(conditions.size());
  for (const Condition& c : conditions) {
    w.Byte(static_cast<uint8_t>(static_cast<uint8_t>(c.test) |
                                (c.prechecked ? kPrecheckedCondition : 0)));
    w.Bytes(c.key);
    if (c.test == Condition::Test::kValueEquals) w.Bytes(c.value);
    if (HasVersion(c)) w.Fixed64(c.version.value());
    if (c.on_range()) w.Bytes(c.end);
  }
}

bool DecodeConditions(Reader& r, std::vector<Condition>* out) {
  uint64_t count = r.Count();
  if (count > kConditionsMax) return false;
  out->resize(count);
  for (Condition& c : *out) {
    const uint8_t test = r.Byte();
    c.prechecked = (test & kPrecheckedCondition) != 0;
    c.test = static_cast<Condition::Test>(test & (kPrecheckedCondition - 1));
    if (c.test < Condition::Test::kValueEquals || c.test > Condition::Test::kChanged) return false;
    c.key = r.Bytes();
    c.value.clear();
    c.end.clear();
    if (c.test == Condition::Test::kValueEquals) c.value = r.Bytes();
    c.version = HasVersion(c) ? Timestamp(r.Fixed64()) : Timestamp();
    if (c.on_range()) c.end = r.Bytes();
  }
  return r.ok();
}

void EncodeWriter(Writer& w, const Command& c) {
  w.Fixed64(c.writer.client.value());
  w.Varint(c.writer.sequence);
  w.Varint(c.attempt);
  w.Fixed64(c.token.value());
}

void DecodeWriter(Reader& r, Command* c) {
  c->writer.client = ClientId(r.Fixed64());
  c->writer.sequence = r.Id<Sequence>();
  c->attempt = static_cast<uint32_t>(r.Varint());
  c->token = Timestamp(r.Fixed64());
}

void EncodeListing(Writer& w, const KeyListing& listing) {
  w.Fixed64(listing.at.value());
  w.Bytes(listing.end);
  w.Varint(listing.keys.size());
  for (const std::string& key : listing.keys) w.Bytes(key);
}

bool DecodeListing(Reader& r, KeyListing* listing) {
  listing->at = Timestamp(r.Fixed64());
  listing->end = r.Bytes();
  uint64_t count = r.Count();
  if (count > kDeleteRangeKeysMax) return false;
  listing->keys.resize(count);
  for (std::string& key : listing->keys) key = r.Bytes();
  return r.ok() && listing->at;
}

bool DecodeWrite(Reader& r, Command* c) {
  DecodeWriter(r, c);
  return DecodeConditions(r, &c->conditions) && DecodeOperations(r, &c->operations) &&
         DecodeOperations(r, &c->otherwise) &&
         !(c->conditions.empty() && c->operations.empty() && c->otherwise.empty());
}

bool DecodeFields(Reader& r, Command* c) {
  switch (c->kind) {
    case CommandKind::kWrite: return DecodeWrite(r, c);
    case CommandKind::kTransaction:
      DecodeWriter(r, c);
      return DecodeConditions(r, &c->conditions) && DecodeOperations(r, &c->operations) &&
             DecodeOperations(r, &c->otherwise) && DecodeTransactionStep(r, &*c->transaction);
    case CommandKind::kDeleteRange:
      DecodeWriter(r, c);
      c->range.start = r.Bytes();
      c->range.end = r.Bytes();
      c->limit = static_cast<uint32_t>(r.Varint());
      if (r.Done()) return true;
      c->limit_bytes = static_cast<uint32_t>(r.Varint());
      return c->limit_bytes != 0 && (r.Done() || DecodeListing(r, &*c->listing));
    case CommandKind::kClockAdvance: return true;
    case CommandKind::kSafePoint: c->safe_point = Timestamp(r.Fixed64()); return true;
    case CommandKind::kVerify: c->verification = r.Fixed64(); return true;
    case CommandKind::kMachine: c->payload = r.Raw(r.rest().size()); return true;
    case CommandKind::kEtcd:
      c->etcd = etcd::ParseCommand(r.rest());
      c->payload = r.Raw(r.rest().size());
      return c->etcd != nullptr;
    case CommandKind::kShard: return DecodeStep(r, &*c->step);
    case CommandKind::kStandby: return DecodeStandbyStep(r, &*c->standby);
    case CommandKind::kFence: c->operation = r.Id<OperationId>(); return true;
    case CommandKind::kOutput: return DecodeOutputStep(r, &*c->output);
    case CommandKind::kExpire:
      c->limit = static_cast<uint32_t>(r.Varint());
      c->wall_ms = r.Fixed64();
      if (c->expiring_ms == 0 || !DecodeMarks(r, &c->marks)) return false;
      for (uint64_t left = r.Done() ? 0 : r.Count(); left > 0 && r.ok(); --left)
        c->awaited_keys.emplace_back(r.Bytes());
      c->lists_records = !r.Done();
      for (uint64_t left = r.Done() ? 0 : r.Count(); left > 0 && r.ok(); --left)
        c->stalled_collections.emplace_back(r.Bytes());
      return true;
  }
  return false;
}

absl::Status CheckKey(std::string_view field, std::string_view key) {
  if (key.empty()) return LimitError(absl::StrCat(ToAbsl(field), ".key"), 1, 0, "bytes");
  if (key.size() > kKeyBytesMax) {
    return LimitError(absl::StrCat(ToAbsl(field), ".key"), kKeyBytesMax, key.size(), "bytes");
  }
  return absl::OkStatus();
}

absl::Status CheckOperations(std::string_view field, const std::vector<Operation>& operations) {
  if (operations.size() > kBatchOperationsMax) {
    return LimitError(field, kBatchOperationsMax, operations.size(), "operations");
  }
  // Keys that rise, as those of an import do, need no set to show that they differ.
  bool rising = std::ranges::adjacent_find(operations, std::greater_equal<>(), &Operation::key) ==
                operations.end();
  std::set<std::string_view> keys;
  for (const Operation& op : operations) {
    absl::Status key = CheckKey(field, op.key);
    if (!key.ok()) return key;
    if (op.value.size() > kValueBytesMax) {
      return LimitError(absl::StrCat(ToAbsl(field), ".value"), kValueBytesMax, op.value.size(),
                        "bytes");
    }
    if (op.ttl_ms > kTtlMillisMax) {
      return LimitError(absl::StrCat(ToAbsl(field), ".ttl_ms"), kTtlMillisMax, op.ttl_ms, "ms");
    }
    if (!rising && !keys.insert(op.key).second) {
      return absl::InvalidArgumentError(
          absl::StrCat(ToAbsl(field), " contains key ", Printable(op.key), " twice"));
    }
  }
  return absl::OkStatus();
}

// Of rows on their way into the log: the last time that their checksums are looked at before they
// are read.
absl::Status CheckOutputRows(std::string_view rows) {
  if (rows.size() > kRequestBytesMax)
    return LimitError("output.rows", kRequestBytesMax, rows.size(), "bytes");
  std::string_view before;
  absl::Status status;
  bool all = ForEachOutputRow(rows, [&](const OutputRow& row) {
    status = CheckKey("output.rows", row.key);
    if (status.ok() && row.value.size() > kValueBytesMax)
      status = LimitError("output.rows.value", kValueBytesMax, row.value.size(), "bytes");
    if (status.ok() && row.key <= before) {
      status = absl::InvalidArgumentError(absl::StrCat("output.rows: key ", Printable(row.key),
                                                       " does not come after the one before"));
    }
    if (status.ok() && ValueChecksum(row.key, row.value) != row.crc32c)
      status = CorruptionError("a row of an output does not match its checksum", row.key);
    before = row.key;
    return status.ok();
  });
  if (!status.ok() || all) return status;
  return absl::InvalidArgumentError("output.rows: malformed");
}

absl::Status CheckOutput(const OutputStep& step) {
  if (!step.owner.submitted) return absl::InvalidArgumentError("output.owner.submitted: is 0");
  if (size_t bytes = BlockBytesOf(step); bytes > kRequestBytesMax)
    return LimitError("output.blocks", kRequestBytesMax, bytes, "bytes");
  if (step.kind == OutputStepKind::kStage) return CheckOutputRows(step.rows);
  if (step.kind != OutputStepKind::kOpen) return absl::OkStatus();
  if (step.range.Empty()) {
    return absl::InvalidArgumentError(
        absl::StrCat("output.range: start ", Printable(step.range.start), " is not less than end ",
                     Printable(step.range.end)));
  }
  size_t longest = std::max(step.range.start.size(), step.range.end.size());
  if (longest <= kKeyBytesMax + 1) return absl::OkStatus();
  return LimitError("output.range", kKeyBytesMax + 1, longest, "bytes");
}

void EncodeWrite(Writer& w, const Command& c) {
  EncodeWriter(w, c);
  EncodeConditions(w, c.conditions);
  EncodeOperations(w, c.operations);
  EncodeOperations(w, c.otherwise);
}

absl::Status MalformedCommand() {
  return absl::InvalidArgumentError("a logged command is malformed");
}

}  // namespace

// A string that grows doubles, which would take twice the memory for as long as the entry lives.
size_t EncodedBytes(const Command& c) {
  constexpr size_t kHead = 64;
  constexpr size_t kEach = 24;  // lengths, numbers, the type
  size_t bytes = kHead + c.range.start.size() + c.range.end.size() + c.payload.size() +
                 c.step->rows.size() + c.output->rows.size() + BlockBytesOf(*c.output);
  if (c.kind == CommandKind::kStandby) bytes += 2 * kHead + c.standby->rows.size();
  for (const std::string& key : c.listing->keys) bytes += kEach + key.size();
  for (const Condition& condition : c.conditions) {
    bytes += kEach + condition.key.size() + condition.value.size() + condition.end.size();
  }
  for (const auto* operations : {&c.operations, &c.otherwise}) {
    for (const Operation& op : *operations) bytes += kEach + op.key.size() + op.value.size();
  }
  return bytes;
}

const std::string& Command::PrimaryKey() const {
  if (kind == CommandKind::kDeleteRange) return range.start;
  if (!conditions.empty()) return conditions.front().key;
  if (!operations.empty()) return operations.front().key;
  KVD_CHECK(!otherwise.empty());
  return otherwise.front().key;
}

std::string Encode(const Command& c) {
  std::string out;
  out.reserve(EncodedBytes(c));
  Writer w(&out);
  w.Byte(c.expiring_ms == 0 ? kFormat : kFormatWithExpiring);
  w.Byte(static_cast<uint8_t>(c.kind));
  w.Fixed64(c.timestamp.value());
  if (c.expiring_ms != 0) w.Fixed64(c.expiring_ms);
  switch (c.kind) {
    case CommandKind::kWrite:
    case CommandKind::kTransaction:
      EncodeWrite(w, c);
      if (c.kind == CommandKind::kTransaction) EncodeTransactionStep(w, *c.transaction);
      break;
    case CommandKind::kDeleteRange:
      EncodeWriter(w, c);
      w.Bytes(c.range.start);
      w.Bytes(c.range.end);
      w.Varint(c.limit);
      KVD_CHECK(c.limit_bytes != 0 || !c.listing->at);
      if (c.limit_bytes != 0) w.Varint(c.limit_bytes);
      if (c.listing->at) EncodeListing(w, *c.listing);
      break;
    case CommandKind::kClockAdvance: break;
    case CommandKind::kSafePoint: w.Fixed64(c.safe_point.value()); break;
    case CommandKind::kVerify: w.Fixed64(c.verification); break;
    case CommandKind::kEtcd:
    case CommandKind::kMachine: w.Raw(c.payload); break;
    case CommandKind::kShard: EncodeStep(w, *c.step); break;
    case CommandKind::kStandby: EncodeStandbyStep(w, *c.standby); break;
    case CommandKind::kFence: w.Varint(c.operation); break;
    case CommandKind::kOutput: EncodeOutputStep(w, *c.output); break;
    case CommandKind::kExpire:
      w.Varint(c.limit);
      w.Fixed64(c.wall_ms);
      EncodeMarks(w, c.marks);
      if (!c.awaited_keys.empty() || c.lists_records) w.Varint(c.awaited_keys.size());
      for (const std::string& key : c.awaited_keys) w.Bytes(key);
      if (c.lists_records) w.Varint(c.stalled_collections.size());
      for (const std::string& prefix : c.stalled_collections) w.Bytes(prefix);
      break;
  }
  return out;
}

absl::StatusOr<Command> DecodeCommand(std::string_view bytes) {
  Reader r(bytes);
  Command c;
  uint8_t format = r.Byte();
  c.kind = static_cast<CommandKind>(r.Byte());
  c.timestamp = Timestamp(r.Fixed64());
  bool known = format == kFormat || format == kFormatWithExpiring;
  if (format == kFormatWithExpiring) {
    c.expiring_ms = r.Fixed64();
    known = c.expiring_ms != 0;
  }
  if (!known || !DecodeFields(r, &c) || !r.Done()) return MalformedCommand();
  return c;
}

Timestamp LastTimestampOf(std::string_view entry) {
  constexpr size_t kBefore = 2;  // format and kind
  if (entry.size() < kBefore + sizeof(uint64_t)) return Timestamp();
  size_t at = IsBatched(entry) ? entry.size() - sizeof(uint64_t) : kBefore;
  return Timestamp(Reader(entry.substr(at)).Fixed64());
}

[[gnu::flatten]] std::string EncodeBatched(const Command& write) {
  KVD_CHECK(write.kind == CommandKind::kWrite);
  std::string out;
  out.reserve(EncodedBytes(write));
  Writer w(&out);
  w.Byte(kFormatBatched);
  w.Varint(write.expiring_ms);
  EncodeWrite(w, write);
  w.Fixed64(write.timestamp.value());
  return out;
}

bool IsBatched(std::string_view entry) { return Reader(entry).Byte() == kFormatBatched; }

[[gnu::flatten]] bool TakeBatched(std::string_view* entry, Command* write) {
  Reader r(*entry);
  if (r.Byte() != kFormatBatched) return false;
  write->expiring_ms = r.Varint();
  if (!DecodeWrite(r, write)) return false;
  write->timestamp = Timestamp(r.Fixed64());
  *entry = r.rest();
  return r.ok();
}

absl::StatusOr<Command> DecodeCommandAt(std::string_view entry, uint32_t position) {
  if (position == 0 && !IsBatched(entry)) return DecodeCommand(entry);
  Command write;
  for (uint32_t i = 0; i <= position; ++i) {
    if (!TakeBatched(&entry, &write)) return MalformedCommand();
  }
  return write;
}

bool AddsData(const Command& c) {
  if (c.kind == CommandKind::kEtcd) return etcd::AddsData(*c.etcd);
  if (c.kind == CommandKind::kShard) return c.step->kind == StepKind::kImport;
  if (c.kind == CommandKind::kStandby) return !c.standby->rows.empty();
  if (c.kind == CommandKind::kOutput) return c.output->kind == OutputStepKind::kStage;
  for (const auto* operations : {&c.operations, &c.otherwise}) {
    for (const Operation& op : *operations) {
      if (op.type != Operation::Type::kDelete) return true;
    }
  }
  return false;
}

bool NeedsPrimary(const Command& c) {
  switch (c.kind) {
    case CommandKind::kWrite:
    case CommandKind::kDeleteRange: return true;
    case CommandKind::kTransaction:
      return c.transaction->kind == TransactionStepKind::kPrepare ||
             c.transaction->kind == TransactionStepKind::kDecide;
    case CommandKind::kOutput:
      return c.output->kind == OutputStepKind::kStage || c.output->kind == OutputStepKind::kPrepare;
    case CommandKind::kEtcd: return !c.etcd->has_open() && !c.etcd->has_configure();
    default: return false;
  }
}

absl::Status Validate(const Command& c) {
  if (c.kind == CommandKind::kDeleteRange) {
    if (c.range.Empty()) {
      return absl::InvalidArgumentError(absl::StrCat("range: start ", Printable(c.range.start),
                                                     " is not less than end ",
                                                     Printable(c.range.end)));
    }
    if (std::max(c.range.start.size(), c.range.end.size()) > kKeyBytesMax + 1) {
      return LimitError("range", kKeyBytesMax + 1,
                        std::max(c.range.start.size(), c.range.end.size()), "bytes");
    }
    if (c.limit > kDeleteRangeKeysMax)
      return LimitError("limit", kDeleteRangeKeysMax, c.limit, "keys");
    return absl::OkStatus();
  }
  if (c.payload.size() > kRequestBytesMax) {
    return LimitError("payload", kRequestBytesMax, c.payload.size(), "bytes");
  }
  if (c.kind == CommandKind::kOutput) return CheckOutput(*c.output);
  if (c.kind != CommandKind::kWrite && c.kind != CommandKind::kTransaction) return absl::OkStatus();
  bool empty = c.operations.empty() && c.otherwise.empty() && c.conditions.empty();
  bool needs_key =
      c.kind == CommandKind::kWrite || c.transaction->kind == TransactionStepKind::kPrepare;
  if (empty && needs_key) {
    return absl::InvalidArgumentError("operations: none given");
  }
  if (c.conditions.size() > kConditionsMax) {
    return LimitError("conditions", kConditionsMax, c.conditions.size(), "conditions");
  }
  auto ranges = static_cast<size_t>(std::ranges::count_if(c.conditions, &Condition::on_range));
  if (ranges > kRangeConditionsMax)
    return LimitError("conditions.unchanged", kRangeConditionsMax, ranges, "ranges");
  size_t bytes = 0;
  for (const Condition& condition : c.conditions) {
    absl::Status key = CheckKey("conditions", condition.key);
    if (!key.ok()) return key;
    if (condition.value.size() > kValueBytesMax) {
      return LimitError("conditions.value_equals", kValueBytesMax, condition.value.size(), "bytes");
    }
    if (condition.on_range() && condition.range().Empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat("conditions.unchanged.end: ", Printable(condition.end),
                       " is not greater than key ", Printable(condition.key)));
    }
    if (condition.end.size() > kKeyBytesMax + 1) {
      return LimitError("conditions.unchanged.end", kKeyBytesMax + 1, condition.end.size(),
                        "bytes");
    }
    bytes += condition.key.size() + condition.value.size() + condition.end.size();
  }
  absl::Status status = CheckOperations("operations", c.operations);
  if (status.ok()) status = CheckOperations("otherwise", c.otherwise);
  if (!status.ok()) return status;
  for (const Operation& op : c.operations) bytes += op.key.size() + op.value.size();
  for (const Operation& op : c.otherwise) bytes += op.key.size() + op.value.size();
  if (bytes > kRequestBytesMax) return LimitError("request", kRequestBytesMax, bytes, "bytes");
  return absl::OkStatus();
}

}  // namespace kvd::shard
