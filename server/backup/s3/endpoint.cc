#include "server/backup/s3/endpoint.h"

#include <algorithm>
#include <cstdint>
#include <initializer_list>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup::s3 {
namespace {

constexpr const char* kParameterNames[] = {"addressing", "credentials", "endpoint", "profile",
                                           "proxy",      "region",      "sse",      "sse-kms-key"};

// A value, and the name of the parameter or variable that supplied it.
struct Choice {
  std::string source;
  std::string value;
};

Choice Choose(const Settings& parameters, const std::string& name, const Settings& environment,
              std::initializer_list<const char*> variables) {
  Choice choice{"the parameter " + name, Lookup(parameters, name)};
  for (const char* variable : variables) {
    if (choice.value.empty()) choice = {variable, Lookup(environment, variable)};
  }
  return choice;
}

bool IsAlphanumericOr(std::string_view others, std::string_view text) {
  return std::all_of(text.begin(), text.end(), [&](char c) {
    return absl::ascii_isalnum(c) || others.find(c) != std::string_view::npos;
  });
}

std::string PercentEncode(std::string_view text, std::string_view unreserved) {
  static constexpr char kDigits[] = "0123456789ABCDEF";
  std::string encoded;
  for (const char& c : text) {
    auto byte = static_cast<uint8_t>(c);
    if (IsAlphanumericOr(unreserved, {&c, 1})) {
      encoded += c;
    } else {
      encoded += {'%', kDigits[byte >> 4], kDigits[byte & 15]};
    }
  }
  return encoded;
}

bool IsBucketName(const std::string& name) {
  return name.size() >= 3 && name.size() <= 63 && IsAlphanumericOr(".-", name) &&
         name == absl::AsciiStrToLower(name) && absl::ascii_isalnum(name.front()) &&
         absl::ascii_isalnum(name.back()) && !absl::StrContains(name, "..");
}

bool IsHostAndPort(std::string host) {
  if (size_t colon = host.rfind(':'); colon != std::string::npos && !host.ends_with(']')) {
    std::string digits = host.substr(colon + 1);
    uint32_t port = 0;
    if (!IsAlphanumericOr("", digits) || !absl::SimpleAtoi(digits, &port)) return false;
    if (port == 0 || port > UINT16_MAX) return false;
    host.resize(colon);
  }
  if (host.size() > 2 && host.starts_with('[') && host.ends_with(']'))
    return IsAlphanumericOr(":.", host.substr(1, host.size() - 2));
  return !host.empty() && IsAlphanumericOr(".-_", host);
}

bool IsIpAddress(const std::string& host) {
  return host.starts_with('[') || host.find_first_not_of("0123456789.:") == std::string::npos;
}

// Sets the scheme, the host and the path.
absl::StatusOr<Endpoint> ParseUrl(const Choice& url) {
  if (absl::StrContains(url.value, '@'))
    return absl::InvalidArgumentError(url.source + " must not contain a user name or password");
  Endpoint endpoint;
  if (size_t separator = url.value.find("://"); separator != std::string::npos) {
    endpoint.scheme = absl::AsciiStrToLower(url.value.substr(0, separator));
    std::string rest = url.value.substr(separator + 3);
    while (rest.ends_with('/')) rest.pop_back();
    endpoint.host = absl::AsciiStrToLower(rest.substr(0, rest.find('/')));
    endpoint.path = rest.substr(endpoint.host.size());
  }
  if ((endpoint.scheme != "http" && endpoint.scheme != "https") || !IsHostAndPort(endpoint.host) ||
      !IsAlphanumericOr("/-._~", endpoint.path)) {
    return absl::InvalidArgumentError(url.source +
                                      " must have the form http[s]://HOST[:PORT][/PATH]");
  }
  return endpoint;
}

absl::StatusOr<Settings> EncryptionHeaders(const Settings& parameters) {
  std::string kind = Lookup(parameters, "sse"), key = Lookup(parameters, "sse-kms-key");
  if (kind.empty() && key.empty()) return Settings();
  if (kind.empty()) kind = "aws:kms";
  if (kind != "aws:kms" && kind != "aws:kms:dsse" && (kind != "AES256" || !key.empty())) {
    return absl::InvalidArgumentError(
        "the parameter sse must be aws:kms or aws:kms:dsse, or AES256 without sse-kms-key");
  }
  if (!IsAlphanumericOr(":/-_.", key))
    return absl::InvalidArgumentError("the parameter sse-kms-key must be a key's ID, alias or ARN");
  Settings headers{{"x-amz-server-side-encryption", kind}};
  if (!key.empty()) headers["x-amz-server-side-encryption-aws-kms-key-id"] = key;
  return headers;
}

absl::Status CheckParameters(const Settings& parameters) {
  for (const auto& [name, value] : parameters) {
    if (std::ranges::count(kParameterNames, name) == 0) {
      return absl::InvalidArgumentError(absl::StrCat("unknown parameter ", Printable(name, 32),
                                                     ": expected one of ",
                                                     absl::StrJoin(kParameterNames, ", ")));
    }
    // An endpoint from an unset shell variable must not send the data to AWS.
    if (Lookup(parameters, name).empty())
      return absl::InvalidArgumentError(absl::StrCat("the parameter ", name, " is empty"));
  }
  std::string addressing = Lookup(parameters, "addressing");
  if (!addressing.empty() && addressing != "path" && addressing != "virtual")
    return absl::InvalidArgumentError("the parameter addressing must be path or virtual");
  if (parameters.contains("credentials") && Lookup(parameters, "credentials") != "instance")
    return absl::InvalidArgumentError("the parameter credentials must be instance");
  std::string proxy = Lookup(parameters, "proxy");
  return proxy.empty() ? absl::OkStatus() : ParseUrl({"the parameter proxy", proxy}).status();
}

}  // namespace

