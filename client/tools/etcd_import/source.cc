#include "client/tools/etcd_import/source.h"

#include <grpcpp/security/credentials.h>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "client/tools/etcd_import/target.h"
#include "etcd/auth.pb.h"
#include "etcd/lease.pb.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/names/host_port.h"
#include "proto/foundation/tls/pem.h"
#include "proto/types/error_rules.h"

namespace kvd::etcd_import {
namespace {

class PemSecurity : public ChannelSecurity {
 public:
  explicit PemSecurity(grpc::SslCredentialsOptions pem) : pem_(std::move(pem)) {}
  std::shared_ptr<grpc::ChannelCredentials> CredentialsFor(const std::string&) override {
    return grpc::SslCredentials(pem_);
  }

 private:
  const grpc::SslCredentialsOptions pem_;
};

absl::StatusOr<Security> ReadPemFiles(const SourceOptions& options) {
  grpc::SslCredentialsOptions pem;
  for (const auto& [path, text] : {std::pair(&options.ca_file, &pem.pem_root_certs),
                                   {&options.certificate_file, &pem.pem_cert_chain},
                                   {&options.key_file, &pem.pem_private_key}}) {
    if (path->empty()) continue;
    absl::StatusOr<std::string> read = tls::ReadSmallFile(*path);
    if (!read.ok()) return read.status();
    *text = *std::move(read);
    bool is_key = text == &pem.pem_private_key;
    if (is_key ? tls::ParseKey(*text) == nullptr : tls::ParseCertificates(*text).empty()) {
      return absl::InvalidArgumentError(
          absl::StrCat(*path, " holds no ", is_key ? "unencrypted key" : "certificate", " in PEM"));
    }
  }
  return std::make_shared<PemSecurity>(std::move(pem));
}

struct Endpoints {
  std::vector<std::string> addresses;
  bool tls = false;
};

absl::StatusOr<Endpoints> ParseEndpoints(const SourceOptions& options) {
  Endpoints endpoints{.tls = !options.ca_file.empty() || !options.certificate_file.empty()};
  bool plain = false;
  for (absl::string_view text : absl::StrSplit(options.endpoints, ',')) {
    text = absl::StripAsciiWhitespace(text);
    if (absl::ConsumePrefix(&text, "https://")) endpoints.tls = true;
    if (absl::ConsumePrefix(&text, "http://")) plain = true;
    absl::StatusOr<HostPort> address = ParseHostPort(std::string(absl::StripSuffix(text, "/")));
    if (!address.ok()) {
      return WithPrefix(
          address.status(),
          absl::StrCat(options.endpoints, " is neither a file nor a list of endpoints: "));
    }
    endpoints.addresses.push_back(address->ToString());
  }
  if (plain && endpoints.tls) {
    return absl::InvalidArgumentError(absl::StrCat(
        options.endpoints, ": http:// cannot be combined with https:// or with certificates"));
  }
  return endpoints;
}

}  // namespace

absl::StatusOr<std::unique_ptr<Source>> Source::Open(const SourceOptions& options) {
  absl::StatusOr<Endpoints> endpoints = ParseEndpoints(options);
  if (!endpoints.ok()) return endpoints.status();
  absl::StatusOr<Security> security = endpoints->tls ? ReadPemFiles(options) : Security();
  if (!security.ok()) return security.status();
  std::unique_ptr<Source> source(new Source(options, endpoints->addresses, *security));
  absl::Status status = source->LogIn();
  if (status.ok()) status = source->Head().status();
  if (absl::IsUnimplemented(status))
    return absl::InvalidArgumentError(options.endpoints + " does not serve etcd's v3 API");
  if (ShouldChangeStore(status)) {
    return absl::UnavailableError(absl::StrCat(
        status.message(),
        endpoints->tls ? "; check the endpoints, --source-cacert, --source-cert and --source-key"
                       : "; check the endpoints, and whether they need https://"));
  }
  if (!status.ok()) return status;
  source->open_ = true;
  return source;
}

Source::Source(SourceOptions options, std::vector<std::string> addresses, Security security)
    : options_(std::move(options)),
      members_(std::move(addresses), options_.timeout, std::move(security)) {}

absl::Status Source::CallAsIs(const std::string& method, const Message& request,
                              Message* response) {
  auto attempt = [&](const Channel& channel, Clock::time_point until) {
    channel_ = channel;
    return CallUnary(channel, method, metadata_, until, request, response);
  };
  absl::Status status =
      open_ ? members_.Try(attempt, std::max(members_.Deadline(), Clock::now() + kOutageMax),
                           {.takes = kBulkCallMax})
            : members_.Try(attempt, members_.Deadline());
  return WithPrefix(status, "the source: ");
}

absl::Status Source::LogIn() {
  if (options_.user.empty()) return absl::OkStatus();
  etcdserverpb::AuthenticateRequest request;
  request.set_name(options_.user);
  request.set_password(options_.password);
  etcdserverpb::AuthenticateResponse response;
  metadata_.erase("token");
  absl::Status status = CallAsIs("/etcdserverpb.Auth/Authenticate", request, &response);
  if (status.ok()) metadata_["token"] = response.token();
  return absl::StrContains(status.message(), "authentication is not enabled") ? absl::OkStatus()
                                                                              : status;
}

absl::Status Source::Call(const std::string& method, const Message& request, Message* response) {
  absl::Status status = CallAsIs(method, request, response);
  if (options_.user.empty() && absl::StrContains(status.message(), "user name is empty"))
    return absl::UnauthenticatedError("the source requires a user: specify one with --source-user");
  bool expired = absl::IsUnauthenticated(status) ||
                 absl::StrContains(status.message(), "revision of auth store is old");
  if (!expired || options_.user.empty()) return status;
  status = LogIn();
  return status.ok() ? CallAsIs(method, request, response) : status;
}

absl::StatusOr<etcdserverpb::RangeResponse> Source::Range(
    const etcdserverpb::RangeRequest& request) {
  etcdserverpb::RangeResponse response;
  absl::Status status = Call("/etcdserverpb.KV/Range", request, &response);
  if (!status.ok()) return status;
  if (!open_) cluster_id_ = response.header().cluster_id();
  if (response.header().cluster_id() != cluster_id_) {
    return absl::InvalidArgumentError(
        absl::StrCat(options_.endpoints, " are members of two clusters: ", absl::Hex(cluster_id_),
                     " and ", absl::Hex(response.header().cluster_id())));
  }
  return response;
}

absl::StatusOr<int64_t> Source::Head() {
  etcdserverpb::RangeRequest request;
  request.set_key(kFirstKey);
  request.set_count_only(true);
  auto response = Range(request);
  if (!response.ok()) return response.status();
  return response->header().revision();
}

absl::StatusOr<std::vector<int64_t>> Source::Leases() {
  etcdserverpb::LeaseLeasesResponse response;
  absl::Status status =
      Call("/etcdserverpb.Lease/LeaseLeases", etcdserverpb::LeaseLeasesRequest(), &response);
  if (!status.ok()) return status;
  std::vector<int64_t> ids;
  for (const auto& lease : response.leases()) ids.push_back(lease.id());
  return ids;
}

absl::StatusOr<std::optional<int64_t>> Source::GrantedTtl(int64_t id) {
  etcdserverpb::LeaseTimeToLiveRequest request;
  request.set_id(id);
  etcdserverpb::LeaseTimeToLiveResponse response;
  absl::Status status = Call("/etcdserverpb.Lease/LeaseTimeToLive", request, &response);
  if (!status.ok() && !absl::IsNotFound(status)) return status;
  return response.grantedttl() > 0 ? std::optional(response.grantedttl()) : std::nullopt;
}

std::unique_ptr<GenericCall> Source::OpenWatch() const {
  return std::make_unique<GenericCall>(channel_, "/etcdserverpb.Watch/Watch", metadata_,
                                       Clock::time_point::max());
}

}  // namespace kvd::etcd_import
