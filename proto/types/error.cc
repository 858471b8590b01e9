#include "proto/types/error.h"

#include <utility>

#include "absl/strings/cord.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvd/v1/common.pb.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/released_errors.h"

namespace kvd {
namespace {

// The detail has this type in google.protobuf.Any, and is a payload of the same name.
constexpr char kErrorDetailUrl[] = "type.googleapis.com/kvd.v1.ErrorDetail";
constexpr char kErrorReasonUrl[] = "kvd/reason";  // a payload with the reason's name
static_assert(static_cast<int>(ErrorReason::kReplaced) == v1::Status::Reason_MAX);

absl::Status With(absl::Status status, const v1::ErrorDetail& detail) {
  status.SetPayload(kErrorDetailUrl, absl::Cord(detail.SerializeAsString()));
  return WithReason(std::move(status), static_cast<ErrorReason>(detail.detail_case()));
}

v1::ErrorDetail DetailOf(const absl::Status& status) {
  v1::ErrorDetail detail;
  auto payload = status.GetPayload(kErrorDetailUrl);
  if (payload.has_value() && !detail.ParseFromString(std::string(*payload))) detail.Clear();
  return detail;
}

}  // namespace

absl::Status NotLeaderError(GroupId group, StoreId leader, std::string_view leader_address) {
  // An election takes about a second.
  constexpr uint64_t kRetryMillis = 100;
  v1::ErrorDetail detail;
  detail.mutable_not_leader()->set_group_id(group.value());
  detail.mutable_not_leader()->set_leader_store_id(leader.value());
  detail.mutable_not_leader()->set_leader_address(std::string(leader_address));
  if (leader_address.empty()) detail.mutable_not_leader()->set_retry_after_ms(kRetryMillis);
  std::string where =
      leader ? absl::StrCat("; the leader is store ", leader.value()) : "; no leader is known";
  return With(absl::UnavailableError(
                  absl::StrCat("this store is not the leader of group ", group.value(), where)),
              detail);
}

absl::Status SessionExpiredError(Timestamp safe_point, Timestamp fresh_token) {
  v1::ErrorDetail detail;
  detail.mutable_session_expired()->set_safe_point(safe_point.value());
  detail.mutable_session_expired()->set_fresh_token(fresh_token.value());
  return With(absl::FailedPreconditionError(absl::StrCat(
                  "the write's token is older than the safe point ", safe_point.value(),
                  ": cannot determine whether an earlier attempt was applied")),
              detail);
}

absl::Status ConflictError(std::string_view key, std::string_view why) {
  v1::ErrorDetail detail;
  detail.mutable_conflict()->set_key(std::string(key));
  std::string message =
      absl::StrCat(ToAbsl(why), key.empty() ? "" : ": key ", key.empty() ? "" : Printable(key));
  return With(absl::AbortedError(message), detail);
}

absl::Status AcrossGroupsError(std::string_view key, std::string_view why) {
  v1::ErrorDetail detail;
  detail.mutable_conflict()->set_key(std::string(key));
  return With(absl::InvalidArgumentError(ToAbsl(why)), detail);
}

absl::Status LimitError(std::string_view field, uint64_t limit, uint64_t seen,
                        std::string_view unit) {
  v1::ErrorDetail detail;
  detail.mutable_limit_exceeded()->set_field(std::string(field));
  detail.mutable_limit_exceeded()->set_limit(limit);
  detail.mutable_limit_exceeded()->set_seen(seen);
  return With(absl::InvalidArgumentError(
                  absl::StrCat(ToAbsl(field), " is ", seen, unit.empty() ? "" : " ", ToAbsl(unit),
                               seen < limit ? ", it must be at least " : ", the limit is ", limit)),
              detail);
}

absl::Status CheckClusterVersion(std::string_view what_needs, uint32_t needed, uint32_t version) {
  if (version >= needed) return absl::OkStatus();
  return absl::FailedPreconditionError(absl::StrCat(ToAbsl(what_needs), " cluster version ", needed,
                                                    ", and the cluster has version ", version,
                                                    ": upgrade all stores"));
}

absl::Status OutcomeUnknownError(std::string_view why) {
  v1::ErrorDetail detail;
  detail.mutable_outcome_unknown();
  // `why` may quote such an error.
  constexpr char kSuffix[] = "; the outcome is unknown";
  return With(absl::UnknownError(absl::StrReplaceAll(ToAbsl(why), {{kSuffix, ""}}) + kSuffix),
              detail);
}

absl::Status BusyError(std::string_view what, uint64_t retry_after_ms) {
  v1::ErrorDetail detail;
  detail.mutable_busy()->set_retry_after_ms(retry_after_ms);
  return With(absl::ResourceExhaustedError(ToAbsl(what)), detail);
}

absl::Status DiskFullError(StoreId store, uint64_t free_bytes, uint64_t needed_bytes) {
  v1::ErrorDetail detail;
  detail.mutable_disk_full()->set_store_id(store.value());
  detail.mutable_disk_full()->set_free_bytes(free_bytes);
  detail.mutable_disk_full()->set_needed_bytes(needed_bytes);
  std::string text =
      store ? absl::StrCat("the disk of store ", store.value(), " is nearly full: ", free_bytes,
                           " bytes are free, writes that add data need ", needed_bytes,
                           "; delete data or add disk space")
            : std::string(
                  "too many stores have nearly full disks to add data; kvctl status lists them; "
                  "delete data or add disk space");
  return With(absl::ResourceExhaustedError(text), detail);
}

absl::Status WrongClusterError(ClusterId ours, ClusterId named) {
  v1::ErrorDetail detail;
  detail.mutable_wrong_cluster()->set_cluster_id(ours.value());
  return With(absl::FailedPreconditionError(absl::StrCat("this store belongs to cluster ",
                                                         ours.value(), ", not to ", named.value())),
              detail);
}

absl::Status StrangerError(ClusterId ours, std::string_view why) {
  v1::ErrorDetail detail;
  detail.mutable_wrong_cluster()->set_cluster_id(ours.value());
  return With(absl::FailedPreconditionError(ToAbsl(why)), detail);
}

absl::Status CorruptionError(std::string_view what, std::string_view key) {
  v1::ErrorDetail detail;
  detail.mutable_corruption()->set_key(std::string(key));
  return With(absl::DataLossError(absl::StrCat(ToAbsl(what), ": key ", Printable(key))), detail);
}

absl::Status ShardMovedError(std::string_view why, const ErrorInfo& now) {
  v1::ErrorDetail detail;
  v1::ShardMoved* moved = detail.mutable_shard_moved();
  if (now.group) {
    moved->mutable_shard()->set_shard_id(now.shard.value());
    moved->mutable_shard()->set_epoch(now.epoch.value());
    moved->mutable_shard()->set_group_id(now.group.value());
    moved->set_leader_address(now.leader_address);
  }
  return With(absl::UnavailableError(ToAbsl(why)), detail);
}

absl::Status QuotaError(std::string_view why) {
  return WithReason(absl::ResourceExhaustedError(ToAbsl(why)), ErrorReason::kQuotaExceeded);
}

absl::Status UnsupportedError(std::string_view why) {
  return WithReason(absl::InvalidArgumentError(ToAbsl(why)), ErrorReason::kUnsupported);
}

absl::Status HistoryLimitError(std::string_view why, std::string_view field, Timestamp oldest,
                               Timestamp asked) {
  v1::ErrorDetail detail;
  detail.mutable_limit_exceeded()->set_field(std::string(field));
  detail.mutable_limit_exceeded()->set_limit(oldest.value());
  detail.mutable_limit_exceeded()->set_seen(asked.value());
  return With(absl::OutOfRangeError(ToAbsl(why)), detail);
}

absl::Status WithReason(absl::Status error, ErrorReason reason) {
  if (reason != ErrorReason::kNone)
    error.SetPayload(kErrorReasonUrl,
                     absl::Cord(v1::Status::Reason_Name(static_cast<int>(reason))));
  return error;
}

ErrorReason ReasonOf(const absl::Status& status) {
  v1::Status::Reason reason = v1::Status::REASON_UNSPECIFIED;
  if (auto name = status.GetPayload(kErrorReasonUrl))
    v1::Status::Reason_Parse(std::string(*name), &reason);
  return static_cast<ErrorReason>(reason);
}

// The getters of an absent detail return zero.
ErrorInfo InfoOf(const absl::Status& status) {
  if (status.ok()) return {};
  const v1::ErrorDetail detail = DetailOf(status);
  const v1::NotLeader& not_leader = detail.not_leader();
  const v1::ShardMoved& moved = detail.shard_moved();
  const bool names_oldest =
      absl::IsOutOfRange(status) && detail.limit_exceeded().field() == "timestamp";
  return {.reason = ReasonOf(status),
          .leader = StoreId(not_leader.leader_store_id()),
          .leader_address = not_leader.leader_address() + moved.leader_address(),
          .safe_point = Timestamp(names_oldest ? detail.limit_exceeded().limit()
                                               : detail.session_expired().safe_point()),
          .fresh_token = Timestamp(detail.session_expired().fresh_token()),
          .retry_after_ms = not_leader.retry_after_ms() + detail.busy().retry_after_ms(),
          .shard = ShardId(moved.shard().shard_id()),
          .epoch = Epoch(moved.shard().epoch()),
          .group = GroupId(not_leader.group_id() + moved.shard().group_id())};
}

std::string SerializeStatus(const absl::Status& status) {
  v1::Status out;
  out.set_code(static_cast<int>(status.code()));
  out.set_message(std::string(status.message()));
  out.set_reason(static_cast<v1::Status::Reason>(ReasonOf(status)));
  if (auto payload = status.GetPayload(kErrorDetailUrl); payload.has_value()) {
    auto* any = out.add_details();
    any->set_type_url(kErrorDetailUrl);
    any->set_value(std::string(*payload));
  }
  return out.SerializeAsString();
}

absl::Status ParseStatus(std::string_view bytes) {
  v1::Status in;
  if (!in.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
    return absl::InternalError("status details are not a valid kvd.v1.Status");
  }
  // 0 would make a failure a success, and gRPC has no others.
  constexpr int kCodeMax = 16;
  if (in.code() < 1 || in.code() > kCodeMax) {
    return absl::InternalError(absl::StrCat("status details have no known code: ", in.code()));
  }
  absl::Status status(static_cast<absl::StatusCode>(in.code()), in.message());
  for (const auto& any : in.details()) {
    if (any.type_url() == kErrorDetailUrl)
      status.SetPayload(kErrorDetailUrl, absl::Cord(any.value()));
  }
  if (in.reason() != v1::Status::REASON_UNSPECIFIED && v1::Status::Reason_IsValid(in.reason()))
    return WithReason(status, static_cast<ErrorReason>(in.reason()));
  return WithReleasedReason(
      WithReason(status, static_cast<ErrorReason>(DetailOf(status).detail_case())));
}

}  // namespace kvd
