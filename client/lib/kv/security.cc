#include "client/lib/kv/security.h"

#include <grpcpp/security/credentials.h>

#include <cstdlib>
#include <filesystem>
#include <map>

#include "absl/strings/str_cat.h"
#include "client/lib/connection/process_mark.h"
#include "kvd/v1/access.grpc.pb.h"
#include "proto/foundation/names/host_port.h"
#include "proto/foundation/names/user_names.h"
#include "proto/foundation/tls/pem.h"
#include "proto/foundation/tls/tls_files.h"

namespace kvd::client {
namespace {

// The file that the password came from, if it can be read again; otherwise empty. Credentials has
// no field for it, because its layout is part of the library's binary interface.
std::string PasswordFileOf(const Credentials& credentials) {
  const char* path = std::getenv("KVD_PASSWORD_FILE");
  const char* user = std::getenv("KVD_USER");
  std::error_code error;
  if (path == nullptr || (user != nullptr && credentials.user != user) ||
      !std::filesystem::is_regular_file(path, error))
    return "";
  return tls::ReadSecret(path).value_or("") == credentials.password ? path : "";
}

// Passes a token from IsBlocking to the call of GetMetadata that follows on the same thread.
thread_local std::string inline_token;

// Logs in when a call needs a token; all channels of a client share it.
class PasswordSecurity : public ChannelSecurity,
                         public std::enable_shared_from_this<PasswordSecurity> {
 public:
  PasswordSecurity(Security tls, const Credentials& credentials)
      : PasswordSecurity(std::move(tls), credentials.user, credentials.password,
                         PasswordFileOf(credentials)) {}
  PasswordSecurity(Security tls, std::string user, std::string password, std::string password_file)
      : tls_(std::move(tls)),
        user_(std::move(user)),
        password_file_(std::move(password_file)),
        first_password_(std::move(password)),
        password_(first_password_) {}

  std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string& address) override {
    auto plugin = std::make_unique<Plugin>(shared_from_this(), address);
    Plugin* installed = plugin.get();
    auto token = grpc::MetadataCredentialsFromPlugin(std::move(plugin));
    installed->AllowInlineCalls();
    return grpc::CompositeChannelCredentials(tls_->CredentialsFor(address), token);
  }

  Security SeparateLogins() override { return std::make_shared<Separate>(shared_from_this()); }

  // Does not wait for a login in progress, which may be at a frozen store.
  void UseLoginAt(const std::string& address) override {
    const std::shared_ptr<PasswordSecurity> other = SeparateFor(address);
    MutexLock lock(&current_mutex_);
    MutexLock other_lock(&other->current_mutex_);
    current_ = other->current_;
    adopted_ = true;
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Metadata = std::multimap<std::string, std::string>;

  class Separate : public ChannelSecurity {
   public:
    explicit Separate(std::shared_ptr<PasswordSecurity> owner) : owner_(std::move(owner)) {}
    std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string& address) override {
      return owner_->SeparateFor(address)->CredentialsFor(address);
    }

   private:
    const std::shared_ptr<PasswordSecurity> owner_;
  };

  std::shared_ptr<PasswordSecurity> SeparateFor(const std::string& address) {
    MutexLock lock(&current_mutex_);
    std::shared_ptr<PasswordSecurity>& separate = separate_[address];
    if (separate == nullptr)
      separate = std::make_shared<PasswordSecurity>(tls_, user_, first_password_, password_file_);
    return separate;
  }

  void TakeAdoptedLogin() ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    MutexLock lock(&current_mutex_);
    if (!std::exchange(adopted_, false)) return;
    if (!current_.password.empty()) password_ = current_.password;
    token_ = current_.token;
    renew_at_ = current_.renew_at;
  }

  // gRPC calls it once the store's certificate is verified. A blocking plugin runs in a thread
  // pool, where gRPC 1.51 can delay it by a second. So it blocks only if it needs a login.
  class Plugin : public grpc::MetadataCredentialsPlugin {
   public:
    Plugin(std::shared_ptr<PasswordSecurity> owner, std::string address)
        : owner_(std::move(owner)), address_(std::move(address)) {}
    // Later versions of gRPC create the pool only for a plugin that blocks when it is installed.
    void AllowInlineCalls() { installed_ = true; }
    bool IsBlocking() const override {
      inline_token = installed_ ? owner_->CurrentToken() : "";
      return inline_token.empty();
    }
    grpc::Status GetMetadata(grpc::string_ref, grpc::string_ref, const grpc::AuthContext&,
                             Metadata* metadata) override {
      if (inline_token.empty()) return owner_->AddToken(address_, metadata);
      metadata->emplace("authorization", "Bearer " + std::exchange(inline_token, ""));
      return grpc::Status::OK;
    }

   private:
    const std::shared_ptr<PasswordSecurity> owner_;
    const std::string address_;
    bool installed_ = false;
  };

  // Empty if a login is due. Does not wait for one.
  std::string CurrentToken() {
    MutexLock lock(&current_mutex_);
    if (Clock::now() >= current_.renew_at) return "";
    bool rotated = !password_file_.empty() &&
                   tls::ReadSecret(password_file_).value_or(current_.password) != current_.password;
    return rotated ? "" : current_.token;
  }

