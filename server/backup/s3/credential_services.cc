#include "server/backup/s3/credential_services.h"

#include <google/protobuf/struct.pb.h>
#include <google/protobuf/util/json_util.h>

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
#include "server/backup/s3/xml.h"

namespace kvd::backup::s3 {
namespace {

using Fetched = absl::StatusOr<TemporaryCredentials>;

std::string StsUrl(const Profile& profile, const std::string& region) {
  for (const std::string& url : {Lookup(profile.environment(), "AWS_ENDPOINT_URL_STS"),
                                 Lookup(profile.environment(), "AWS_ENDPOINT_URL"),
                                 Lookup(profile.ReadProperties(), "endpoint_url")}) {
    if (!url.empty()) return url;
  }
  return absl::StrCat("https://sts.", region, ".amazonaws.com",
                      region.starts_with("cn-") ? ".cn" : "");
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
absl::StatusOr<HttpResponse> Ask(HttpClient& client, const std::string& service,
                                 HttpRequest request, const Credentials& secrets) {
  request.response_bytes_max = 1 << 20;
  absl::StatusOr<HttpResponse> response = client.Send(request);
  if (response.ok() && response->status == 200) return response;
  Outcome error = response.ok() ? ReadError(*response)
                                : Outcome::Of(response.status().code(),
                                              std::string(response.status().message()));
  // NOT_FOUND would mean that an object is missing.
  if (error.status == absl::StatusCode::kNotFound)
    error.status = absl::StatusCode::kFailedPrecondition;
  return absl::Status(
      error.status, absl::StrCat("no credentials from ", service, ": ", Describe(error, secrets)));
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
  google::protobuf::Struct object;
  Settings fields;
  if (google::protobuf::util::JsonStringToMessage(response->body, &object).ok()) {
    for (const auto& field : object.fields()) fields[field.first] = field.second.string_value();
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
      "of "
      "ECS or EKS; AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must begin with '/'");
}

CredentialServices::CredentialServices(const Profile& profile, const Endpoint& bucket,
                                       const std::atomic<bool>* stopping)
    : environment_(profile.environment()),
      region_(bucket.region),
      sts_url_(StsUrl(profile, region_)),
      sts_(bucket.proxy, Lookup(environment_, "AWS_CA_BUNDLE"), stopping),
      local_("", Lookup(environment_, "AWS_CA_BUNDLE"), stopping) {}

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
  HttpRequest request{.method = "POST", .url = sts_url_, .region = region_, .service = "sts"};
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
  absl::StatusOr<HttpResponse> response = Ask(sts_, service, request, secrets);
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
  std::string root = Lookup(environment_, "AWS_EC2_METADATA_SERVICE_ENDPOINT");
  if (root.empty()) root = "http://169.254.169.254";
  if (root.ends_with('/')) root.pop_back();
  Credentials secrets;
  auto read_line = [&](const HttpRequest& request) {
    absl::StatusOr<HttpResponse> response = Ask(local_, service, request, secrets);
    return response.ok() ? OneLine(response->body, "a response of " + service) : response.status();
  };
  auto token = read_line({.method = "PUT",
                          .url = root + "/latest/api/token",
                          .headers = {{"x-aws-ec2-metadata-token-ttl-seconds", "300"}}});
  if (!token.ok()) return token.status();
  secrets.session_token = *token;
  HttpRequest request{.method = "GET",
                      .url = root + "/latest/meta-data/iam/security-credentials/",
                      .headers = {{"x-aws-ec2-metadata-token", *token}}};
  auto role = read_line(request);
  if (!role.ok()) return role.status();
  request.url += *role;
  return FromJson(Ask(local_, service, request, secrets), service);
}

}  // namespace kvd::backup::s3
