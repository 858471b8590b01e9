// Credentials and profiles, from the variables and files that AWS's own tools read. Thread-safe.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"

namespace kvd::backup::s3 {

// Environment variables, the parameters of a bucket, or the properties of a profile.
using Settings = std::map<std::string, std::string>;

// The value of `name` without surrounding white space; empty if it is not set.
std::string Lookup(const Settings& settings, const std::string& name);

// The variables of this process.
Settings ReadEnvironment();

// The properties in `[section]` of an INI file, with names in lower case. One of `separators`
// ends a name. A nested property is named PARENT.NAME. Pure.
Settings ParseSection(std::string_view text, const std::string& section,
                      const char* separators = "=:");

// A value, and the name of the parameter, variable or property that supplied it.
struct Choice {
  std::string source;
  std::string value;
};

struct Credentials {
  std::string access_key;
  std::string secret_key;
  std::string session_token;  // Empty unless the credentials are temporary.

  // Returns `text` without any of the three, plain or percent-encoded.
  std::string Redact(const std::string& text) const;
  bool operator==(const Credentials&) const = default;
};

// FAILED_PRECONDITION, naming `source`, unless the credentials are complete and fit in HTTP
// headers.
absl::StatusOr<Credentials> Validated(Credentials credentials, const std::string& source);

// Every call reads the files again, so credentials can be rotated without a restart.
class Profile {
 public:
  // An empty `name` selects AWS_PROFILE or AWS_DEFAULT_PROFILE, else "default". A name takes
  // precedence over credentials in the environment, so that each bucket can have its own.
  Profile(Settings environment, const std::string& name);

  // From the environment, else the credentials file, else the configuration file.
  // FAILED_PRECONDITION lists these places.
  absl::StatusOr<Credentials> ReadCredentials() const;
  // Empty if the profile has no region.
  std::string ReadRegion() const;
  // Of both files; the credentials file takes precedence.
  Settings ReadProperties() const;
  // The variable, or else the property.
  std::string ReadSetting(const char* variable, const char* property) const;
  // The endpoint_url of the service in the profile's section of services, or else its own.
  // INVALID_ARGUMENT if that section is missing or malformed.
  absl::StatusOr<Choice> ReadEndpoint(const std::string& service) const;
  bool HasKeysInCredentialsFile() const;
  // Whether keys in the environment take precedence over the files.
  bool UsesEnvironmentKeys() const;

  const std::string& name() const { return name_; }
  bool is_explicit() const { return is_explicit_; }
  const Settings& environment() const { return environment_; }

 private:
  struct Source {
    std::string description;
    Settings properties;
  };

  Source ReadCredentialsFile() const;
  Source ReadConfigurationFile() const;
  Source ReadFile(const std::string& variable, const std::string& file_name,
                  const std::string& section) const;

  const Settings environment_;
  const bool is_explicit_;
  std::string name_;
  const char* separators_ = "=:";
};

}  // namespace kvd::backup::s3
