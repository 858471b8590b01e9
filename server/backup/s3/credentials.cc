#include "server/backup/s3/credentials.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <fstream>
#include <system_error>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_replace.h"
#include "absl/strings/str_split.h"
#include "absl/strings/strip.h"
#include "proto/foundation/base/files.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"

namespace kvd::backup::s3 {
namespace {

// A comment begins with '#' or ';', at the start of the line or after white space.
absl::string_view WithoutComment(absl::string_view line) {
  for (size_t i = 0; i < line.size(); ++i) {
    if ((line[i] == '#' || line[i] == ';') && (i == 0 || absl::ascii_isblank(line[i - 1])))
      return line.substr(0, i);
  }
  return line;
}

// Replaces $NAME and ${NAME}.
std::string ExpandVariables(const std::string& text, const Settings& environment) {
  std::vector<std::pair<std::string, std::string>> replacements;
  for (const auto& [name, value] : environment) {
    replacements.emplace_back("$" + name, value);
    replacements.emplace_back("${" + name + "}", value);
  }
  return absl::StrReplaceAll(text, replacements);
}

}  // namespace

absl::StatusOr<Credentials> Validated(Credentials credentials, const std::string& source) {
  if (credentials.access_key.empty() || credentials.secret_key.empty()) {
    return absl::FailedPreconditionError(absl::StrCat("incomplete S3 credentials in ", source,
                                                      ": an access key ID needs a secret key"));
  }
  // These two become part of HTTP headers.
  std::string sent = credentials.access_key + credentials.session_token;
  if (!std::all_of(sent.begin(), sent.end(), absl::ascii_isgraph)) {
    return absl::FailedPreconditionError(
        absl::StrCat("the S3 credentials in ", source, " contain an invalid character"));
  }
  return credentials;
}

std::string Lookup(const Settings& settings, const std::string& name) {
  auto found = settings.find(name);
  return found == settings.end() ? "" : std::string(absl::StripAsciiWhitespace(found->second));
}

Settings ReadEnvironment() {
  Settings environment;
  for (char** entry = environ; *entry != nullptr; ++entry) {
    environment.insert(
        std::pair<std::string, std::string>(absl::StrSplit(*entry, absl::MaxSplits('=', 1))));
  }
  return environment;
}

Settings ParseSection(std::string_view text, const std::string& section, const char* separators) {
  Settings properties;
  bool selected = false;
  size_t parent_indent = std::string::npos;  // Of a property that has nested ones, as in "s3 =".
  std::string parent, spelling;
  for (absl::string_view whole :
       absl::StrSplit(absl::StripPrefix(ToAbsl(text), "\xEF\xBB\xBF"), absl::ByAnyChar("\r\n"))) {
    absl::string_view line = absl::StripAsciiWhitespace(WithoutComment(whole));
    size_t indent = whole.find_first_not_of(" \t");
    if (absl::ConsumePrefix(&line, "[")) {
      std::string name(line.substr(0, line.find(']')));
      // AWS's tools quote a name that has spaces.
      std::erase_if(name, [](char c) { return c == '"' || c == '\''; });
      absl::RemoveExtraAsciiWhitespace(&name);
      selected = name == section || (section == "profile default" && name == "default");
      // Of the two spellings of the default profile, botocore uses the later section alone.
      if (selected && std::exchange(spelling, name) != name) properties.clear();
      parent_indent = std::string::npos;
      continue;
    }
    size_t equals = line.find_first_of(separators);
    if (!selected || equals == absl::string_view::npos) continue;
    const std::string name =
        absl::AsciiStrToLower(absl::StripAsciiWhitespace(line.substr(0, equals)));
    absl::string_view value = absl::StripAsciiWhitespace(line.substr(equals + 1));
    if (indent > parent_indent) {
      properties[absl::StrCat(parent, ".", name)] = std::string(value);
      continue;
    }
    parent_indent = value.empty() ? indent : std::string::npos;
    properties[parent = name] = std::string(value);
  }
  return properties;
}

std::string Credentials::Redact(const std::string& text) const {
  std::vector<std::pair<std::string, const char*>> secrets;
  for (const std::string& secret : {access_key, secret_key, session_token}) {
    secrets.emplace_back(secret, "***");
    secrets.emplace_back(absl::StrReplaceAll(secret, {{"+", "%2B"}, {"/", "%2F"}, {"=", "%3D"}}),
                         "***");
  }
  return absl::StrReplaceAll(text, secrets);
}

Profile::Profile(Settings environment, const std::string& name)
    : environment_(std::move(environment)), is_explicit_(!name.empty()), name_(name) {
  if (name_.empty()) name_ = Lookup(environment_, "AWS_PROFILE");
  if (name_.empty()) name_ = Lookup(environment_, "AWS_DEFAULT_PROFILE");
  if (name_.empty()) name_ = "default";
}

absl::StatusOr<Credentials> Profile::ReadCredentials() const {
  std::vector<std::string> searched;
  if (!is_explicit_) {
    Credentials found{Lookup(environment_, "AWS_ACCESS_KEY_ID"),
                      Lookup(environment_, "AWS_SECRET_ACCESS_KEY"),
                      Lookup(environment_, "AWS_SESSION_TOKEN")};
    if (found.session_token.empty())
      found.session_token = Lookup(environment_, "AWS_SECURITY_TOKEN");
    searched.emplace_back("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
    if (UsesEnvironmentKeys()) return Validated(std::move(found), searched.back());
  }
  for (const Source& source : {ReadCredentialsFile(), ReadConfigurationFile()}) {
    Credentials found{Lookup(source.properties, "aws_access_key_id"),
                      Lookup(source.properties, "aws_secret_access_key"),
                      Lookup(source.properties, "aws_session_token")};
    if (found.session_token.empty())
      found.session_token = Lookup(source.properties, "aws_security_token");
    if (!found.access_key.empty() || !found.secret_key.empty())
      return Validated(std::move(found), source.description);
    searched.push_back(source.description);
  }
  return absl::FailedPreconditionError("no S3 credentials in " + absl::StrJoin(searched, ", "));
}

// Released versions ignore "region: NAME". A target for which they find keys must keep its region.
std::string Profile::ReadRegion() const {
  Profile released = *this;
  released.separators_ = "=";
  return Lookup((released.ReadCredentials().ok() ? released : *this).ReadProperties(), "region");
}

Settings Profile::ReadProperties() const {
  Settings properties = ReadCredentialsFile().properties;
  std::erase_if(properties, [](const auto& property) { return property.second.empty(); });
  properties.merge(ReadConfigurationFile().properties);
  return properties;
}

std::string Profile::ReadSetting(const char* variable, const char* property) const {
  const std::string value = Lookup(environment_, variable);
  return value.empty() ? Lookup(ReadProperties(), property) : value;
}

absl::StatusOr<Choice> Profile::ReadEndpoint(const std::string& service) const {
  const Settings properties = ReadProperties();
  if (const std::string name = Lookup(properties, "services"); !name.empty()) {
    const Source section = ReadFile("AWS_CONFIG_FILE", "config", "services " + name);
    const std::string url = Lookup(section.properties, service + ".endpoint_url");
    const std::string source =
        absl::StrCat("the endpoint_url of ", service, " in ", section.description);
    if (!url.empty()) return Choice{source, url};
    // A mistake in the file must not send the data to AWS.
    if (section.properties.empty()) {
      return absl::InvalidArgumentError(absl::StrCat("the profile's setting services names ",
                                                     section.description,
                                                     ", which is missing or empty"));
    }
    if (section.properties.contains("endpoint_url")) {
      return absl::InvalidArgumentError(
          absl::StrCat("the endpoint_url in ", section.description,
                       " must be indented below its service, such as \"s3 =\""));
    }
  }
  return Choice{"the profile's endpoint_url", Lookup(properties, "endpoint_url")};
}

bool Profile::HasKeysInCredentialsFile() const {
  return !Lookup(ReadCredentialsFile().properties, "aws_access_key_id").empty();
}

bool Profile::UsesEnvironmentKeys() const {
  return !is_explicit_ && !(Lookup(environment_, "AWS_ACCESS_KEY_ID").empty() &&
                            Lookup(environment_, "AWS_SECRET_ACCESS_KEY").empty());
}

Profile::Source Profile::ReadCredentialsFile() const {
  return ReadFile("AWS_SHARED_CREDENTIALS_FILE", "credentials", name_);
}

Profile::Source Profile::ReadConfigurationFile() const {
  return ReadFile("AWS_CONFIG_FILE", "config", "profile " + name_);
}

Profile::Source Profile::ReadFile(const std::string& variable, const std::string& file_name,
                                  const std::string& section) const {
  std::string path = Lookup(environment_, variable);
  if (path.empty()) path = "~/.aws/" + file_name;
  if (path.find('$') != std::string::npos) path = ExpandVariables(path, environment_);
  if (path.starts_with("~/")) {
    std::string home = Lookup(environment_, "HOME");
    if (home.empty()) return {ToUtf8(path) + " (HOME is not set)", {}};
    path.replace(0, 1, home);
  }
  std::ifstream file(path, std::ios::binary);
  std::string text = file.is_open() ? ReadAll(file) : "";
  if (!file.is_open() || file.bad()) {
    std::string reason = std::generic_category().message(errno);
    return {absl::StrCat(ToUtf8(path), " (", reason, ")"), {}};
  }
  Settings properties = ParseSection(text, section, separators_);
  // Each section inherits from [DEFAULT], in capitals.
  if (!properties.empty()) properties.merge(ParseSection(text, "DEFAULT", separators_));
  const std::string shown = section == "profile default" ? "default" : section;
  return {ToUtf8(absl::StrCat("[", shown, "] of ", path)), std::move(properties)};
}

}  // namespace kvd::backup::s3