std::string Endpoint::PathOf(std::string_view key) const {
  if (key.empty() && !path.empty()) return path;
  return absl::StrCat(path, "/", PercentEncode(key, "/-._~"));
}

absl::StatusOr<Endpoint> ResolveEndpoint(const std::string& bucket, const Settings& parameters,
                                         const Settings& environment,
                                         const std::string& profile_region,
                                         const std::string& profile_url) {
  if (!IsBucketName(bucket)) {
    return absl::InvalidArgumentError(
        "a bucket name has 3 to 63 lower-case letters, digits, dots and hyphens, and begins and "
        "ends with a letter or digit");
  }
  if (absl::Status checked = CheckParameters(parameters); !checked.ok()) return checked;

  Choice region = Choose(parameters, "region", environment, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region.value.empty()) region = {"the region of the profile", profile_region};
  if (region.value.empty()) region.value = "us-east-1";
  if (region.value.size() > 63 || !IsAlphanumericOr("-_", region.value))
    return absl::InvalidArgumentError(region.source + " is not a valid region name");

  Choice url =
      Choose(parameters, "endpoint", environment, {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  bool is_custom = !url.value.empty();
  // Released versions ignore it, so using it by default would redirect their targets.
  if (url.value == "profile") url = {"the profile's endpoint_url", profile_url};
  if (!is_custom) {
    url.value = absl::StrCat("https://s3.", region.value, ".amazonaws.com",
                             region.value.starts_with("cn-") ? ".cn" : "");
  }
  absl::StatusOr<Endpoint> endpoint = ParseUrl(url);
  if (!endpoint.ok()) return endpoint;
  endpoint->region = region.value;
  endpoint->proxy = Lookup(parameters, "proxy");
  endpoint->uses_instance_credentials = parameters.contains("credentials");
  absl::StatusOr<Settings> encryption = EncryptionHeaders(parameters);
  if (!encryption.ok()) return encryption.status();
  endpoint->encryption = *encryption;
  if (!is_custom && !profile_url.empty())
    endpoint->advice =
        "; to use the profile's endpoint_url instead of AWS, add endpoint=profile to "
        "--backup-target";

  // A wildcard certificate does not cover a bucket name with dots.
  std::string addressing = Lookup(parameters, "addressing");
  if (addressing.empty() ? is_custom || absl::StrContains(bucket, '.') : addressing == "path") {
    absl::StrAppend(&endpoint->path, "/", bucket);
  } else if (IsIpAddress(endpoint->host)) {
    return absl::InvalidArgumentError(
        "the parameter addressing must be path if the endpoint is an IP address");
  } else {
    endpoint->host = absl::StrCat(bucket, ".", endpoint->host);
  }
  return endpoint;
}

std::string EncodeQuery(const Settings& query) {
  std::string encoded;
  for (const auto& [name, value] : query)
    absl::StrAppend(&encoded, encoded.empty() ? "" : "&", name, "=", PercentEncode(value, "-._~"));
  return encoded;
}

}  // namespace kvd::backup::s3
