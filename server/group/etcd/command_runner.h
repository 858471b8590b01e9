// Applies one command of the log to etcd's keyspace, in two steps: Plan only reads, and may be
// repeated; Commit only writes. Deterministic.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/etcd/key_pass.h"
#include "server/group/etcd/transaction.h"

namespace kvd::etcd {

namespace wire = internal::v1;

class CommandRunner {
 public:
  // The arguments outlive it. The reader's now() is the command's timestamp.
  CommandRunner(const wire::EtcdCommand* command, const KeyspaceReader* reader, RangeScanner scan)
      : command_(*command), reader_(*reader), transaction_(reader, scan) {}

  // An error that is no refusal (errors.h) means that the state could not be read.
  absl::Status Plan();
  const std::deque<Change>& changes() const { return transaction_.changes(); }

  // `put` writes a key's version at the command's timestamp. False if those versions are not all
  // the events of one revision. Requires: Plan gave OK.
  bool Commit(Keyspace* keyspace, storage::WriteBatch* batch,
              absl::FunctionRef<void(const std::string&, const storage::Version&)> put);
  const wire::EtcdAnswer& answer() const { return answer_; }

 private:
  absl::Status PlanCompact(int64_t revision);
  absl::Status PlanGrant(const etcdserverpb::LeaseGrantRequest& grant);
  absl::Status PlanRevoke(const wire::EtcdCommand::Revoke& revoke);
  absl::Status PlanLoad(const v1::LoadRequest& load);
  void Grant(const etcdserverpb::LeaseGrantRequest& grant, Keyspace* keyspace,
             storage::WriteBatch* batch) const;
  // Drops the "R" records before the revision.
  void DropEvents(int64_t revision, Keyspace* keyspace, storage::WriteBatch* batch) const;
  void CommitRecords(Keyspace* keyspace, storage::WriteBatch* batch) const;

  const wire::EtcdCommand& command_;
  const KeyspaceReader& reader_;
  Transaction transaction_;
  KeyPass pass_{&command_.pass(), &reader_};
  wire::EtcdAnswer answer_;
  Timestamp compacted_at_;
  uint64_t compacted_bytes_ = 0;
};

}  // namespace kvd::etcd
