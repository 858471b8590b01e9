#include "server/request/txn/write_parts.h"

#include <utility>

#include "proto/foundation/base/limits.h"

namespace kvd::service {

using shard::Command;
using shard::CommandKind;
using shard::TransactionStepKind;

namespace {

// Which groups have the keys that the condition is on; group 0 has what is not known.
std::vector<std::pair<GroupId, KeyRange>> PiecesOf(Router* router,
                                                   const shard::Condition& condition) {
  if (!condition.on_range()) return {{router->Find(condition.key).group, condition.range()}};
  std::vector<std::pair<GroupId, KeyRange>> pieces;
  std::string next = condition.key;
  for (const LocatedShard& shard : router->Locate(condition.key, condition.end, kLocateShardsMax)) {
    std::string end = shard.range.end;
    bool last = end.empty() || (!condition.end.empty() && condition.end <= end);
    if (last) end = condition.end;
    if (!pieces.empty() && pieces.back().first == shard.route.group) {
      pieces.back().second.end = end;
    } else {
      pieces.push_back({shard.route.group, {next, end}});
    }
    if (last) return pieces;
    next = end;
  }
  return {{GroupId(), condition.range()}};
}

}  // namespace

Command StepOf(TransactionStepKind kind, uint64_t run, const std::string& key) {
  Command command;
  command.kind = CommandKind::kTransaction;
  command.transaction->kind = kind;
  command.transaction->run = run;
  command.transaction->key = key;
  return command;
}

Command WritePart::Of(const Command& write, TransactionStepKind kind, uint64_t run) const {
  Command part = StepOf(kind, run, write.PrimaryKey());
  part.writer = write.writer;
  part.attempt = write.attempt;
  part.token = write.token;
  for (size_t i = 0; i < conditions.size(); ++i) {
    shard::Condition& condition = part.conditions.emplace_back(write.conditions[conditions[i]]);
    if (!condition.on_range()) continue;
    condition.key = ranges[i].start;
    condition.end = ranges[i].end;
  }
  for (uint32_t place : operations) part.operations.push_back(write.operations[place]);
  for (uint32_t place : otherwise) part.otherwise.push_back(write.otherwise[place]);
  return part;
}

void WritePart::AddKeysTo(const Command& write, LockClaim* claim) const {
  for (size_t i = 0; i < conditions.size(); ++i) {
    if (write.conditions[conditions[i]].on_range()) {
      claim->ranges.push_back(ranges[i]);
    } else {
      claim->keys.try_emplace(ranges[i].start, false);
    }
  }
  for (uint32_t place : operations) claim->keys[write.operations[place].key] = true;
  for (uint32_t place : otherwise) claim->keys[write.otherwise[place].key] = true;
}

std::map<GroupId, WritePart> PartsOf(Router* router, const Command& write) {
  std::map<GroupId, WritePart> parts;
  auto part_of = [&](GroupId group, const std::string& key) {
    WritePart* part = &parts[group];
    if (part->key.empty()) part->key = key;
    part->group = group;
    return part;
  };
  auto add = [&](const auto& named, std::vector<uint32_t> WritePart::*places) {
    for (uint32_t i = 0; i < named.size(); ++i)
      (part_of(router->Find(named[i].key).group, named[i].key)->*places).push_back(i);
  };
  for (uint32_t i = 0; i < write.conditions.size(); ++i) {
    for (auto& [group, range] : PiecesOf(router, write.conditions[i])) {
      WritePart* part = part_of(group, range.start);
      part->conditions.push_back(i);
      part->ranges.push_back(std::move(range));
    }
  }
  add(write.operations, &WritePart::operations);
  add(write.otherwise, &WritePart::otherwise);
  return parts;
}

}  // namespace kvd::service
