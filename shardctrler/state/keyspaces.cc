#include "shardctrler/state/keyspaces.h"

#include "proto/types/error.h"
#include "shardctrler/state/codec.h"

namespace kvd::shardctrler {

std::string Encode(const KeyspaceRecord& record) {
  std::string out;
  Writer w(&out);
  w.Byte(kFormat);
  record.spec.Encode(w);
  w.Varint(record.group);
  w.Byte(record.released);
  return out;
}

std::optional<KeyspaceRecord> DecodeKeyspace(std::string_view bytes) {
  Reader r(bytes);
  if (r.Byte() != kFormat) return std::nullopt;
  KeyspaceRecord record{KeyspaceSpec::Decode(r), r.Id<GroupId>(), r.Byte() != 0};
  if (!r.Done()) return std::nullopt;
  return record;
}

absl::Status Validate(const KeyspaceChange& change) {
  const KeyspaceSpec& spec = change.spec;
  if (spec.name == kDefaultKeyspace) {
    return absl::InvalidArgumentError(
        "keyspace default is defined by kvd --etcd-listen, and cannot be created, changed or "
        "deleted");
  }
  if (spec.quota_bytes != 0 && spec.quota_bytes < kKeyspaceQuotaBytesMin)
    return LimitError("quota", kKeyspaceQuotaBytesMin, spec.quota_bytes, "bytes");
  if (spec.quota_bytes > INT64_MAX)
    return LimitError("quota", INT64_MAX, spec.quota_bytes, "bytes");
  if (spec.port > UINT16_MAX) return LimitError("port", UINT16_MAX, spec.port, "");
  if (spec.port_offset > UINT16_MAX)
    return LimitError("port_offset", UINT16_MAX, spec.port_offset, "");
  bool periodic = spec.compaction.unit == KeyspaceCompaction::Unit::kSeconds;
  uint64_t retained_max = periodic ? uint64_t{365} * 24 * 3600 : INT64_MAX;
  if (spec.compaction.retained > retained_max) {
    return LimitError("compaction", retained_max, spec.compaction.retained,
                      periodic ? "seconds" : "revisions");
  }
  return CheckKeyspaceName(spec.name);
}

void EncodeFields(Writer& w, const KeyspaceChange& change) {
  w.Byte(static_cast<uint8_t>(change.action));
  change.spec.Encode(w);
  w.Byte(change.sets_quota);
  w.Byte((change.sets_port ? 1 : 0) | (change.sets_compaction ? 2 : 0));
}

bool DecodeFields(Reader& r, KeyspaceChange* change) {
  if (!DecodeEnum(r, KeyspaceChange::Action::kRelease, &change->action)) return false;
  change->spec = KeyspaceSpec::Decode(r);
  change->sets_quota = r.Byte() != 0;
  uint8_t sets = r.Byte();
  change->sets_port = (sets & 1) != 0;
  change->sets_compaction = (sets & 2) != 0;
  return r.ok();
}

}  // namespace kvd::shardctrler
