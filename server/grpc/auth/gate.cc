#include "server/grpc/auth/gate.h"

#include <google/protobuf/text_format.h>
#include <grpc/grpc_security_constants.h>
#include <spdlog/spdlog.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kvd/internal/v1/backup_tasks.pb.h"
#include "kvd/v1/bulk.pb.h"
#include "kvd/v1/cluster.pb.h"
#include "kvd/v1/kv.pb.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/auth/recipe_need.h"
#include "server/cluster/records/rules_copy.h"
#include "server/grpc/auth/audit_log.h"
#include "server/grpc/auth/relayed_peer.h"
#include "server/request/dispatcher.h"

namespace kvd::service {
namespace {

using acl::Level;

// Empty unless the connection has exactly one such property.
std::string PropertyOf(const grpc::AuthContext* auth, const char* name) {
  if (auth == nullptr) return "";
  auto values = auth->FindPropertyValues(name);
  return values.size() == 1 ? std::string(values[0].data(), values[0].size()) : "";
}

absl::Status Unidentified(const Peer& peer) {
  if (!peer.tls) return absl::UnauthenticatedError("this store requires TLS");
  if (!peer.token.empty())
    return absl::UnauthenticatedError("wrong user or password, or the token has expired");
  if (peer.certified.empty())
    return absl::UnauthenticatedError(
        "this store requires a client certificate, or a user and a password");
  return absl::UnauthenticatedError(absl::StrCat("the certificate's name ",
                                                 Printable(peer.certified),
                                                 " is not a user: create it with kvctl user add"));
}

// A change of the cluster as one line of text, without its secrets.
std::string DetailOf(const Gate::Message& request) {
  constexpr size_t kDetailBytesMax = 1024;
  // An import of etcd's keys holds values, and may be large.
  if (request.GetDescriptor()->FindFieldByName("events") != nullptr) return "";
  std::unique_ptr<Gate::Message> copy(request.New());
  copy->CopyFrom(request);
  copy->DiscardUnknownFields();
  if (const auto* password = copy->GetDescriptor()->FindFieldByName("password"))
    copy->GetReflection()->SetString(copy.get(), password, "hidden");
  if (auto* join = dynamic_cast<v1::JoinRequest*>(copy.get())) join->clear_invitation();
  if (auto* task = dynamic_cast<internal::v1::BackupTask*>(copy.get())) {
    if (task->has_put()) task->mutable_put()->clear_data();
    if (task->has_wrap_key()) task->mutable_wrap_key()->clear_key();
  }
  if (auto* restore = dynamic_cast<internal::v1::RestoreRequest*>(copy.get());
      restore != nullptr && restore->has_start()) {
    restore->mutable_start()->clear_steps();
    restore->mutable_start()->mutable_source()->clear_overrides();
  }
  auto* change = dynamic_cast<v1::ChangeAccessRequest*>(copy.get());
  if (change != nullptr && change->has_set_user()) {
    auto* user = change->mutable_set_user();
    if (!user->password().empty()) user->set_password("hidden");
    if (!user->password_hash().empty()) user->set_password_hash("hidden");
  }
  google::protobuf::TextFormat::Printer printer;
  printer.SetSingleLineMode(true);
  printer.SetExpandAny(true);
  std::string text;
  if (printer.PrintToString(*copy, &text) && text.ends_with(' ')) text.pop_back();
  return text.substr(0, kDetailBytesMax);
}

// The statement of a query, without its parameters, which are data. Empty for other requests.
std::string StatementOf(const Gate::Message& request) {
  constexpr size_t kStatementBytesMax = 4096;
  const v1::JobSpec* spec = nullptr;
  if (request.GetDescriptor() == v1::SubmitJobRequest::descriptor())
    spec = &static_cast<const v1::SubmitJobRequest&>(request).spec();
  if (request.GetDescriptor() == v1::ExplainQueryRequest::descriptor())
    spec = &static_cast<const v1::ExplainQueryRequest&>(request).spec();
  return spec == nullptr ? "" : spec->query().text().substr(0, kStatementBytesMax);
}

void NameSubmitter(const acl::Rights* user, const acl::Need& need, Gate::Message* request) {
  if (need.action == "SubmitJob") {
    v1::JobSpec* spec = static_cast<v1::SubmitJobRequest*>(request)->mutable_spec();
    spec->set_submitter(user != nullptr ? user->name() : "");
    spec->set_submitter_id(user != nullptr ? user->id() : 0);
  } else if (need.action == "ListJobs" && user != nullptr && !user->monitors()) {
    static_cast<v1::ListJobsRequest*>(request)->set_submitter(user->name());
    static_cast<v1::ListJobsRequest*>(request)->set_submitter_id(user->id());
  }
}

void NameLeaseUser(const Peer& peer, const acl::Need& need, Gate::Message* request) {
  if (need.forwarded || request->GetDescriptor() != v1::LeaseRequest::descriptor()) return;
  auto* lease = static_cast<v1::LeaseRequest*>(request);
  // With authentication off, a certificate may have any name.
  lease->set_user(CheckUserName("user", peer.name).ok() ? MakeOwner(peer.name, peer.user_id) : "");
  lease->set_restricted(peer.rights != nullptr && !peer.rights->admin());
}

// Some permissions are needed only if the data calls for a further step. The request carries the
// refusal of that step to the store that executes it.
void NoteRefusals(const acl::Rights* user, const acl::Need& need, Gate::Message* request) {
  if (need.forwarded || need.derived_keys == nullptr) return;
  auto note_retry = [user](auto* with_retry) {
    if (with_retry == nullptr || (user == nullptr && !with_retry->has_retry())) return;
    v1::RetryOptions* retry = with_retry->mutable_retry();
    retry->clear_dead_letter_refusal();
    if (user == nullptr || retry->max_attempts() == 0) return;
    retry->set_dead_letter_refusal(
        std::string(user->Check(acl::DeadLetterNeed(with_retry->name(), *retry)).message()));
  };
  note_retry(dynamic_cast<v1::TakeRequest*>(request));
  note_retry(dynamic_cast<v1::FinishRequest*>(request));
  if (auto* change = dynamic_cast<v1::ChangeIndexRequest*>(request)) {
    change->set_change_refusal(
        user == nullptr ? ""
                        : std::string(user->Check(acl::IndexChangeNeed(change->name())).message()));
  }
}

// HOST:PORT; empty for a call within the process.
std::string ClientAddressOf(const grpc::ServerContext& context) {
  constexpr size_t kSchemeBytes = sizeof "ipv4:" - 1;
  std::string peer = context.peer();
  if (peer.starts_with("ipv4:")) return std::move(peer.erase(0, kSchemeBytes));
  if (!peer.starts_with("ipv6:")) return "";
  return absl::StrReplaceAll(peer.substr(kSchemeBytes), {{"%5B", "["}, {"%5D", "]"}, {"%25", "%"}});
}

}  // namespace

Peer PeerOf(const Gate* gate, const grpc::ServerContext& context) {
  Peer peer = gate != nullptr ? gate->Identify(context) : Peer{ClientAddressOf(context)};
  if (gate != nullptr) {
    gate->Resolve(&peer);
  } else if (peer.address.empty()) {
    peer.address = RelayedPeer(context).value_or(Peer()).address;
  }
  return peer;
}

Peer Gate::Identify(const grpc::ServerContext& context) const {
  constexpr absl::string_view kScheme = "Bearer ";
  if (std::optional<Peer> relayed = RelayedPeer(context)) {
    relayed->began = loop_->Now();
    return *std::move(relayed);
  }
  Peer peer;
  peer.address = ClientAddressOf(context);
  peer.began = loop_->Now();
  if (policy_.rules == nullptr) return peer;
  auto auth = context.auth_context();
  peer.tls = PropertyOf(auth.get(), GRPC_TRANSPORT_SECURITY_TYPE_PROPERTY_NAME) ==
             GRPC_SSL_TRANSPORT_SECURITY_TYPE;
  peer.certified = PropertyOf(auth.get(), GRPC_X509_CN_PROPERTY_NAME);
  peer.has_certificate =
      peer.tls && !auth->FindPropertyValues(GRPC_X509_PEM_CERT_PROPERTY_NAME).empty();
  auto field = context.client_metadata().find("authorization");
  if (!peer.tls || field == context.client_metadata().end()) return peer;
  peer.token.assign(field->second.data(), field->second.size());
  if (absl::StartsWithIgnoreCase(peer.token, kScheme)) peer.token.erase(0, kScheme.size());
  return peer;
}

void Gate::Resolve(Peer* peer) const {
  uint64_t generation = policy_.rules != nullptr ? policy_.rules->generation() : 1;
  if (std::exchange(peer->generation, generation) == generation) return;
  auto rules = policy_.rules != nullptr ? policy_.rules->rules() : nullptr;
  const acl::Rights* user = nullptr;
  if (policy_.rules != nullptr)
    user = peer->token.empty()
               ? rules->Find(peer->certified)
               : rules->FindByToken(peer->token, policy_.rules->MillisAt(peer->began));
  peer->name = user != nullptr ? user->name() : peer->token.empty() ? peer->certified : "";
  peer->user_id = user != nullptr ? user->id() : 0;
  peer->etcd_keyspace = user != nullptr ? user->etcd_keyspace() : "";
  peer->level = Level::kAnybody;
  peer->rights = peer->former_user = nullptr;
  bool off = rules == nullptr || !rules->enabled();
  if (!off && user == nullptr && !peer->token.empty()) {
    if (const acl::Rules::Token former = rules->ReadToken(peer->token); former.user != nullptr) {
      peer->former_user = {rules, former.user};
      peer->superseded = former.superseded;
      peer->etcd_keyspace = former.user->etcd_keyspace();
    }
  }
  if (peer->name == kStoreUser || (off && !peer->tls && policy_.plain)) {
    peer->level = Level::kStore;
  } else if (off && peer->tls &&
             (!peer->name.empty() || (peer->has_certificate && peer->token.empty()) ||
              (policy_.anonymous && !peer->needs_name))) {
    peer->level = Level::kAdmin;
    peer->refusal = absl::PermissionDeniedError("this call needs a store's certificate");
  } else if (user != nullptr) {
    peer->rights = {rules, user};
  } else {
    peer->refusal = Unidentified(*peer);
  }
  if (policy_.audit != nullptr)
    peer->audit_fields = AuditLog::CallerFields(peer->name, peer->address);
}

absl::Status Gate::Decide(Peer* peer, const acl::Need& need) const {
  // Read before the rules: a store that starts has empty ones until they are trusted.
  bool trusted = policy_.rules == nullptr || policy_.rules->Trusted(loop_->Now());
  Resolve(peer);
  if (!trusted && peer->name != kStoreUser)
    return WithReason(
        absl::UnavailableError(
            "this store does not know the current rights of users: the controller is not "
            "responding. Until it does, passwords and user certificates are refused, including "
            "those of administrators. A store's certificate still works: give kvctl the --tls-dir "
            "of any store, without --user"),
        ErrorReason::kPermissionsUnknown);
  if (need.level <= peer->level) return absl::OkStatus();
  if (need.admits_former_user && peer->former_user != nullptr) {
    return peer->former_user->CountKeepAlive(loop_->Now())
               ? absl::OkStatus()
               : BusyError("too many keep-alives with an expired token", 1'000);
  }
  if (peer->rights == nullptr) return peer->refusal;
  absl::Status allowed = peer->rights->Check(need);
  return allowed.ok() && need.reads_at != 0 && !peer->rights->admin() ? CheckKeyspaceAges(need)
                                                                      : allowed;
}

absl::Status Gate::CheckKeyspaceAges(const acl::Need& need) const {
  absl::Status status;
  for (const acl::Use& use : need.uses) {
    if (use.right != acl::Right::kRead || dispatcher_ == nullptr) continue;
    KeyRange range{std::string(use.start), std::string(use.end)};
    if (use.shape == acl::Use::Shape::kKey) range.end = range.start + '\0';
    if (use.shape == acl::Use::Shape::kPrefix) range.end = PrefixEnd(range.start);
    status.Update(dispatcher_->history().CheckKeyspaceAge(range, Timestamp(need.reads_at)));
  }
  return status;
}

void Gate::Record(const Peer& peer, const acl::Need& need, const Message* request,
                  const absl::Status& verdict) const {
  bool of_stores = need.level == Level::kStore && (need.forwarded || !need.changes);
  if (verdict.ok() && (of_stores || !(need.changes || policy_.audit_reads))) return;
  std::string detail = request == nullptr ? "" : StatementOf(*request);
  if (verdict.ok() && request != nullptr && need.changes && need.level >= Level::kAdmin) {
    detail = DetailOf(*request);
    spdlog::info("asked action={} user={} from={} {}", need.action, Printable(peer.name),
                 peer.address, detail);
  }
  if (policy_.audit != nullptr) policy_.audit->Add(peer.audit_fields, need, detail, verdict);
}

// A refusal is not audited: the client sends the request again.
absl::Status Gate::Count(const Peer& peer, const acl::Need& need, const Message& request) const {
  absl::Status within = peer.rights->CountRequest(loop_->Now());
  if (within.ok()) {
    CountBytes(peer, request);
    return within;
  }
  // A cancellation releases locks, for which other users may be waiting.
  bool keep_alive = need.lease_use == acl::LeaseUse::kKeepAlive ||
                    dynamic_cast<const v1::KeepChangeRequest*>(&request) != nullptr ||
                    dynamic_cast<const v1::CancelChangeRequest*>(&request) != nullptr ||
                    dynamic_cast<const v1::CancelJobRequest*>(&request) != nullptr;
  return keep_alive && peer.rights->CountKeepAlive(loop_->Now()) ? absl::OkStatus() : within;
}

absl::Status Gate::CheckNeed(Peer* peer, const acl::Need& need, const Message& request) {
  absl::Status verdict = Decide(peer, need);
  if (verdict.ok() && peer->rights != nullptr) {
    absl::Status within = Count(*peer, need, request);
    if (!within.ok()) return within;
  }
  Record(*peer, need, &request, verdict);
  return verdict;
}

absl::Status Gate::Recheck(Peer* peer, const acl::Need& need) {
  absl::Status verdict = Decide(peer, need);
  if (!verdict.ok()) Record(*peer, need, nullptr, verdict);
  return verdict;
}

std::optional<absl::Status> Gate::Check(Peer* peer, Message* request) {
  acl::Need need = acl::NeedOf(*request);
  absl::Status verdict = Decide(peer, need);
  NameLeaseUser(*peer, need, request);
  const acl::Rights* user = peer->rights.get();
  NoteRefusals(user, need, request);
  if (verdict.ok() && user != nullptr) {
    absl::Status within = Count(*peer, need, *request);
    if (!within.ok()) return within;
    if (!user->admin() && (need.job != 0 || !need.leases.empty())) return std::nullopt;
  }
  Record(*peer, need, request, verdict);
  NameSubmitter(user, need, request);
  return verdict;
}

void Gate::Admit(Peer* peer, Message* request, const Done& done) {
  std::optional<absl::Status> verdict = Check(peer, request);
  verdict ? done(*verdict) : LookUp(peer, *request, done);
}

absl::Status Gate::CheckStore(const grpc::ServerContext& context, std::string_view action) {
  Peer peer = Identify(context);
  acl::Need need{.action = action};
  absl::Status verdict = Decide(&peer, need);
  Record(peer, need, nullptr, verdict);
  return verdict;
}

bool Gate::Outdated(const Peer& peer) const {
  if (policy_.rules == nullptr) return peer.generation == 0;
  return peer.generation != policy_.rules->generation() || !policy_.rules->Trusted(loop_->Now());
}

absl::Status Gate::CheckNext(Peer* peer, const Message& request, const Message& answer,
                             bool first) {
  absl::Status verdict = Outdated(*peer) ? Recheck(peer, acl::NeedOf(request)) : absl::OkStatus();
  if (verdict.ok() && !first && peer->rights != nullptr)
    verdict = peer->rights->CountRequest(loop_->Now());
  if (verdict.ok()) CountBytes(*peer, answer);
  return verdict;
}

void Gate::CountBytes(const Peer& peer, const Message& message) const {
  if (peer.rights != nullptr && peer.rights->limits_bytes())
    peer.rights->CountBytes(message.ByteSizeLong(), loop_->Now());
}

}  // namespace kvd::service
