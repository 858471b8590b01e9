#include "server/grpc/access_service.h"

#include "absl/strings/escaping.h"
#include "proto/foundation/names/user_names.h"
#include "proto/types/error.h"
#include "server/auth/access_machine.h"
#include "server/auth/secrets.h"
#include "server/cluster/records/rules_copy.h"
#include "server/grpc/auth/audit_log.h"
#include "shardctrler/state/types.h"

namespace kvd::service {
namespace {

// The leader may wait for all stores before a change, and after it.
constexpr Duration kAccessTimeout = std::chrono::seconds(8);

// Reports from its destructor, so that a job which the worker drops is answered too.
class HashJob : public Job {
 public:
  HashJob(Loop* loop, std::function<absl::Status()> work, Gate::Done done)
      : loop_(loop), work_(std::move(work)), done_(std::move(done)) {}
  ~HashJob() override {
    loop_->Post([done = std::move(done_), status = status_] { done(status); });
  }

  bool Step() override {
    status_ = work_();
    return false;
  }

 private:
  Loop* const loop_;
  const std::function<absl::Status()> work_;
  Gate::Done done_;
  absl::Status status_ = absl::UnavailableError("the store is stopping");
};

absl::Status CheckPasswordSize(const char* field, const std::string& password) {
  size_t nearest = std::clamp(password.size(), acl::kPasswordBytesMin, acl::kPasswordBytesMax);
  return password.size() == nearest ? absl::OkStatus()
                                    : LimitError(field, nearest, password.size(), "bytes");
}

bool MaySeeQuota(const acl::Rights* user, const std::string& prefix) {
  auto overlaps = [keys = KeyRange{prefix, PrefixEnd(prefix)}](const KeyRange& writable) {
    return writable.Overlaps(keys);
  };
  return user == nullptr || user->monitors() ||
         std::ranges::any_of(user->ranges(acl::Right::kWrite), overlaps);
}

}  // namespace

void AccessService::Start(grpc::ServerCompletionQueue* queue, Gate* gate) {
  UnaryServer<decltype(service_)> server{&service_, queue, {&stopped_, gate}};
  KVD_SERVE_ACCESS(server)
}

void AccessService::Stop() {
  stopped_ = true;
  logins_.Stop(absl::UnavailableError("the store is stopping"));
  worker_.reset();
}

void AccessService::Hash(admission::LoginQueue::Attempt attempt, std::function<absl::Status()> work,
                         const Gate::Done& done) {
  if (stopped_) return done(absl::UnavailableError("the store is stopping"));
  if (worker_ == nullptr) worker_ = std::make_unique<ThreadWorker>();
  attempt.check = [this, work = std::move(work)](Gate::Done checked) {
    worker_->Run(std::make_unique<HashJob>(loop_, work, std::move(checked)));
  };
  logins_.Add(std::move(attempt), [this, done](const absl::Status& status) {
    done(stopped_ ? absl::UnavailableError("the store is stopping") : status);
  });
}

void AccessService::Login(const Peer& peer, const v1::LoginRequest& request,
                          const Answer<v1::LoginResponse>& answer) {
  if (!peer.tls) return answer(absl::FailedPreconditionError("a login needs TLS"), nullptr);
  if (request.password().size() > acl::kPasswordBytesMax)
    return answer(
        LimitError("password", acl::kPasswordBytesMax, request.password().size(), "bytes"),
        nullptr);
  auto rules = policy_.rules->rules();
  const acl::Rights* user = rules->Find(request.user());
  std::string hash = user != nullptr ? user->password_hash() : "";
  auto check = [this, now = loop_->Now(), hash, password = request.password()] {
    return passwords_.Matches(hash, password, now)
               ? absl::OkStatus()
               : absl::UnauthenticatedError("wrong user or password");
  };
  // An unknown name is not logged: it may be a password that was typed in the wrong place.
  std::string caller = AuditLog::CallerFields(user != nullptr ? user->name() : "", peer.address);
  admission::LoginQueue::Attempt attempt{peer.address.substr(0, peer.address.rfind(':')),
                                         request.user(),
                                         acl::Sha256(acl::Sha256(hash) + request.password())};
  Hash(std::move(attempt), check,
       [this, rules, user, caller, answer, address = peer.address](const absl::Status& status) {
         if (policy_.audit != nullptr)
           policy_.audit->Add(caller, {.action = "CheckPassword"}, "", status);
         if (!status.ok()) return answer(status, nullptr);
         if (rules->enabled()) {
           const std::string holder = HolderOfUser(user->name());
           if (const absl::Status claimed = connections_->Claim(address, holder); !claimed.ok()) {
             connections_->holdings().CountRefusal(holder);
             return answer(claimed, nullptr);
           }
         }
         v1::LoginResponse response;
         response.set_seconds(static_cast<uint64_t>(token_lifetime_().count()));
         // The logins of one second share a token, which bounds the tokens that a store remembers.
         const uint64_t now_s = (policy_.rules->MillisAt(loop_->Now()) + 999) / 1000;
         response.set_token(rules->MakeToken(*user, (now_s + response.seconds()) * 1000,
                                             cluster_->version >= kLeaseOwnerTokenClusterVersion));
         answer(status, &response);
       });
}

void AccessService::ShowAccess(const v1::ShowAccessRequest& request,
                               const Answer<v1::ShowAccessResponse>& answer) {
  node::AskAccess(caller_, {}, milliseconds(3000),
                  [hashes = request.password_hashes(), answer](auto told) {
                    if (!told.ok()) return answer(told.status(), nullptr);
                    v1::ShowAccessResponse* rules = told->mutable_record()->mutable_rules();
                    for (v1::User& user : *rules->mutable_users()) {
                      if (!hashes) user.clear_password_hash();
                    }
                    answer(absl::OkStatus(), rules);
                  });
}

void AccessService::ChangeAccess(v1::ChangeAccessRequest* request,
                                 const Answer<v1::ChangeAccessResponse>& answer) {
  if (!request->set_user().has_password()) return Propose(*request, answer);
  auto* user = request->mutable_set_user();
  absl::Status valid = CheckPasswordSize("password", user->password());
  if (!valid.ok() && !user->password().empty()) return answer(valid, nullptr);
  auto replace = [user] {
    user->set_password_hash(user->password().empty() ? "" : acl::HashPassword(user->password()));
    user->clear_password();
    return absl::OkStatus();
  };
  Hash({}, replace, [this, request, answer](const absl::Status& status) {
    status.ok() ? Propose(*request, answer) : answer(status, nullptr);
  });
}

// The old password is checked like a login: a stolen token must not suffice to keep an account.
void AccessService::ChangePassword(const Peer& peer, const v1::ChangePasswordRequest& request,
                                   const Answer<v1::ChangeAccessResponse>& answer) {
  auto rules = policy_.rules != nullptr ? policy_.rules->rules() : nullptr;
  const acl::Rights* user = rules != nullptr ? rules->Find(peer.name) : nullptr;
  if (user == nullptr || user->password_hash().empty()) {
    return answer(absl::FailedPreconditionError("the caller is not a user with a password: an "
                                                "administrator sets one with kvctl user set"),
                  nullptr);
  }
  if (absl::Status valid = CheckPasswordSize("new_password", request.new_password()); !valid.ok())
    return answer(valid, nullptr);
  auto change = std::make_shared<v1::ChangeAccessRequest>();
  change->mutable_set_user()->set_name(user->name());
  auto hash = [change, password = request.new_password()] {
    change->mutable_set_user()->set_password_hash(acl::HashPassword(password));
    return absl::OkStatus();
  };
  Gate::Done propose = [this, change, previous = user->password_hash(),
                        answer](const absl::Status& status) {
    status.ok() ? Propose(*change, answer, previous) : answer(status, nullptr);
  };
  v1::LoginRequest login;
  login.set_user(user->name());
  login.set_password(request.old_password());
  Login(peer, login, [this, hash, propose](const absl::Status& status, v1::LoginResponse*) {
    status.ok() ? Hash({}, hash, propose) : propose(status);
  });
}

void AccessService::FetchQuotas(const Answer<v1::ListQuotasResponse>& answer) {
  internal::v1::StoreRequest request;
  request.set_list_quotas(true);
  caller_->ToLeader(shardctrler::kControllerGroup, std::move(request), milliseconds(4'000),
                    [answer](const auto& response) {
                      absl::Status status = response.status();
                      v1::ListQuotasResponse list;
                      if (absl::IsInvalidArgument(status))
                        status = absl::UnimplementedError(
                            "the controller's leader runs an older release: upgrade all stores");
                      if (status.ok() && !list.ParseFromString(response->list_quotas()))
                        status = absl::InternalError("the controller's response is malformed");
                      answer(status, &list);
                    });
}

void AccessService::ListQuotas(const Peer& peer, const v1::ListQuotasRequest& /*request*/,
                               const Answer<v1::ListQuotasResponse>& answer) {
  FetchQuotas(
      [user = peer.rights, answer](const absl::Status& status, v1::ListQuotasResponse* all) {
        v1::ListQuotasResponse visible;
        for (const auto& entry : all->quotas()) {
          if (MaySeeQuota(user.get(), entry.quota().prefix())) *visible.add_quotas() = entry;
        }
        answer(absl::IsUnimplemented(status) ? absl::OkStatus() : status, &visible);
      });
}

void AccessService::Propose(const v1::ChangeAccessRequest& change,
                            const Answer<v1::ChangeAccessResponse>& answer,
                            const std::string& previous_password_hash) {
  internal::v1::AccessRequest request;
  internal::v1::AccessCommand* command = request.mutable_command();
  *command->mutable_change() = change;
  command->DiscardUnknownFields();
  command->set_previous_password_hash(previous_password_hash);
  command->set_token_key(acl::SecretBytes(32));
  v1::ChangeAccessResponse response;
  if (change.has_invite_seconds()) {
    response.set_invitation(absl::BytesToHexString(acl::SecretBytes(24)));
    command->mutable_invitation()->set_hash(acl::Sha256(response.invitation()));
  }
  auto send = [this, request, response, answer] {
    node::AskAccess(caller_, request, kAccessTimeout,
                    [response = response, answer](const auto& told) mutable {
                      if (told.ok()) *response.mutable_stores_behind() = told->stores_behind();
                      answer(told.status(), &response);
                    });
  };
  if (cluster_->version >= kQuotaClusterVersion || !acl::NeedsVersion18(*command)) return send();
  // An older leader would ignore the new fields, and report success. A newer one checks the
  // version.
  FetchQuotas([this, send, answer](const absl::Status& status, v1::ListQuotasResponse*) {
    if (status.ok() || cluster_->version >= kQuotaClusterVersion) return send();
    if (!absl::IsUnimplemented(status)) return answer(status, nullptr);
    answer(CheckClusterVersion("this change needs", kQuotaClusterVersion, cluster_->version),
           nullptr);
  });
}

}  // namespace kvd::service
