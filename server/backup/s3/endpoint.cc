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
#include "server/backup/s3/aws_hosts.h"

namespace kvd::backup::s3 {
namespace {

constexpr const char* kParameterNames[] = {"addressing", "credentials", "endpoint", "profile",
                                           "proxy",      "region",      "sse",      "sse-kms-key"};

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

// Other servers, and AWS's oldest buckets, have more names than AWS accepts today.
bool IsBucketName(const std::string& name) {
  return name.size() >= 3 && name.size() <= 255 && IsAlphanumericOr(".-_", name) &&
         absl::ascii_isalnum(name.front()) && absl::ascii_isalnum(name.back()) &&
         !absl::StrContains(name, "..");
}

// A wildcard certificate does not cover a name with dots.
bool FitsInHostName(const std::string& bucket) {
  return bucket.size() <= 63 && IsAlphanumericOr("-", bucket) &&
         bucket == absl::AsciiStrToLower(bucket);
}

bool IsTrue(const std::string& value) { return absl::EqualsIgnoreCase(value, "true"); }

HostVariant ReadVariant(const Profile& profile) {
  return {.fips = IsTrue(profile.ReadSetting("AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint")),
          .dual_stack =
              IsTrue(profile.ReadSetting("AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"))};
}

std::string DefaultS3Url(const std::string& region, const Profile& profile) {
  HostVariant variant = ReadVariant(profile);
  const Settings properties = profile.ReadProperties();
  variant.dual_stack |= IsTrue(Lookup(properties, "s3.use_dualstack_endpoint"));
  variant.accelerate = IsTrue(Lookup(properties, "s3.use_accelerate_endpoint"));
  return "https://" + S3Host(region, variant);
}

bool IgnoresConfiguredUrls(const Profile& profile) {
  return IsTrue(profile.ReadSetting("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                                    "ignore_configured_endpoint_urls"));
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
                                         const Profile& profile) {
  const Settings& environment = profile.environment();
  if (!IsBucketName(bucket)) {
    return absl::InvalidArgumentError(
        "a bucket name has 3 to 255 letters, digits, dots, hyphens and underscores, and begins and "
        "ends with a letter or digit");
  }
  if (absl::Status checked = CheckParameters(parameters); !checked.ok()) return checked;

  Choice region = Choose(parameters, "region", environment, {"AWS_REGION", "AWS_DEFAULT_REGION"});
  if (region.value.empty()) region = {"the region of the profile", profile.ReadRegion()};
  if (region.value.empty()) region.value = "us-east-1";
  if (region.value.size() > 63 || !IsAlphanumericOr("-_", region.value))
    return absl::InvalidArgumentError(region.source + " is not a valid region name");

  const bool ignores_urls = IgnoresConfiguredUrls(profile);
  Choice url = Choose(parameters, "endpoint", ignores_urls ? Settings() : environment,
                      {"AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"});
  const bool is_custom = !url.value.empty();
  const absl::StatusOr<Choice> of_profile = profile.ReadEndpoint("s3");
  if (url.value == "profile") {
    if (!of_profile.ok()) return of_profile.status();
    url = *of_profile;
  }
  if (!is_custom) url.value = DefaultS3Url(region.value, profile);
  absl::StatusOr<Endpoint> endpoint = ParseUrl(url);
  if (!endpoint.ok()) return endpoint;
  endpoint->region = region.value;
  endpoint->proxy = Lookup(parameters, "proxy");
  endpoint->uses_instance_credentials = parameters.contains("credentials");
  absl::StatusOr<Settings> encryption = EncryptionHeaders(parameters);
  if (!encryption.ok()) return encryption.status();
  endpoint->encryption = *encryption;
  endpoint->ca_file = profile.ReadSetting("AWS_CA_BUNDLE", "ca_bundle");
  // Earlier releases ignore it, so using it would silently redirect their targets.
  if (!is_custom && !ignores_urls && (!of_profile.ok() || !of_profile->value.empty())) {
    endpoint->refusal = absl::FailedPreconditionError(
        !of_profile.ok()
            ? std::string(of_profile.status().message())
            : absl::StrCat("AWS's tools would use ", of_profile->source,
                           ": add endpoint=profile to --backup-target, or endpoint=", url.value));
  }

  std::string addressing = Lookup(parameters, "addressing");
  if (addressing.empty() ? is_custom || !FitsInHostName(bucket) : addressing == "path") {
    absl::StrAppend(&endpoint->path, "/", bucket);
  } else if (IsIpAddress(endpoint->host)) {
    return absl::InvalidArgumentError(
        "the parameter addressing must be path if the endpoint is an IP address");
  } else {
    endpoint->host = absl::StrCat(bucket, ".", endpoint->host);
  }
  return endpoint;
}

absl::StatusOr<Endpoint> ResolveSts(const Endpoint& bucket, const Profile& profile) {
  const bool ignores_urls = IgnoresConfiguredUrls(profile);
  absl::StatusOr<Choice> url =
      Choose({}, "", profile.environment(), {"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL"});
  if (url->value.empty() && !ignores_urls) url = profile.ReadEndpoint("sts");
  if (!url.ok()) return url.status();
  if (url->value.empty() || ignores_urls)
    url->value = "https://" + StsHost(bucket.region, ReadVariant(profile));
  absl::StatusOr<Endpoint> endpoint = ParseUrl(*url);
  if (endpoint.ok()) endpoint->region = bucket.region;
  return endpoint;
}

std::string EncodeQuery(const Settings& query) {
  std::string encoded;
  for (const auto& [name, value] : query)
    absl::StrAppend(&encoded, encoded.empty() ? "" : "&", name, "=", PercentEncode(value, "-._~"));
  return encoded;
}

}  // namespace kvd::backup::s3