  // Changes nothing if it fails.
  grpc::Status LogIn(const std::string& address, const std::string& password)
      ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    grpc::ClientContext context;
    context.set_deadline(Clock::now() + kConnectMax);
    v1::LoginRequest request;
    request.set_user(user_);
    request.set_password(password);
    v1::LoginResponse response;
    grpc::Status status =
        v1::Access::Stub(MakeChannel(address, tls_)).Login(&context, request, &response);
    if (!status.ok()) return status;
    password_ = password;
    token_ = response.token();
    renew_at_ = Clock::now() + std::chrono::seconds(1 + response.seconds() / 2);
    MutexLock lock(&current_mutex_);
    if (!adopted_) current_ = {password_, token_, renew_at_};
    return status;
  }

  // Whether the store refuses the token. Returns true only once for each token, so that a file with
  // a wrong password does not cause a login for each call.
  bool TokenHasEnded(const std::string& address) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (token_ == ended_token_) return false;
    grpc::ClientContext context;
    context.set_deadline(Clock::now() + kConnectMax);
    context.AddMetadata("authorization", "Bearer " + token_);
    // Every user may make this call.
    v1::ListQuotasResponse unused;
    grpc::Status status =
        v1::Access::Stub(MakeChannel(address, tls_)).ListQuotas(&context, {}, &unused);
    if (status.error_code() != grpc::StatusCode::UNAUTHENTICATED) return false;
    ended_token_ = token_;
    return true;
  }

  // The file may change before the cluster's password does: the old one stays in use until then.
  // A refused login is repeated after a second, or as soon as the change has ended the old token.
  void FollowPasswordFile(const std::string& address) ABSL_EXCLUSIVE_LOCKS_REQUIRED(mutex_) {
    if (password_file_.empty()) return;
    auto password = tls::ReadSecret(password_file_);
    if (!password.ok() || *password == password_) return;
    if (Clock::now() < next_file_login_ && !TokenHasEnded(address)) return;
    if (!LogIn(address, *password).ok()) next_file_login_ = Clock::now() + std::chrono::seconds(1);
  }

  grpc::Status AddToken(const std::string& address, Metadata* metadata) {
    MutexLock lock(&mutex_);
    TakeAdoptedLogin();
    FollowPasswordFile(address);
    grpc::Status status = Clock::now() < renew_at_ ? grpc::Status::OK : LogIn(address, password_);
    if (status.error_code() == grpc::StatusCode::UNAUTHENTICATED) {
      // gRPC turns a plugin's error into UNAVAILABLE, which callers retry until their deadline.
      // With an invalid token the store refuses the call at once.
      token_ = "refused";
      renew_at_ = Clock::now() + std::chrono::seconds(1);
    } else if (!status.ok()) {
      return status;
    }
    metadata->emplace("authorization", "Bearer " + token_);
    return grpc::Status::OK;
  }

  const Security tls_;
  const std::string user_;
  const std::string password_file_;
  const std::string first_password_;
  Mutex mutex_;
  std::string password_ ABSL_GUARDED_BY(mutex_);
  Clock::time_point next_file_login_ ABSL_GUARDED_BY(mutex_);
  std::string token_ ABSL_GUARDED_BY(mutex_);
  std::string ended_token_ ABSL_GUARDED_BY(mutex_);
  Clock::time_point renew_at_ ABSL_GUARDED_BY(mutex_);

  struct Login {
    std::string password;
    std::string token;
    Clock::time_point renew_at;
  };
  Mutex current_mutex_;                                   // not held during a login
  Login current_ ABSL_GUARDED_BY(current_mutex_);         // the last successful one
  bool adopted_ ABSL_GUARDED_BY(current_mutex_) = false;  // current_ is newer than token_
  std::map<std::string, std::shared_ptr<PasswordSecurity>> separate_
      ABSL_GUARDED_BY(current_mutex_);
};

}  // namespace

absl::StatusOr<Security> SecurityOf(const Credentials& credentials) {
  if (credentials.user.empty() != credentials.password.empty())
    return absl::InvalidArgumentError(
        "user and password belong together: give both (KVD_USER, KVD_PASSWORD_FILE) or neither");
  if (credentials.tls_dir.empty()) {
    if (credentials.user.empty()) return Security();
    return absl::InvalidArgumentError(
        "a password is sent only over TLS: name the directory with ca.crt (KVD_TLS_DIR)");
  }
  auto files = tls::TlsFiles::Open(credentials.tls_dir);
  if (!files.ok()) return files.status();
  if (credentials.user.empty()) return Security(*files);
  absl::Status named = CheckUserName("user", credentials.user);
  if (!named.ok()) return named;
  return Security(std::make_shared<PasswordSecurity>(*files, credentials));
}

absl::StatusOr<Security> PrepareToConnect(const Credentials& credentials,
                                          const std::vector<std::string>& addresses) {
  if (addresses.empty()) return absl::InvalidArgumentError("addresses: none given");
  for (const std::string& address : addresses) {
    auto parsed = ParseHostPort(address);
    if (!parsed.ok()) {
      return absl::InvalidArgumentError(
          absl::StrCat("address ", std::string(parsed.status().message())));
    }
  }
  if (absl::Status allowed = CheckMayConnect(); !allowed.ok()) return allowed;
  return SecurityOf(credentials);
}

}  // namespace kvd::client

absl::StatusOr<kvd::Credentials> kvd::Credentials::FromEnvironment() {
  auto variable = [](const char* name) {
    const char* value = std::getenv(name);
    return std::string(value == nullptr ? "" : value);
  };
  Credentials credentials{variable("KVD_TLS_DIR"), variable("KVD_USER"), ""};
  std::string file = variable("KVD_PASSWORD_FILE");
  if (file.empty()) return credentials;
  auto password = tls::ReadSecret(file);
  if (!password.ok())
    return absl::InvalidArgumentError(
        absl::StrCat("KVD_PASSWORD_FILE: ", password.status().message()));
  credentials.password = *std::move(password);
  return credentials;
}
