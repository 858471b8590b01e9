// The controller's records of named etcd keyspaces, and the command that changes them. Values.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "proto/foundation/base/ids.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::shardctrler {

struct KeyspaceRecord {
  KeyspaceSpec spec;
  GroupId group;  // 0: the scheduler is still preparing one
  // The keyspace is deleted and its history has expired: its range leaves, and the group retires.
  bool released = false;
};

std::string Encode(const KeyspaceRecord& record);
// Empty if malformed.
std::optional<KeyspaceRecord> DecodeKeyspace(std::string_view bytes);

struct KeyspaceChange {
  enum class Action : uint8_t { kCreate = 1, kUpdate = 2, kDelete = 3, kRelease = 4 };
  Action action = Action::kCreate;
  KeyspaceSpec spec;  // the name and the new values; for kRelease, the version
  bool sets_quota = false;
  bool sets_port = false;
  bool sets_compaction = false;  // from cluster version 18 on

  bool operator==(const KeyspaceChange&) const = default;
};

absl::Status Validate(const KeyspaceChange& change);
void EncodeFields(Writer& w, const KeyspaceChange& change);
bool DecodeFields(Reader& r, KeyspaceChange* change);

}  // namespace kvd::shardctrler
