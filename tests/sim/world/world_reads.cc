// What scans and multi-gets of a simulated cluster gave: what was there at their timestamp, and
// nothing older than what had been acknowledged when they began.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "proto/foundation/base/check.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/own_keys.h"
#include "tests/sim/world/world.h"

namespace kvd::sim {
namespace {

using Versions = std::map<std::string, std::map<Timestamp, std::optional<std::string>>>;
using Rows = std::vector<std::pair<std::string, std::string>>;

bool Asks(const WorldRead& read, const std::string& key) {
  if (read.keys.empty()) return read.range.Contains(key);
  return std::find(read.keys.begin(), read.keys.end(), key) != read.keys.end();
}

Rows Expected(const WorldRead& read, const Versions& written) {
  Rows expected;
  for (const auto& [key, versions] : written) {
    auto newest = versions.upper_bound(read.at);
    if (!Asks(read, key) || newest == versions.begin()) continue;
    const auto& value = std::prev(newest)->second;
    if (value) expected.emplace_back(key, *value);
  }
  if (read.reverse) std::reverse(expected.begin(), expected.end());
  return expected;
}

std::string Describe(const WorldRead& read) {
  if (!read.keys.empty())
    return absl::StrCat("a multi-get of ", read.keys.size(), " keys at ", read.at.value());
  return absl::StrCat("a scan at ", read.at.value(), " from ", Printable(read.range.start), " to ",
                      Printable(read.range.end), read.reverse ? " backwards" : "");
}

// From its timestamp on there is what the job has written, in all groups, and with REPLACE nothing
// else.
void CheckOutput(const PublishedOutput& output, const Versions& written, Timestamp forgotten) {
  if (output.at - 1 < forgotten) return;
  WorldRead read;
  read.range = output.range;
  read.at = output.at - 1;
  std::map<std::string, std::string> expected = output.rows;
  if (output.merge) {
    for (const auto& [key, value] : Expected(read, written)) expected.try_emplace(key, value);
  }
  read.at = output.at;
  Rows there = Expected(read, written);
  KVD_CHECK_MSG(there == Rows(expected.begin(), expected.end()),
                absl::StrCat("an output was published at ", output.at.value(), ": ",
                             expected.size(), " rows should be there, ", there.size(), " are"));
}

// What the job had to write: its input as it was then.
std::map<std::string, std::string> CopyOf(const JobWork::Published& job, const Versions& written) {
  std::map<std::string, std::string> rows;
  WorldRead read;
  read.at = job.pin;
  for (const KeyRange& input : job.inputs) {
    read.range = input;
    for (const auto& [key, value] : Expected(read, written))
      rows[job.output.range.start + key] = value;
  }
  return rows;
}

// Once anybody has seen it, or was told of it, nobody may see what was there before: as if each of
// its keys had been written and acknowledged then.
void NoteSeen(const PublishedOutput& output, std::vector<std::string> keys,
              const std::vector<WorldRead>& reads,
              std::vector<SimClient::Acknowledged>* acknowledged) {
  std::erase_if(keys, [&](const std::string& key) { return !output.range.Contains(key); });
  MonotonicTime when = output.when;
  for (const WorldRead& read : reads) {
    bool saw = read.at >= output.at && read.ended < when &&
               std::any_of(keys.begin(), keys.end(), [&](auto& key) { return Asks(read, key); });
    if (saw) when = read.ended;
  }
  for (const std::string& key : keys) acknowledged->push_back({key, output.at, when});
}

// The reads, and the stored versions around each commit and at the end, agree with the ledger.
void CheckBulkChanges(BulkLedger ledger, std::vector<WorldRead> reads, const Versions& written,
                      Timestamp forgotten) {
  std::vector<Timestamp> instants = {kTimestampMax};
  for (const BulkLedger::Change& change : ledger.changes()) {
    if (change.committed > forgotten)
      instants.insert(instants.end(), {change.committed - 1, change.committed});
  }
  for (Timestamp at : instants) {
    WorldRead& stored = reads.emplace_back();
    stored.range = BulkLedger::Range();
    stored.at = at;
    stored.rows = Expected(stored, written);
  }
  for (const WorldRead& read : reads) {
    std::vector<std::string> keys = BulkLedger::Keys();
    std::erase_if(keys, [&read](const std::string& key) { return !Asks(read, key); });
    ledger.AddRead(std::move(keys), read.at, {read.rows.begin(), read.rows.end()});
  }
  ledger.Check();
}

}  // namespace

void World::CheckReads() {
  Versions written;
  // Of keys that were written before their group had an expiring clock: version, and its end.
  std::vector<std::tuple<std::string, Timestamp, Timestamp>> ends;
  Timestamp forgotten;
  for (const auto& [start, shard] : state()->shards().shards()) {
    const shard::DataGroup& group = *Leader(shard.group)->node().groups().Find(shard.group)->group;
    auto range = state()->shards().RangeOf(state()->shards().Find(shard.id));
    auto row = [&](const std::string& key, Timestamp at, const storage::Version& version) {
      if (version.kind == storage::VersionKind::kOutcome || IsOwnKey(key)) return true;
      auto& value = written[key][at];
      if (version.kind == storage::VersionKind::kValue) value = std::string(version.value);
      if (version.expiry) ends.emplace_back(key, at, version.expiry);
      return true;
    };
    forgotten = std::max(forgotten, group.meta().floor);
    absl::Status status = group.reader().DeltaScan(range, Timestamp(), kTimestampMax, row);
    KVD_CHECK(status.ok());
  }
  if (watches_) watches_->Check(written, forgotten);
  for (const auto& [key, at, end] : ends) {
    auto next = written[key].upper_bound(at);
    if (next == written[key].end() || next->first > end) written[key][end] = std::nullopt;
  }
  std::vector<WorldRead> reads = scans_;
  std::vector<SimClient::Acknowledged> acknowledged;
  for (auto& client : clients_) {
    for (const SimClient::MultiGet& get : client->multi_gets()) {
      reads.push_back({{}, get.keys, false, 0, get.began, get.at, get.rows, {}});
      ++report_.multi_gets;
    }
    acknowledged.insert(acknowledged.end(), client->acknowledged().begin(),
                        client->acknowledged().end());
  }
  if (outputs_) {
    acknowledged.insert(acknowledged.end(), outputs_->acknowledged().begin(),
                        outputs_->acknowledged().end());
    for (const PublishedOutput& output : outputs_->published()) {
      CheckOutput(output, written, forgotten);
      NoteSeen(output, OutputWork::Keys(), reads, &acknowledged);
    }
  }
  if (jobs_) {
    for (JobWork::Published& job : jobs_->published()) {
      NoteSeen(job.output, {job.output.range.start}, reads, &acknowledged);
      if (job.pin < forgotten) continue;
      job.output.rows = CopyOf(job, written);
      CheckOutput(job.output, written, forgotten);
      report_.job_rows += job.output.rows.size();
    }
  }
  if (bulk_) {
    CheckBulkChanges(bulk_->ledger(), scans_, written, forgotten);
    for (const BulkLedger::Change& change : bulk_->ledger().changes()) {
      for (const BulkLedger::Part& part : change.parts) {
        NoteSeen({.range = part.range, .at = change.committed, .when = change.acknowledged},
                 BulkLedger::Keys(), scans_, &acknowledged);
      }
    }
  }
  for (const WorldRead& read : reads) {
    bool after_write = false;
    for (const SimClient::Acknowledged& write : acknowledged) {
      if (write.when > read.began || !Asks(read, write.key)) continue;
      after_write = true;
      KVD_CHECK_MSG(read.at >= write.version,
                    absl::StrCat("seed ", options_.seed, ": ", sim::Describe(read),
                                 " began after the write of ", Printable(write.key), " at ",
                                 write.version.value(), " was acknowledged; ", Describe()));
    }
    report_.reads_after_writes += after_write ? 1 : 0;
    // What was overwritten since then may be forgotten.
    if (read.at < forgotten) continue;
    Rows expected = Expected(read, written);
    KVD_CHECK_MSG(
        read.rows == expected,
        absl::StrCat("seed ", options_.seed, ": ", sim::Describe(read), " gave ", read.rows.size(),
                     " rows, ", expected.size(), " were there; ", Describe()));
  }
}

}  // namespace kvd::sim
