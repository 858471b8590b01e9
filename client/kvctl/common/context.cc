#include "client/kvctl/common/context.h"

#include <algorithm>
#include <cctype>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "client/kvctl/common/password.h"
#include "client/kvctl/text/words.h"
#include "client/lib/connection/cluster_survey.h"
#include "client/lib/kv/client_impl.h"
#include "client/lib/kv/security.h"
#include "proto/foundation/encoding/hex.h"

namespace kvd::kvctl {

const Credentials& Context::credentials() const {
  if (credentials_) return *credentials_;
  Credentials given{tls_dir, user, ""};
  if (!user.empty() || !password_file.empty())
    given.password = OrFail(ReadPassword("--password-file", password_file, "Password for " + user));
  return credentials_.emplace(std::move(given));
}

const Security& Context::security() const {
  if (!security_) security_ = OrFail(client::SecurityOf(credentials()));
  return *security_;
}

absl::StatusOr<Client*> Context::client() {
  if (client_ == nullptr) {
    ClientOptions options;
    options.addresses = addresses;
    options.deadline = timeout();
    if (auto valid = client::PrepareToConnect(credentials(), addresses); !valid.ok())
      return valid.status();
    client_ = std::make_unique<client::ClientImpl>(options, security(), choice());
  }
  return client_.get();
}

const client::SharedChoice& Context::choice() const {
  if (choice_ == nullptr) choice_ = client::NewChoice(addresses, /*cluster_id=*/0, security());
  return choice_;
}

const std::vector<std::string>& Context::answering() const {
  if (!answering_.empty()) return answering_;
  if (choice() == nullptr) return answering_ = addresses;
  const client::Binding binding = client::SurveyNow(
      choice(), security(), std::chrono::steady_clock::now() + client::AtMostTimeMax(timeout()));
  if (!binding.chosen && absl::IsFailedPrecondition(binding.obstacle))
    throw Failure{absl::UnavailableError(binding.obstacle.message())};
  return answering_ = binding.addresses;
}

void Context::RequireOneCluster() const {
  (void)answering();
  if (choice() == nullptr || !choice()->binding().several) return;
  throw Failure{absl::InvalidArgumentError(absl::StrCat(
      "--connect: ", absl::StrJoin(addresses, ","),
      " are the addresses of several clusters; this command needs those of one cluster only"))};
}

absl::StatusOr<std::string> Context::Bytes(const std::string& argument) const {
  if (!hex) return argument;
  std::optional<std::string> bytes = FromHex(argument);
  if (!bytes) return absl::InvalidArgumentError("--hex: " + argument + " is not hexadecimal");
  return *std::move(bytes);
}

std::string Context::Command(std::vector<std::string> words) const {
  if (in_shell) return JoinWords(words);
  if (connect_given) {
    words.insert(words.begin(), {"--connect", absl::StrJoin(addresses, ",")});
  }
  for (const auto& [flag, value] :
       {std::pair("--password-file", password_file), {"--user", user}, {"--tls-dir", tls_dir}}) {
    if (!value.empty()) words.insert(words.begin(), {flag, value});
  }
  words.insert(words.begin(), "kvctl");
  return JoinWords(words);
}

std::string Context::ConnectNote(const std::string& message) const {
  constexpr std::string_view kProgram = "kvctl ";
  bool names_command = false;
  for (size_t at = message.find(kProgram); at != std::string::npos;
       at = message.find(kProgram, at + 1)) {
    // An option behind it needs no cluster, or is --connect.
    size_t next = at + kProgram.size();
    names_command = names_command || (next < message.size() && message[next] != '-');
  }
  if (in_shell || !connect_given || !names_command) return "";
  return absl::StrCat("to run the suggested commands: export KVCTL_CONNECT=",
                      JoinWords({absl::StrJoin(addresses, ",")}));
}

}  // namespace kvd::kvctl
