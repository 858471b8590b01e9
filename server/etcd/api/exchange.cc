// Admission, permissions and the end of one call.
#include "etcd/auth.pb.h"
#include "proto/foundation/base/budget.h"
#include "server/auth/rules.h"
#include "server/etcd/api/api.h"
#include "server/group/etcd/errors.h"

namespace kvd::etcd {

void Exchange::Receive(MessagePtr request) {
  if (ended_ || request_ != nullptr) return;
  request_ = std::move(request);
  // The transport gives turns to the messages of a stream.
  if (ticket_ == nullptr || handler_ == nullptr) return Start();
  received_at_ = api().client().loop()->Now();
  summary_ = Summarize(*request_);
  const bool logs_in = request_->GetDescriptor() == etcdserverpb::AuthenticateRequest::descriptor();
  if (const absl::Status& refusal = ticket_->connection().refusal; !refusal.ok() && !logs_in)
    return End(Exhausted(refusal.message()));
  if (!ticket_->OpenCall(summary_.cost, logs_in).ok()) {
    request_.reset(request_->New());
    return ticket_->queue().refusals().Add(summary_.cost.bytes, [self = shared_from_this()] {
      self->End(Exhausted("too many requests"));
    });
  }
  ticket_->Admit(summary_.cost, [self = shared_from_this(), ticket = ticket_] {
    if (!self->EndIfLate()) self->Start();
  });
}

absl::Status Exchange::AddWaiting(size_t bytes, bool renews) {
  if (ticket_ == nullptr) return absl::OkStatus();
  if (!(renews && ticket_->HasRenewalReserve()) && !ticket_->CheckBuffers(bytes).ok())
    return Exhausted("too many requests");
  ticket_->AddBuffers(bytes);
  return absl::OkStatus();
}

bool Exchange::EndIfLate() {
  if (api().client().stopped()) End(api().client().stop_reason());
  if (ticket_ == nullptr || !ticket_->has_waited()) return ended_;
  if (absl::Status status = ticket_->CheckDeadline(ends_.reply->TimeLeft()); !status.ok())
    End(status);
  return ended_;
}

void Exchange::Start() {
  absl::Status allowed;
  if (api().guard_ != nullptr) {
    Needed needed(api().view().prefix, *request_);
    allowed = Admit(needed, *request_);
  }
  allowed.ok() ? Handle() : End(allowed);
}

absl::Status Exchange::Admit(Needed& needed, const Message& request) {
  if (api().guard_ == nullptr) return absl::OkStatus();
  // The keyspace is checked first, because CheckNeed audits the request as allowed.
  api().guard_->Resolve(&caller().peer);
  if (!CheckKeyspace(needed.need()).ok()) return Readmit(needed);
  return FromGuard(api().guard_->CheckNeed(&caller().peer, needed.need(), request));
}

absl::Status Exchange::FromGuard(const absl::Status& verdict) {
  if (verdict.ok()) return verdict;
  refusal_audited_ = true;
  return ToAuthError(verdict, caller().peer);
}

// Leases and revisions belong to no key, so permissions on keys do not protect them.
absl::Status Exchange::CheckKeyspace(const acl::Need& need) {
  const service::Peer& peer = caller().peer;
  const KeyspaceSpec& spec = api().view().spec;
  if (!peer.etcd_keyspace.empty() && peer.etcd_keyspace != spec.name)
    return Unavailable("the user's keyspace has changed");
  bool allowed = !spec.named() || need.level == acl::Level::kAnybody ||
                 MayUseSomeKeys(peer, api().view().prefix);
  if (allowed) return absl::OkStatus();
  return absl::PermissionDeniedError(
      absl::StrCat("user ", peer.name, " has no permission in keyspace ", spec.name));
}

absl::Status Exchange::Readmit(const Message& request) {
  Needed needed(api().view().prefix, request);
  return Readmit(needed);
}

absl::Status Exchange::Readmit(Needed& needed) {
  if (api().guard_ == nullptr) return absl::OkStatus();
  absl::Status verdict = api().guard_->Recheck(&caller().peer, needed.need());
  if (!verdict.ok()) return FromGuard(verdict);
  verdict = CheckKeyspace(needed.need());
  if (!verdict.ok()) api().guard_->RecordRefusal(caller().peer, needed.need(), verdict);
  return FromGuard(verdict);
}

bool Exchange::RightsAreOutdated() const {
  return api().guard_ != nullptr && api().guard_->Outdated(ends_.caller.peer);
}

void Exchange::SendFilled(const Message& response) {
  if (ended_) return;
  if (api().guard_ != nullptr) api().guard_->CountBytes(caller().peer, response);
  if (summary_.cost.reads_values)
    ticket_->connection().NoteRead(part_bytes_ + response.ByteSizeLong());
  ends_.reply->Send(response);
}

void Exchange::SendPart(const Message& part) {
  if (api().guard_ != nullptr) api().guard_->CountBytes(caller().peer, part);
  part_bytes_ += part.ByteSizeLong();
  ends_.reply->SendPart(part);
}

void Exchange::End(const absl::Status& status) {
  if (std::exchange(ended_, true)) return;
  ExchangePtr self = shared_from_this();
  if (handler_ == nullptr) api().streams_.erase(this);
  ++api().client().view().calls;
  if (!status.ok() && !absl::IsCancelled(status)) ++api().client().view().failed_calls;
  if (absl::IsPermissionDenied(status) && !refusal_audited_ && request_ != nullptr &&
      api().guard_ != nullptr)
    api().guard_->RecordRefusal(caller().peer, Needed(api().view().prefix, *request_).need(),
                                status);
  pause_.reset();
  if (ticket_ != nullptr) EndTicket(status);
  std::exchange(ends_.reply, nullptr)->Finish(status);
  OnEnd(status);
}

void Exchange::EndTicket(const absl::Status& status) {
  admission::TicketPtr ticket = std::move(ticket_);
  ticket->ReleaseSlot(status.ok());
  ticket->NoteOutcome(status);
  if (handler_ == nullptr || request_ == nullptr) return;
  if (!status.ok()) ticket->ResponseSent();
  admission::SlowLog& log = ticket->queue().slow_log();
  Duration took = api().client().loop()->Now() - received_at_;
  if (!log.IsSlow(took)) return;
  Needed needed(api().view().prefix, request_->GetDescriptor());
  log.Add(ticket->connection(), {.operation = needed.need().action,
                                 .key = summary_.key,
                                 .end = summary_.end,
                                 .took = took,
                                 .waits = ticket->waits(),
                                 .code = status.code(),
                                 .keyspace = api().view().spec.name});
}

bool Exchange::HasMemoryFor(size_t bytes) {
  size_t unsent = ends_.reply->unsent_bytes();
  if (unsent >= Budget<size_t>(2 << 20, 4 << 10)) return false;
  if (ticket_ == nullptr) return true;
  if (unsent > 0) return ticket_->HasBuffers(0) && ticket_->HasStreamRoom(bytes);
  if (bytes <= admission::StreamMemory::kSmallResponseBytes || ticket_->HasStreamRoom(bytes))
    return true;
  ticket_->AwaitStreamRoom([weak = weak_from_this()] {
    if (ExchangePtr self = weak.lock(); self != nullptr && self->HasRoom()) self->OnDrained();
  });
  return false;
}

bool Exchange::HasRoom(size_t bytes) {
  if (ended_ || pause_ != nullptr || !HasMemoryFor(bytes)) return false;
  const acl::Rights* user = caller().peer.rights.get();
  if (user == nullptr || !user->limits_bytes() || RightsAreOutdated()) return true;
  Loop* loop = api().client().loop();
  Duration debt = user->BytesDebt(loop->Now());
  if (debt == Duration::zero()) return true;
  // The limit may be raised meanwhile.
  pause_ = loop->After(std::min<Duration>(debt, std::chrono::seconds(1)), [this] {
    ExchangePtr self = shared_from_this();
    pause_.reset();
    if (HasRoom(0)) OnDrained();
  });
  return false;
}

}  // namespace kvd::etcd
