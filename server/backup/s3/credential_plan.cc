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

// A role without a source does not override the profile's own keys.
bool HasRole(const Settings& properties) {
  return !Lookup(properties, "role_arn").empty() &&
         (!HasKeys(properties) || properties.contains("source_profile") ||
          properties.contains("credential_source") ||
          properties.contains("web_identity_token_file"));
}

Settings RoleParameters(const Settings& properties) {
  Settings role{{"RoleArn", Lookup(properties, "role_arn")},
                {"RoleSessionName", Lookup(properties, "role_session_name")},
                {"ExternalId", Lookup(properties, "external_id")},
                {"DurationSeconds", Lookup(properties, "duration_seconds")}};
  std::erase_if(role, [](const auto& parameter) { return parameter.second.empty(); });
  role.emplace("RoleSessionName", "kvd");
  return role;
}

absl::Status ProfileError(const Profile& profile, const char* problem) {
  return absl::FailedPreconditionError(
      absl::StrCat("the S3 profile ", Printable(profile.name()), " has ", problem));
}

Plan PlanRole(const Profile& profile, const Settings& properties, int depth);

// The credentials with which the profile's role is assumed.
Plan PlanRoleSource(const Profile& profile, const Settings& properties, int depth) {
  constexpr int kDepthMax = 8;
  if (std::string file = Lookup(properties, "web_identity_token_file"); !file.empty())
    return CredentialPlan{.source = Source::kWebIdentity, .token_file = file};
  if (std::string name = Lookup(properties, "source_profile"); !name.empty()) {
    if (depth == kDepthMax) return ProfileError(profile, "a cycle of source_profile");
    Profile parent(profile.environment(), name);
    Settings inherited = parent.ReadProperties();
    return HasKeys(inherited) || !HasRole(inherited) ? PlanKeys(parent)
                                                     : PlanRole(parent, inherited, depth + 1);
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

}  // namespace

absl::StatusOr<CredentialPlan> PlanCredentials(const Profile& profile) {
  if (profile.UsesEnvironmentKeys()) return PlanKeys(profile);
  const Settings properties = profile.ReadProperties();
  if (HasRole(properties)) return PlanRole(profile, properties, 0);
  // A misspelt profile must not select another identity.
  if (HasKeys(properties) || (properties.empty() && profile.name() != "default"))
    return PlanKeys(profile);
  auto variable = [&profile](const char* name) { return Lookup(profile.environment(), name); };
  if (std::string file = variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
    if (variable("AWS_ROLE_ARN").empty())
      return absl::FailedPreconditionError("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN");
    return PlanRole(profile,
                    {{"web_identity_token_file", file},
                     {"role_arn", variable("AWS_ROLE_ARN")},
                     {"role_session_name", variable("AWS_ROLE_SESSION_NAME")}},
                    0);
  }
  if (!variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI").empty() ||
      !variable("AWS_CONTAINER_CREDENTIALS_FULL_URI").empty())
    return CredentialPlan{.source = Source::kContainer};
  return PlanKeys(profile);
}

}  // namespace kvd::backup::s3
