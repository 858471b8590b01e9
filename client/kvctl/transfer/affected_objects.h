// The tables and etcd keyspaces that a destructive command on a key range affects.
#pragma once

#include <string>
#include <vector>

#include "client/kvctl/common/context.h"
#include "proto/types/key_range.h"

namespace kvd::kvctl {

class AffectedObjects {
 public:
  // Finds those that have keys in the range, as far as the user may read them. Construct it before
  // the first write.
  AffectedObjects(Context& context, KeyRange range);

  // On standard error. Omits an object that contains the whole range, which the user has named.
  void Print() const;
  // For a command that has made no bulk change: keyspaces take only ordinary writes.
  void PrintKeyspaceUndoHint() const;
  bool has_keyspace_keys() const { return before_ != 0; }

 private:
  void FindTables(Client* client);
  // Returns whether any keyspace has keys in the range.
  bool FindKeyspaces(Client* client);

  Context& context_;
  const KeyRange range_;
  std::vector<std::string> tables_;
  std::vector<std::string> keyspaces_;
  uint64_t before_ = 0;  // below all of the command's writes; 0: no keyspace is affected
};

}  // namespace kvd::kvctl
