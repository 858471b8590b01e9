// What every kvctl command works with.
#pragma once

#include <CLI/CLI.hpp>
#include <chrono>
#include <iostream>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "client/lib/connection/any_store.h"
#include "client/tools/admin/cluster_client.h"
#include "kvd/bulk.h"
#include "kvd/client.h"

namespace kvd::kvctl {

struct Context {
  std::vector<std::string> addresses = {"127.0.0.1:7480"};
  std::string output = "text";
  uint64_t timeout_ms = 10'000;
  bool hex = false;  // keys and values on the command line are hexadecimal
  std::string tls_dir;
  std::string user;
  std::string password_file;

  bool in_shell = false;       // standard input holds the shell's commands, not data
  bool connect_given = false;  // --connect was on the command line: printed commands need it too
  // Arguments that stood behind --: "-" means itself there.
  std::set<const CLI::Option*> literal;
  // Another program's command line, at the end of this one.
  std::vector<std::string> program;

  bool json() const { return output == "json"; }
  std::chrono::milliseconds timeout() const { return std::chrono::milliseconds(timeout_ms); }

  // Connected at first use and kept: a shell runs many commands.
  absl::StatusOr<Client*> client();
  // A new connection for bulk changes.
  absl::StatusOr<std::unique_ptr<Bulk>> bulk() const {
    return Bulk::ConnectAs(credentials(), {answering(), timeout()});
  }
  client::ClusterClient cluster() const {
    return client::ClusterClient(answering(), timeout(), security());
  }
  client::AnyStore stores() const { return {answering(), timeout(), security()}; }
  // Of all channels. Throws a Failure if the credentials can't be used.
  const Security& security() const;
  const Credentials& credentials() const;
  // Whether a command has tried to connect.
  bool has_connected() const { return credentials_.has_value(); }
  // The addresses of the cluster that the command uses, beginning with one that responds. They
  // are chosen once for each command. Throws a Failure if only the wrong cluster responds.
  const std::vector<std::string>& answering() const;
  // For commands whose cluster the operator must name: throws a Failure if the addresses belong to
  // several clusters.
  void RequireOneCluster() const;
  // A command-line argument as bytes.
  absl::StatusOr<std::string> Bytes(const std::string& argument) const;
  // A command for the same cluster, as it is typed where this one was typed.
  std::string Command(std::vector<std::string> words) const;
  // What has to be set so that the commands in a message reach the same cluster; empty if nothing.
  std::string ConnectNote(const std::string& message) const;

  // To be called between two commands.
  void Forget() { answering_.clear(); }

 private:
  // Null for a single address.
  const client::SharedChoice& choice() const;

  mutable client::SharedChoice choice_;
  mutable std::optional<Credentials> credentials_;
  mutable std::optional<Security> security_;
  std::unique_ptr<Client> client_;
  mutable std::vector<std::string> answering_;  // empty: not asked yet
};

// Exit code of a command that ran well but has nothing to show: a missing key, a failed condition.
inline constexpr int kNothing = 1;
// Exit code of a verification that found something wrong.
inline constexpr int kNotVerified = 1;
// Exit code where a file or standard output could not be read or written to its end.
inline constexpr int kFileFailed = 1;

// Ends the command with this status: printed as one line, turned into the exit code.
struct Failure {
  absl::Status status;
  int exit_code = 0;  // 0: by the status
};

template <class T>
T OrFail(absl::StatusOr<T> value) {
  if (!value.ok()) throw Failure{value.status()};
  return *std::move(value);
}

inline void OrFail(const absl::Status& status) {
  if (!status.ok()) throw Failure{status};
}

// Each adds its subcommands; a subcommand sets `*exit_code`.
void AddKvCommands(CLI::App& app, Context& context, int* exit_code);
void AddTransferCommands(CLI::App& app, Context& context, int* exit_code);
void AddClusterCommands(CLI::App& app, Context& context, int* exit_code);
void AddControllerCommands(CLI::App& app, Context& context, int* exit_code);
void AddJobCommands(CLI::App& app, Context& context, int* exit_code);
void AddSqlCommand(CLI::App& app, Context& context);
void AddVerifyCommand(CLI::App& app, Context& context, int* exit_code);
void AddRecoverCommand(CLI::App& app, Context& context, int* exit_code);
void AddCertCommands(CLI::App& app);
// auth, user, role, and store invite.
void AddAccessCommands(CLI::App& app, Context& context);
void AddBackupCommands(CLI::App& app, Context& context);
void AddRestoreCommand(CLI::App& app, Context& context);
void AddStandbyCommands(CLI::App& app, Context& context);
void AddEtcdCommands(CLI::App& app, Context& context);
void AddKeyspaceCommands(CLI::App* etcd, Context& context);
void AddDoctorCommand(CLI::App& app, Context& context, int* exit_code);
void AddDebugCommand(CLI::App& app, Context& context);
void AddShellCommand(CLI::App& app, Context& context, int* exit_code);
void AddCompletionCommand(CLI::App& app);

// All options and commands: the only list of them that there is.
void AddCommandLine(CLI::App& app, Context& context, int* exit_code, bool in_shell);

// Runs one command line without the program's name.
int RunCommand(const std::vector<std::string>& words, Context& context, bool in_shell);

}  // namespace kvd::kvctl
