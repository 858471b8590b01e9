#include "client/lib/kv/security.h"

#include <grpcpp/security/credentials.h>

#include <cstdlib>

#include "kvd/v1/access.grpc.pb.h"
#include "proto/types/user_names.h"
#include "raft/tls/pem.h"
#include "raft/tls/tls_files.h"

namespace kvd::client {
namespace {

// Logs in when a call needs a token; all channels of a client share it.
class PasswordSecurity : public ChannelSecurity,
                         public std::enable_shared_from_this<PasswordSecurity> {
 public:
  PasswordSecurity(Security tls, const Credentials& credentials) : tls_(std::move(tls)) {
    login_.set_user(credentials.user);
    login_.set_password(credentials.password);
  }

  std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string& address) override {
    return grpc::CompositeChannelCredentials(
        tls_->CredentialsFor(address),
        grpc::MetadataCredentialsFromPlugin(std::make_unique<Plugin>(shared_from_this(), address)));
  }

 private:
  using Clock = std::chrono::steady_clock;
  using Metadata = std::multimap<std::string, std::string>;

  // gRPC calls it on a thread of its own, once the store's certificate is verified.
  class Plugin : public grpc::MetadataCredentialsPlugin {
   public:
    Plugin(std::shared_ptr<PasswordSecurity> owner, std::string address)
        : owner_(std::move(owner)), address_(std::move(address)) {}
    grpc::Status GetMetadata(grpc::string_ref, grpc::string_ref, const grpc::AuthContext&,
                             Metadata* metadata) override {
      return owner_->AddToken(address_, metadata);
    }

   private:
    const std::shared_ptr<PasswordSecurity> owner_;
    const std::string address_;
  };

  grpc::Status AddToken(const std::string& address, Metadata* metadata) {
    MutexLock lock(&mutex_);
    if (Clock::now() >= renew_at_) {
      grpc::ClientContext context;
      context.set_deadline(Clock::now() + kConnectMax);
      v1::LoginResponse response;
      grpc::Status status =
          v1::Access::Stub(MakeChannel(address, tls_)).Login(&context, login_, &response);
      if (!status.ok() && status.error_code() != grpc::StatusCode::UNAUTHENTICATED) return status;
      // gRPC turns a plugin's error into UNAVAILABLE, which callers retry until their deadline.
      // With an invalid token the store refuses the call at once.
      token_ = status.ok() ? response.token() : "refused";
      renew_at_ = Clock::now() + std::chrono::seconds(1 + response.seconds() / 2);
    }
    metadata->emplace("authorization", "Bearer " + token_);
    return grpc::Status::OK;
  }

  const Security tls_;
  v1::LoginRequest login_;
  Mutex mutex_;
  std::string token_ ABSL_GUARDED_BY(mutex_);
  Clock::time_point renew_at_ ABSL_GUARDED_BY(mutex_);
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
