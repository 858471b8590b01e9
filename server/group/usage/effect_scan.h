// Measures the effect that the staged rows of a bulk change would have on some prefixes. Reads from
// the disk, so it runs on a worker.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/group/state/output_table.h"
#include "server/group/usage/usage_scan.h"

namespace kvd::shard {

struct ChangeEffect {
  uint64_t added = 0;
  uint64_t removed = 0;
};
using ChangeEffects = std::map<std::string, ChangeEffect, std::less<>>;  // by prefix

class EffectScan {
 public:
  // Both views show the state at `now`, and outlive the scan.
  struct Sources {
    const storage::View* stored;
    const storage::View* versions;  // null: `removed` is not measured
    GroupId group;
    Timestamp now;
  };

  EffectScan(const Sources& sources, std::vector<OutputRecord> parts,
             const std::vector<std::string>& prefixes);

  // Reads one block, or a part of a replaced range. Returns false when the scan has ended.
  bool Step();
  const absl::Status& status() const { return status_; }
  const ChangeEffects& result() const { return effects_; }

 private:
  void ReadBlock();
  void CountRow(const BlockRow& row, bool merges);
  void ReadReplaced();

  const Sources sources_;
  ChangeEffects effects_;
  std::vector<size_t> prefix_sizes_;  // distinct and ascending
  // Both are processed from the back.
  std::vector<OutputRecord> parts_;
  std::vector<std::pair<ChangeEffect*, std::unique_ptr<UsageScan>>> replaced_;
  std::unique_ptr<storage::Iterator> blocks_;  // of the last part
  absl::Status status_;
};

}  // namespace kvd::shard
