// A pass over all keys of a keyspace, one page in each log entry. The first pass builds the key
// index, and after a promotion the links of leases. A second one, the purge, deletes the keys of a
// deleted keyspace.
#pragma once

#include <string>
#include <vector>

#include "kvd/internal/v1/etcd.pb.h"
#include "server/group/etcd/transaction.h"

namespace kvd::etcd {

class KeyPass {
 public:
  using Page = internal::v1::EtcdCommand::Pass;

  static bool IsDue(const Keyspace& keyspace) {
    return keyspace.open() && (!keyspace.index.complete_at || keyspace.purging());
  }
  // The leader chooses the page, because replicas store different amounts of garbage.
  static absl::StatusOr<Page> NextPage(const KeyspaceReader& reader);

  // Both outlive it.
  KeyPass(const Page* page, const KeyspaceReader* reader) : page_(*page), reader_(*reader) {}
  // Only reads. A purge adds its deletes to `transaction`.
  absl::Status Plan(Transaction* transaction);
  void Commit(Keyspace* keyspace, storage::WriteBatch* batch) const;

 private:
  struct Found {
    std::string key;
    std::string stamp;
    Timestamp expiry;
    uint64_t bytes = 0;
  };

  const Page& page_;
  const KeyspaceReader& reader_;
  std::vector<Found> found_;
};

}  // namespace kvd::etcd
