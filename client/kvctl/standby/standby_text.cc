#include "client/kvctl/standby/standby_text.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/text/format.h"
#include "proto/types/role_text.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

std::string StandbyTimeText(uint64_t timestamp) {
  return timestamp == 0 ? "none" : TimeText(Timestamp(timestamp));
}

std::string FollowersText(const v1::StandbyStatus& status) {
  std::vector<std::vector<std::string>> rows = {
      {"STANDBY", "REPLICATED", "LAST HEARD", "HISTORY FROM"}};
  for (const v1::StandbyStatus::Follower& one : status.standbys()) {
    rows.push_back({absl::StrCat(one.cluster_id()), StandbyTimeText(one.replicated()),
                    one.expected()   ? "never (the former primary)"
                    : one.promoted() ? "it has been promoted"
                                     : absl::StrCat(one.silent_s(), " s ago"),
                    one.released().empty() ? StandbyTimeText(one.history_from())
                                           : "released: " + Escape(one.released())});
  }
  return Table(rows);
}

}  // namespace

std::string StandbyStateText(const v1::StandbyStatus& status) {
  switch (status.state()) {
    case v1::StandbyStatus::PRIMARY: return "primary";
    case v1::StandbyStatus::FENCING:
      return status.saving() ? "saving the keys that it discards" : "becoming read-only";
    case v1::StandbyStatus::READ_ONLY:
      return status.role().kind() == v1::ClusterRole::REPLACED ? Escape(RoleText(status.role()))
                                                               : "read-only, without a primary";
    case v1::StandbyStatus::DISCARDING: return "standby, discarding its own writes";
    case v1::StandbyStatus::COPYING: return "standby, copying all keys";
    case v1::StandbyStatus::FOLLOWING: return "standby, following";
    case v1::StandbyStatus::STOPPED: return "standby, stopped";
    case v1::StandbyStatus::PROMOTING: return "being promoted";
    default: return "unknown";
  }
}

std::string StandbyStatusText(const v1::StandbyStatus& status) {
  std::vector<std::pair<std::string, std::string>> fields = {{"role", StandbyStateText(status)}};
  if (!status.addresses().empty()) {
    fields.emplace_back("primary", absl::StrCat(Escape(absl::StrJoin(status.addresses(), ",")),
                                                " (cluster ", status.primary_cluster_id(), ")"));
    if (status.replicated() != 0)
      fields.emplace_back("lag",
                          absl::StrFormat("%.1f s", static_cast<double>(status.lag_ms()) / 1e3));
    fields.emplace_back(
        "promotion keeps",
        status.promotable()
            ? absl::StrCat(
                  "the writes up to ", StandbyTimeText(status.replicated()),
                  status.state() == v1::StandbyStatus::STOPPED ? ", but see the error" : "")
            : "nothing: it is refused until the copy is complete");
  } else if (status.replicated() != 0) {
    fields.emplace_back("read-only since", StandbyTimeText(status.replicated()));
  }
  if (status.state() == v1::StandbyStatus::COPYING)
    fields.emplace_back("copied", HumanBytes(status.copied_bytes()));
  if (!status.error().empty()) {
    fields.emplace_back(
        status.failing_s() == 0 && status.state() != v1::StandbyStatus::STOPPED ? "delay" : "error",
        absl::StrCat(
            Escape(status.error()),
            status.failing_s() == 0 ? "" : absl::StrCat(" (for ", status.failing_s(), " s)")));
  }
  if (!status.refusal().empty())
    fields.emplace_back("last follow or promotion refused", Escape(status.refusal()));
  if (const auto& promotion = status.promotion();
      status.has_promotion() && status.addresses().empty()) {
    fields.emplace_back("promoted at",
                        absl::StrCat(StandbyTimeText(promotion.timestamp()),
                                     promotion.forced() ? ", with the writes up to " +
                                                              StandbyTimeText(promotion.kept())
                                                        : ", without loss"));
  }
  if (status.replacement_pending()) {
    fields.emplace_back("former primary", absl::StrCat("cluster ", status.role().peer_cluster_id(),
                                                       " has not confirmed that it is replaced"));
  }
  for (uint64_t id : status.other_primaries())
    fields.emplace_back("other primary", absl::StrCat("cluster ", id, " also accepts writes"));
  for (uint64_t id : status.standbys_ahead()) {
    fields.emplace_back("lost writes",
                        absl::StrCat("the standby with cluster ID ", id, " has their only copy"));
  }
  for (const v1::StandbyStatus::Discarded& one : status.discarded()) {
    const bool all = one.kept() == 0;
    fields.emplace_back(
        "discarded keys",
        absl::StrCat(HumanBytes(one.bytes()), ", recoverable until ", StandbyTimeText(one.until()),
                     " with kvctl ", all ? "backup create DIRECTORY" : "export FILE",
                     " --discarded ", one.timestamp()));
  }
  for (const std::string& warning : status.warnings())
    fields.emplace_back("not inherited", Escape(warning));
  return absl::StrCat(Record(fields),
                      status.standbys().empty() ? "" : "\n" + FollowersText(status));
}

}  // namespace kvd::kvctl
