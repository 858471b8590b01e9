#include "server/backup/s3/credential_plan.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "proto/foundation/encoding/bytes.h"

namespace kvd::backup::s3 {
namespace {

using Plan = absl::StatusOr<CredentialPlan>;
using Source = CredentialPlan::Source;

Plan PlanKeys(const Profile& profile) {
  absl::StatusOr<Credentials> keys = profile.ReadCredentials();
  if (!keys.ok()) return keys.status();
  return CredentialPlan{.keys = *std::move(keys)};
}

bool HasKeys(const Settings& properties) {
  return !Lookup(properties, "aws_access_key_id").empty() ||
         !Lookup(properties, "aws_secret_access_key").empty();
}

bool HasRole(const Settings& properties) { return !Lookup(properties, "role_arn").empty(); }

Settings RoleParameters(const Settings& properties) {
  Settings role{{"RoleArn", Lookup(properties, "role_arn")},
                {"RoleSessionName", Lookup(properties, "role_session_name")},
                {"ExternalId", Lookup(properties, "external_id")},
                {"DurationSeconds", Lookup(properties, "duration_seconds")}};
  std::erase_if(role, [](const auto& parameter) { return parameter.second.empty(); });
  role.emplace("RoleSessionName", "kvd");
  return role;
}

absl::Status ProfileError(const Profile& profile, absl::string_view problem) {
  return absl::FailedPreconditionError(
      absl::StrCat("the S3 profile ", Printable(profile.name()), " has ", problem));
}

// Refuses a profile for which AWS's tools would use a source that kvd lacks.
absl::Status CheckSupported(const Profile& profile, const Settings& properties) {
  std::vector<const char*> preferred = {"sso_account_id", "sso_role_name"};
  if (!profile.HasKeysInCredentialsFile())
    preferred.insert(preferred.end(), {"login_session", "credential_process"});
  for (const char* name : preferred) {
    if (properties.contains(name))
      return ProfileError(profile, absl::StrCat(name, ", which kvd does not support"));
  }
  return absl::OkStatus();
}

Plan PlanRole(const Profile& profile, const Settings& properties, int depth);

Plan PlanSourceProfile(const Profile& profile, int depth) {
  const Settings properties = profile.ReadProperties();
  if (HasRole(properties) &&
      (!HasKeys(properties) || properties.contains("web_identity_token_file")))
    return PlanRole(profile, properties, depth);
  const absl::Status supported = CheckSupported(profile, properties);
  return supported.ok() ? PlanKeys(profile) : supported;
}

// The credentials with which the profile's role is assumed.
Plan PlanRoleSource(const Profile& profile, const Settings& properties, int depth) {
  constexpr int kDepthMax = 8;
  if (std::string file = Lookup(properties, "web_identity_token_file"); !file.empty())
    return CredentialPlan{.source = Source::kWebIdentity, .token_file = file};
  if (properties.contains("mfa_serial"))
    return ProfileError(profile, "mfa_serial, which kvd does not support");
  if (std::string name = Lookup(properties, "source_profile"); !name.empty()) {
    if (depth == kDepthMax) return ProfileError(profile, "a cycle of source_profile");
    if (properties.contains("credential_source"))
      return ProfileError(profile, "both source_profile and credential_source");
    return PlanSourceProfile(Profile(profile.environment(), name), depth + 1);
  }
  std::string source = Lookup(properties, "credential_source");
  if (source == "EcsContainer") return CredentialPlan{.source = Source::kContainer};
  if (source == "Ec2InstanceMetadata") return CredentialPlan{.source = Source::kInstance};
  if (source == "Environment") {
    Profile unnamed(profile.environment(), "");
    if (unnamed.UsesEnvironmentKeys()) return PlanKeys(unnamed);
    return ProfileError(profile, "credential_source Environment, but AWS_ACCESS_KEY_ID is not set");
  }
  return ProfileError(profile,
                      "a role_arn, which needs source_profile, web_identity_token_file, or "
                      "credential_source (Environment, EcsContainer or Ec2InstanceMetadata)");
}

Plan PlanRole(const Profile& profile, const Settings& properties, int depth) {
  Plan plan = PlanRoleSource(profile, properties, depth);
  if (plan.ok()) plan->roles.push_back(RoleParameters(properties));
  return plan;
}

// Each of the variables takes precedence over its property, unless the bucket names the profile.
Settings WithWebIdentityVariables(const Profile& profile, Settings properties) {
  for (const auto& [variable, property] :
       {std::pair("AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file"),
        std::pair("AWS_ROLE_ARN", "role_arn"),
        std::pair("AWS_ROLE_SESSION_NAME", "role_session_name")}) {
    const std::string value = Lookup(profile.environment(), variable);
    if (!value.empty() && !profile.is_explicit()) properties[property] = value;
  }
  return properties;
}

}  // namespace

absl::StatusOr<CredentialPlan> PlanCredentials(const Profile& profile) {
  auto variable = [&profile](const char* name) { return Lookup(profile.environment(), name); };
  // AWS's tools disagree about the order of the two.
  if (const std::string other = variable("AWS_DEFAULT_PROFILE");
      !profile.is_explicit() && !other.empty() && other != profile.name()) {
    return absl::FailedPreconditionError(
        "AWS_PROFILE and AWS_DEFAULT_PROFILE name different profiles: unset one of them");
  }
  if (profile.UsesEnvironmentKeys()) return PlanKeys(profile);
  const Settings properties = profile.ReadProperties();
  // A misspelt profile must not select another identity.
  if (properties.empty() && profile.name() != "default") return PlanKeys(profile);
  if (HasRole(properties) && !properties.contains("web_identity_token_file"))
    return PlanRole(profile, properties, 0);
  if (const Settings web = WithWebIdentityVariables(profile, properties);
      !Lookup(web, "web_identity_token_file").empty()) {
    if (!Lookup(web, "role_arn").empty()) return PlanRole(profile, web, 0);
    return absl::FailedPreconditionError(
        "AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN, and web_identity_token_file needs "
        "role_arn");
  }
  if (absl::Status supported = CheckSupported(profile, properties); !supported.ok())
    return supported;
  if (HasKeys(properties)) return PlanKeys(profile);
  if (!variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
      !variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty())
    return CredentialPlan{.source = Source::kContainer};
  return PlanKeys(profile);
}

}  // namespace kvd::backup::s3
