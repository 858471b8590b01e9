#include "server/backup/s3/credential_services.h"

#include <algorithm>
#include <fstream>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/strip.h"
#include "absl/time/clock.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/utf8.h"
#include "server/backup/s3/responses.h"
#include "server/backup/s3/signature.h"
#include "server/backup/s3/xml.h"

namespace kvd::backup::s3 {
namespace {

using Fetched = absl::StatusOr<TemporaryCredentials>;

std::string InstanceUrl(const Profile& profile) {
  std::string url =
      profile.ReadSetting("AWS_EC2_METADATA_SERVICE_ENDPOINT", "ec2_metadata_service_endpoint");
  if (url.ends_with('/')) url.pop_back();
  if (!url.empty()) return url;
  const std::string mode = profile.ReadSetting("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE",
                                               "ec2_metadata_service_endpoint_mode");
  return absl::EqualsIgnoreCase(mode, "ipv6") ? "http://[fd00:ec2::254]" : "http://169.254.169.254";
}

// A token can become part of an HTTP header.
absl::StatusOr<std::string> OneLine(std::string text, const std::string& source) {
  absl::StripAsciiWhitespace(&text);
  if (!text.empty() && std::all_of(text.begin(), text.end(), absl::ascii_isprint)) return text;
  return absl::FailedPreconditionError(source + " is not one line of printable characters");
}

absl::StatusOr<std::string> ReadTokenFile(const std::string& path) {
  const std::string source = "the token file " + ToUtf8(path);
  std::ifstream file(path, std::ios::binary);
  if (!file.is_open()) return absl::FailedPreconditionError(source + " cannot be opened");
  return OneLine(ReadAll(file), source);
}

// `secrets` are removed from an error.
absl::StatusOr<HttpResponse> Ask(ServiceClient& client, const std::string& service,
                                 const ServiceClient::Prepare& prepare,
                                 const Credentials& secrets) {
  HttpResponse response;
  Outcome error = client.Call(
      [&prepare](absl::Duration clock_offset) {
        HttpRequest request = prepare(clock_offset);
        request.response_bytes_max = 1 << 20;
        return request;
      },
      [&response](HttpResponse& received) {
        response = std::move(received);
        return Outcome();
      });
  if (error.ok()) return response;
  // NOT_FOUND would mean that an object is missing.
  if (error.status == absl::StatusCode::kNotFound)
    error.status = absl::StatusCode::kFailedPrecondition;
  return absl::Status(
      error.status, absl::StrCat("no credentials from ", service, ": ", Describe(error, secrets)));
}

absl::StatusOr<HttpResponse> Ask(ServiceClient& client, const std::string& service,
                                 const HttpRequest& request, const Credentials& secrets) {
  return Ask(
      client, service, [&request](absl::Duration) { return request; }, secrets);
}

// The lifetime counts from the server's time, so the local clock may be wrong.
Fetched FromFields(const Settings& fields, const HttpResponse& response,
                   const std::string& service) {
  auto keys = Validated({Lookup(fields, "AccessKeyId"), Lookup(fields, "SecretAccessKey"),
                         Lookup(fields, fields.contains("Token") ? "Token" : "SessionToken")},
                        "the response of " + service);
  if (!keys.ok()) return keys.status();
  absl::Time end;
  bool ends = absl::ParseTime(absl::RFC3339_full, Lookup(fields, "Expiration"), &end, nullptr);
  return TemporaryCredentials{*std::move(keys),
                              ends ? end - response.date.value_or(absl::Now()) : absl::Minutes(15)};
}

Fetched FromJson(const absl::StatusOr<HttpResponse>& response, const std::string& service) {
  if (!response.ok()) return response.status();
  const Settings fields = ReadJsonFields(response->body);
  // The instance metadata service reports an error with the status 200.
  if (const std::string message = Lookup(fields, "Message");
      !message.empty() && !fields.contains("AccessKeyId")) {
    const Outcome error{absl::StatusCode::kFailedPrecondition, response->status,
                        Lookup(fields, "Code"), message};
    return absl::FailedPreconditionError(
        absl::StrCat("no credentials from ", service, ": ", Describe(error, {})));
  }
  return FromFields(fields, *response, service);
}

void CollectFields(const XmlElement& element, Settings* fields) {
  (*fields)[element.name] = element.text;
  for (const XmlElement& child : element.children) CollectFields(child, fields);
}

}  // namespace

absl::StatusOr<std::string> ContainerAgentUrl(const Settings& environment) {
  std::string path = Lookup(environment, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  std::string url = path.empty() ? Lookup(environment, "AWS_CONTAINER_CREDENTIALS_FULL_URI")
                                 : "http://169.254.170.2" + path;
  if (url.starts_with("https://")) return url;
  for (const char* host :
       {"127.0.0.1", "localhost", "[::1]", "169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"}) {
    absl::string_view rest = url;
    if (!absl::ConsumePrefix(&rest, absl::StrCat("http://", host))) continue;
    if (absl::ConsumePrefix(&rest, ":"))
      rest.remove_prefix(std::min(rest.size(), rest.find_first_not_of("0123456789")));
    if (rest.empty() || rest[0] == '/') return url;
  }
  return absl::FailedPreconditionError(
      "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, 127.0.0.1, or the address of the agent "
      "of ECS or EKS; AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with '/'");
}

CredentialServices::CredentialServices(const Profile& profile, const Endpoint& bucket,
                                       const std::atomic<bool>* stopping)
    : environment_(profile.environment()),
      sts_endpoint_(ResolveSts(bucket, profile)),
      instance_url_(InstanceUrl(profile)),
      sts_(bucket.proxy, bucket.ca_file, stopping),
      local_("", bucket.ca_file, stopping) {}

Fetched CredentialServices::Fetch(const CredentialPlan& plan) {
  Fetched current = TemporaryCredentials{plan.keys, absl::InfiniteDuration()};
  if (plan.source == CredentialPlan::Source::kContainer) current = AskContainerAgent();
  if (plan.source == CredentialPlan::Source::kInstance) current = AskInstance();
  for (size_t i = 0; i < plan.roles.size() && current.ok(); ++i)
    current = AssumeRole(plan.roles[i], current->keys, i == 0 ? plan.token_file : "");
  return current;
}

Fetched CredentialServices::AssumeRole(Settings parameters, const Credentials& keys,
                                       const std::string& token_file) {
  const std::string service = "STS for " + ToUtf8(parameters["RoleArn"]);
  if (!sts_endpoint_.ok()) return absl::FailedPreconditionError(sts_endpoint_.status().message());
  const Endpoint& sts = *sts_endpoint_;
  HttpRequest request{.method = "POST",
                      .url = absl::StrCat(sts.scheme, "://", sts.host, sts.PathOf("")),
                      .region = sts.region,
                      .service = "sts"};
  request.headers["content-type"] = "application/x-www-form-urlencoded";
  parameters["Version"] = "2011-06-15";
  Credentials secrets = keys;
  if (token_file.empty()) {
    parameters["Action"] = "AssumeRole";
    request.credentials = &keys;
    if (!keys.session_token.empty()) request.headers["x-amz-security-token"] = keys.session_token;
  } else {
    absl::StatusOr<std::string> token = ReadTokenFile(token_file);
    if (!token.ok()) return token.status();
    parameters["Action"] = "AssumeRoleWithWebIdentity";
    parameters["WebIdentityToken"] = secrets.session_token = *token;
  }
  const std::string body = EncodeQuery(parameters);
  request.body = body;
  auto prepare = [&](absl::Duration clock_offset) {
    HttpRequest signed_request = request;
    if (request.credentials == nullptr || CanCurlSign(clock_offset, sts.path, ""))
      return signed_request;
    signed_request.credentials = nullptr;
    signed_request.headers["x-amz-content-sha256"] = Sha256Hex(body);
    signed_request.headers = SignAt(absl::Now() + clock_offset, keys, sts, request.method,
                                    sts.PathOf(""), "", signed_request.headers, request.service);
    return signed_request;
  };
  absl::StatusOr<HttpResponse> response = Ask(sts_, service, prepare, secrets);
  if (!response.ok()) return response.status();
  Settings fields;
  CollectFields(ParseXml(response->body).value_or(XmlElement()), &fields);
  return FromFields(fields, *response, service);
}

Fetched CredentialServices::AskContainerAgent() {
  const std::string service = "the container's agent",
                    variable = "AWS_CONTAINER_AUTHORIZATION_TOKEN";
  absl::StatusOr<std::string> url = ContainerAgentUrl(environment_);
  if (!url.ok()) return url.status();
  absl::StatusOr<std::string> token = Lookup(environment_, variable);
  if (std::string file = Lookup(environment_, variable + "_FILE"); !file.empty()) {
    token = ReadTokenFile(file);
  } else if (!token->empty()) {
    token = OneLine(*token, variable);
  }
  if (!token.ok()) return token.status();
  HttpRequest request{.method = "GET", .url = *url};
  if (!token->empty()) request.headers["authorization"] = *token;
  return FromJson(Ask(local_, service, request, {"", "", *token}), service);
}

// Version 2 of the protocol: a session token, the name of the role, and its credentials.
Fetched CredentialServices::AskInstance() {
  const std::string service = "the instance metadata service";
  if (absl::EqualsIgnoreCase(Lookup(environment_, "AWS_EC2_METADATA_DISABLED"), "true"))
    return absl::FailedPreconditionError("AWS_EC2_METADATA_DISABLED disables " + service);
  Credentials secrets;
  auto read_line = [&](const HttpRequest& request) {
    absl::StatusOr<HttpResponse> response = Ask(local_, service, request, secrets);
    return response.ok() ? OneLine(response->body, "a response of " + service) : response.status();
  };
  auto token = read_line({.method = "PUT",
                          .url = instance_url_ + "/latest/api/token",
                          .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "300"}}});
  if (!token.ok()) return token.status();
  secrets.session_token = *token;
  HttpRequest request{.method = "GET",
                      .url = instance_url_ + "/latest/meta-data/iam/security-credentials/",
                      .headers = {{"x-aws-ec2-metadata-token", *token}}};
  auto role = read_line(request);
  if (!role.ok()) return role.status();
  request.url += *role;
  return FromJson(Ask(local_, service, request, secrets), service);
}

}  // namespace kvd::backup::s3
