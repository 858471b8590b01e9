// The decisions of a backup schedule: when backups and verifications begin, and when a chain ends.
// docs/internals/backup/schedules.md describes them. Pure.
#pragma once

#include <string>

#include "server/cluster/records/schedule_machine.h"
#include "server/controller/backup/cluster_facts.h"

namespace kvd::node {

using BackupParts = google::protobuf::RepeatedPtrField<internal::v1::BackupPart>;

inline uint64_t PlusSeconds(uint64_t timestamp, uint64_t seconds) {
  return timestamp + TimestampFromMillis(seconds * 1000).value();
}
// The seconds between backups; 0 if they are made only on request.
inline uint64_t IntervalOf(const ScheduleRecord& record) {
  return record.schedule().paused() ? 0 : record.schedule().every_s();
}
bool AreDone(const BackupParts& parts);
// A chain whose last backup is below this timestamp has expired. A chain that ends after `kept`,
// the end of the chain that stays, has the newest backup and never expires.
// Requires: `keep_s` is set.
uint64_t RetentionCutoff(const v1::BackupSchedule& schedule, Timestamp now, uint64_t kept);

// The chain that must pass a verification before older ones are deleted.
struct KeptChain {
  uint64_t id = 0;  // 0: there is none
  uint64_t last = 0;
};
// Without a current chain, as after the target has filled up, it is the newest one that has ended.
KeptChain KeptChainOf(const ScheduleRecord& record, const ClusterFacts& facts);

// Makes the changes that are due, and returns whether there were any. `failure` is the cause for
// which a backup has been failing for a while; empty: none has. `interval_elapsed`: by the
// monotonic clock, the interval has passed since the last backup began. Timestamps do not show that
// while they stand still, after wall clocks were ahead.
bool AdvanceSchedule(const ClusterFacts& facts, const std::string& failure, ScheduleRecord* record,
                     bool interval_elapsed = false);
// Begins a verification if a schedule extends this chain, in which a survey has found a defect.
// Only a failed verification ends a chain. Returns whether the record has changed.
bool VerifySuspectedChain(const ClusterFacts& facts, uint64_t chain, ScheduleRecord* record);

// Whether a new chain is due, so that the target has to be claimed.
bool WantsNewChain(const ScheduleRecord& record, Timestamp now);
// The schedule needs the history from this timestamp on; kTimestampMax: none.
Timestamp PinOf(const ScheduleRecord& record, Timestamp now);

// The growth of all replicas since the timestamp of the pin, and its limit.
uint64_t HistoryBytesOf(const ScheduleRecord& record, const ClusterFacts& facts);
uint64_t HistoryBytesMaxOf(const ScheduleRecord& record, const ClusterFacts& facts);

// Stops extending the chain of this ID, and records the reason.
void AbandonChain(uint64_t id, const std::string& reason, Timestamp now, ScheduleRecord* record);
void AbandonBothChains(const std::string& reason, Timestamp now, ScheduleRecord* record);
v1::ChainDefect DefectOf(const v1::BackupVerification& failed);
// Does nothing if the chain has a known defect.
void RecordDefect(const v1::ChainDefect& defect, ScheduleRecord* record);
// Abandons the chain if it has failed the verification.
void RecordVerification(v1::BackupVerification verified, Timestamp now, ScheduleRecord* record);
// Ends the verification in progress. An empty `error`: it has passed.
void EndVerification(const std::string& error, Timestamp now, ScheduleRecord* record);

}  // namespace kvd::node
