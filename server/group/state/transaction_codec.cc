#include "server/group/state/transaction_codec.h"

#include <algorithm>

#include "server/group/state/ordered_key.h"

namespace kvd::shard {
namespace {

// In the byte of a step's kind.
constexpr uint8_t kHasDrainedQueues = 0x80;

void EncodePlaces(Writer& w, const std::vector<uint32_t>& places) {
  w.Varint(places.size());
  for (uint32_t place : places) w.Varint(place);
}

std::vector<uint32_t> DecodePlaces(Reader& r) {
  std::vector<uint32_t> places(r.Count());
  for (uint32_t& place : places) place = static_cast<uint32_t>(r.Varint());
  return places;
}

void EncodeKeys(Writer& w, const std::vector<std::string>& keys) {
  w.Varint(keys.size());
  for (const std::string& key : keys) w.Bytes(key);
}

std::vector<std::string> DecodeKeys(Reader& r) {
  std::vector<std::string> keys(r.Count());
  for (std::string& key : keys) key = r.Bytes();
  return keys;
}

void EncodeBranch(Writer& w, const BranchVote& branch) {
  w.Byte(static_cast<uint8_t>(branch.failure));
  w.Bytes(branch.failed_key);
  w.Byte(branch.writes ? 1 : 0);
  EncodeResults(w, branch.items);
}

bool DecodeBranch(Reader& r, BranchVote* branch) {
  uint8_t failure = r.Byte();
  branch->failure = static_cast<WriteFailure>(failure);
  branch->failed_key = r.Bytes();
  branch->writes = r.Byte() != 0;
  branch->items = DecodeResults(r);
  return r.ok() && failure <= static_cast<uint8_t>(WriteFailure::kTtlTooLong);
}

void EncodeVote(Writer& w, const TransactionVote& vote) {
  w.Fixed64(vote.prepared.value());
  w.Byte(vote.conditions_held ? 1 : 0);
  w.Varint(vote.failed_condition);
  w.Fixed64(vote.current_version.value());
  EncodeBranch(w, vote.operations);
  EncodeBranch(w, vote.otherwise);
}

bool DecodeVote(Reader& r, TransactionVote* vote) {
  vote->prepared = Timestamp(r.Fixed64());
  vote->conditions_held = r.Byte() != 0;
  vote->failed_condition = static_cast<uint32_t>(r.Varint());
  vote->current_version = Timestamp(r.Fixed64());
  return DecodeBranch(r, &vote->operations) && DecodeBranch(r, &vote->otherwise);
}

void EncodeWrites(Writer& w, const std::vector<PreparedPart::Write>& writes) {
  w.Varint(writes.size());
  for (const PreparedPart::Write& write : writes) {
    w.Bytes(write.key);
    w.Bytes(write.version);
  }
}

std::vector<PreparedPart::Write> DecodeWrites(Reader& r) {
  std::vector<PreparedPart::Write> writes(r.Count());
  for (PreparedPart::Write& write : writes) {
    write.key = r.Bytes();
    write.version = r.Bytes();
  }
  return writes;
}

bool DecodeOrdered(Reader& r, std::vector<PreparedPart::Write>* writes) {
  for (PreparedPart::Write& write : *writes) {
    write.ordered = r.Byte() != 0;
    if (write.ordered && !IsOrderedPlaceholder(write.key)) return false;
  }
  return true;
}

}  // namespace

void EncodeResults(Writer& w, const std::vector<OperationResult>& results) {
  w.Varint(results.size());
  for (const OperationResult& result : results) {
    w.Byte(result.existed ? 1 : 0);
    w.SignedVarint(result.counter);
    w.Varint(result.length);
  }
}

std::vector<OperationResult> DecodeResults(Reader& r) {
  std::vector<OperationResult> results(r.Count());
  for (OperationResult& result : results) {
    result.existed = r.Byte() != 0;
    result.counter = r.SignedVarint();
    result.length = r.Varint();
  }
  return results;
}

void EncodeTransactionStep(Writer& w, const TransactionStep& step) {
  const bool drains = !step.drained_queues.empty();
  w.Byte(static_cast<uint8_t>(step.kind) | (drains ? kHasDrainedQueues : 0));
  w.Fixed64(step.run);
  w.Bytes(step.key);
  if (drains) EncodeKeys(w, step.drained_queues);
  switch (step.kind) {
    case TransactionStepKind::kPrepare:
    case TransactionStepKind::kSettle: break;
    case TransactionStepKind::kDecide:
      w.Varint(step.term);
      w.Varint(step.epoch);
      EncodeVote(w, step.others);
      for (const auto* places :
           {&step.condition_places, &step.operation_places, &step.otherwise_places})
        EncodePlaces(w, *places);
      EncodeKeys(w, step.parts);
      break;
    case TransactionStepKind::kResolve:
      w.Fixed64(step.at.value());
      w.Byte(step.otherwise ? 1 : 0);
      break;
    case TransactionStepKind::kForget:
      w.Varint(step.runs.size());
      for (uint64_t run : step.runs) w.Fixed64(run);
      break;
  }
}

bool DecodeTransactionStep(Reader& r, TransactionStep* step) {
  const uint8_t kind = r.Byte();
  step->kind = static_cast<TransactionStepKind>(kind & ~kHasDrainedQueues);
  step->run = r.Fixed64();
  step->key = r.Bytes();
  if ((kind & kHasDrainedQueues) != 0) step->drained_queues = DecodeKeys(r);
  switch (step->kind) {
    case TransactionStepKind::kPrepare:
    case TransactionStepKind::kSettle: return r.ok() && step->run != 0;
    case TransactionStepKind::kDecide:
      step->term = r.Id<Term>();
      step->epoch = r.Id<Epoch>();
      if (!DecodeVote(r, &step->others)) return false;
      for (auto* places :
           {&step->condition_places, &step->operation_places, &step->otherwise_places})
        *places = DecodePlaces(r);
      step->parts = DecodeKeys(r);
      return r.ok() && step->run != 0;
    case TransactionStepKind::kResolve:
      step->at = Timestamp(r.Fixed64());
      step->otherwise = r.Byte() != 0;
      return r.ok();
    case TransactionStepKind::kForget:
      step->runs.resize(r.Count());
      for (uint64_t& run : step->runs) run = r.Fixed64();
      return r.ok();
  }
  return false;
}

std::string Encode(const TransactionVote& vote) {
  std::string out;
  Writer w(&out);
  EncodeVote(w, vote);
  return out;
}

std::optional<TransactionVote> DecodeTransactionVote(std::string_view bytes) {
  Reader r(bytes);
  TransactionVote vote;
  if (!DecodeVote(r, &vote) || !r.Done()) return std::nullopt;
  return vote;
}

std::string Encode(const TransactionFate& fate) {
  std::string out;
  Writer w(&out);
  w.Byte(fate.open ? 1 : 0);
  w.Fixed64(fate.at.value());
  w.Byte(fate.otherwise ? 1 : 0);
  return out;
}

std::optional<TransactionFate> DecodeTransactionFate(std::string_view bytes) {
  Reader r(bytes);
  TransactionFate fate;
  fate.open = r.Byte() != 0;
  fate.at = Timestamp(r.Fixed64());
  fate.otherwise = r.Byte() != 0;
  if (!r.Done()) return std::nullopt;
  return fate;
}

std::string Encode(const PreparedPart& part) {
  std::string out;
  Writer w(&out);
  w.Fixed64(part.run);
  w.Fixed64(part.prepared.value());
  w.Bytes(part.primary);
  EncodeKeys(w, part.reads);
  EncodeWrites(w, part.operations);
  EncodeWrites(w, part.otherwise);
  const bool ordered = std::ranges::any_of(part.operations, &PreparedPart::Write::ordered) ||
                       std::ranges::any_of(part.otherwise, &PreparedPart::Write::ordered);
  // From cluster version 4 on.
  if (part.ranges.empty() && !ordered) return out;
  w.Varint(part.ranges.size());
  for (const KeyRange& range : part.ranges) {
    w.Bytes(range.start);
    w.Bytes(range.end);
  }
  // From cluster version 21.
  if (!ordered) return out;
  for (const auto* writes : {&part.operations, &part.otherwise}) {
    for (const PreparedPart::Write& write : *writes) w.Byte(write.ordered ? 1 : 0);
  }
  return out;
}

std::optional<PreparedPart> DecodePreparedPart(std::string_view bytes) {
  Reader r(bytes);
  PreparedPart part;
  part.run = r.Fixed64();
  part.prepared = Timestamp(r.Fixed64());
  part.primary = r.Bytes();
  part.reads = DecodeKeys(r);
  part.operations = DecodeWrites(r);
  part.otherwise = DecodeWrites(r);
  if (r.ok() && !r.rest().empty()) part.ranges.resize(r.Count());
  for (KeyRange& range : part.ranges) {
    range.start = r.Bytes();
    range.end = r.Bytes();
  }
  if (!r.Done() && !(DecodeOrdered(r, &part.operations) && DecodeOrdered(r, &part.otherwise)))
    return std::nullopt;
  if (!r.Done() || part.run == 0 || !part.prepared) return std::nullopt;
  return part;
}

std::string Encode(const TransactionDecision& decision) {
  std::string out;
  Writer w(&out);
  w.Fixed64(decision.run);
  w.Fixed64(decision.at.value());
  w.Byte(decision.otherwise ? 1 : 0);
  w.Bytes(decision.primary);
  EncodeKeys(w, decision.parts);
  return out;
}

std::optional<TransactionDecision> DecodeTransactionDecision(std::string_view bytes) {
  Reader r(bytes);
  TransactionDecision decision;
  decision.run = r.Fixed64();
  decision.at = Timestamp(r.Fixed64());
  decision.otherwise = r.Byte() != 0;
  decision.primary = r.Bytes();
  decision.parts = DecodeKeys(r);
  if (!r.Done() || !decision.at) return std::nullopt;
  return decision;
}

}  // namespace kvd::shard
