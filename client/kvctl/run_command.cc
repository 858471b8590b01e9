// From words to a command, and from its end to an exit code.
#include <algorithm>
#include <exception>
#include <map>
#include <set>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/strip.h"
#include "client/kvctl/common/arguments.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/probe.h"
#include "client/kvctl/text/format.h"
#include "proto/foundation/cli/help_layout.h"
#include "proto/foundation/version/version.h"
#include "proto/types/error_rules.h"

namespace kvd::kvctl {
namespace {

constexpr const char* kFooter =
    "A key or a value may begin with a dash, unless it is an option of the command. Arguments "
    "after\n"
    "-- are never options.\n"
    "A TIME is a timestamp, a time such as 2026-03-01T14:30:00Z or 14:30 (local), or a duration\n"
    "before now such as 90s, 5m, 2h or 1d.\n"
    "Exit codes: 0 success; 1 no such key, a condition did not hold, verification or a job "
    "failed,\n"
    "health or status found a problem, or I/O on a file or standard output failed; 2 invalid "
    "input;\n"
    "3 unavailable or timed out; 4 the outcome of a write is unknown; 5 refused in the current "
    "state;\n"
    "6 corrupt data; 7 other error; 8 not authenticated, or permission denied.";

// Assigns the top-level commands to the sections of the help, whose headings end in "commands".
// Requires: all commands have been added, since a new command inherits its parent's section.
void GroupByTopic(CLI::App& app) {
  const std::map<std::string, std::set<std::string>> topics = {
      {"Key-value commands",
       {"get", "put", "append", "delete", "cas", "incr", "scan", "txn", "watch", "changes",
        "history", "diff", "undo", "ttl", "tuple", "collection"}},
      {"Lease and lock commands", {"lease", "lock", "elect", "queue"}},
      {"Import and export commands", {"import", "export", "table", "etcd"}},
      {"Query and job commands", {"sql", "job"}},
      {"Monitoring commands",
       {"status", "health", "explain", "top", "client", "verify", "doctor", "debug"}},
      {"Cluster commands", {"member", "store", "group", "shard", "config", "op", "setting"}},
      {"Backup and recovery commands", {"backup", "restore", "standby", "recover"}},
      {"Security commands", {"cert", "auth", "user", "role", "quota"}},
      {"Other commands", {"shell"}}};
  for (CLI::App* command : app.get_subcommands([](CLI::App*) { return true; })) {
    for (const auto& [topic, names] : topics) {
      if (names.contains(command->get_name())) command->group(topic);
    }
  }
}

// Of a command that has others, which CLI11 does not name: which there are, and what was given.
std::string ExplainMissing(const CLI::App& root, const std::string& otherwise) {
  const CLI::App* at = &root;
  while (!at->get_subcommands().empty()) at = at->get_subcommands().front();
  std::vector<std::string> names;
  for (const CLI::App* command :
       at->get_subcommands([](const CLI::App* each) { return !each->get_group().empty(); }))
    names.push_back(command->get_name());
  std::vector<std::string> words = root.remaining(/*recurse=*/true);
  if (names.empty()) return otherwise;
  std::string group = at == &root ? "" : at->get_name() + " ";
  return absl::StrCat(words.empty() ? absl::StrCat(group, "needs a command")
                                    : absl::StrCat("unknown command ", group, words.front()),
                      "; available: ", absl::StrJoin(names, ", "));
}

// Rewords CLI11's messages for a malformed value and for a repeated option.
std::string Explain(const CLI::ParseError& error) {
  absl::string_view text = error.what();
  if (absl::ConsumePrefix(&text, "Could not convert: "))
    return absl::StrCat(text, ": invalid value (write a number as an integer, without a unit)");
  size_t repeated = text.find(": At Most 1 required");
  if (repeated != text.npos)
    return absl::StrCat(text.substr(0, repeated), " may be given only once");
  return std::string(text);
}

void Tell(const Context& context, const Failure& failure) {
  std::string message(failure.status.message());
  if (message.empty() && absl::IsUnimplemented(failure.status))
    message = "the store runs a release that does not support this command: upgrade all stores";
  if (ShouldChangeStore(failure.status) && context.has_connected() && !context.addresses.empty()) {
    std::string cause = FindTlsMismatch(context.addresses[0], context.tls_dir);
    if (!cause.empty()) message = absl::StrCat(cause, " (", message, ")");
  }
  std::cout.flush();
  if (context.json()) {
    std::cout << "{\"error\": " << JsonText(message) << ", \"code\": \""
              << absl::StatusCodeToString(failure.status.code()) << "\"}\n"
              << std::flush;
    return;
  }
  std::cerr << "kvctl: " << message << "\n";
  std::string note = context.ConnectNote(message);
  if (!note.empty()) std::cerr << "kvctl: " << note << "\n";
}

// The version, help and the like, which are no errors.
int TellSuccess(const CLI::App& app, const CLI::Success& success) {
  int exit_code = app.exit(success);
  std::cout.flush();
  return exit_code;
}

}  // namespace

void AddCommandLine(CLI::App& app, Context& context, int* exit_code, bool in_shell) {
  app.set_version_flag("--version", "kvctl " + VersionText());
  app.footer(kFooter);
  if (!in_shell) {
    app.add_option("--connect", context.addresses,
                   "HOST:PORT of one or more stores; may be repeated")
        ->delimiter(',')
        ->transform(
            [](const std::string& text) { return std::string(absl::StripAsciiWhitespace(text)); })
        ->envname("KVCTL_CONNECT")
        ->capture_default_str();
    app.add_option("--tls-dir", context.tls_dir,
                   "Directory with ca.crt, and a user's tls.crt and tls.key")
        ->envname("KVD_TLS_DIR");
    app.add_option("--user", context.user, "Log in as this user, with a password")
        ->envname("KVD_USER");
    app.add_option("--password-file", context.password_file,
                   "File with the user's password (default: prompt)")
        ->envname("KVD_PASSWORD_FILE");
    app.add_option("--timeout-ms", context.timeout_ms, "Timeout of a command, in milliseconds")
        ->check(CLI::Range(1, 86'400'000))
        ->capture_default_str();
  }
  app.add_option("-o,--output", context.output, "Output format")
      ->check(CLI::IsMember({"text", "json"}))
      ->capture_default_str();
  app.add_flag("--hex", context.hex, "Keys and values on the command line are hexadecimal");
  app.require_subcommand(0, 1);
  app.fallthrough();
  AddKvCommands(app, context, exit_code);
  AddTransferCommands(app, context, exit_code);
  AddSqlCommand(app, context);
  AddJobCommands(app, context, exit_code);
  AddClusterCommands(app, context, exit_code);
  AddControllerCommands(app, context, exit_code);
  AddVerifyCommand(app, context, exit_code);
  AddBackupCommands(app, context);
  AddRestoreCommand(app, context);
  AddStandbyCommands(app, context);
  AddRecoverCommand(app, context, exit_code);
  AddCertCommands(app);
  AddAccessCommands(app, context);
  AddEtcdCommands(app, context);
  AddDoctorCommand(app, context, exit_code);
  AddDebugCommand(app, context);
  if (!in_shell) {
    AddShellCommand(app, context, exit_code);
    AddCompletionCommand(app);
  }
  GroupByTopic(app);
}

int RunCommand(const std::vector<std::string>& words, Context& context, bool in_shell) {
  CLI::App app("kvctl: the command-line client of kvd.", "kvctl");
  HelpLayout::ApplyTo(app);
  int exit_code = 0;
  context.in_shell = in_shell;
  context.Forget();
  AddCommandLine(app, context, &exit_code, in_shell);
  try {
    Arguments given = GiveArguments(app, words);
    for (const std::string& warning : given.warnings)
      std::cerr << "kvctl: warning: " << warning << "\n";
    context.literal = std::move(given.literal);
    context.program = std::move(given.program);
    if (!in_shell) context.connect_given = app.get_option("--connect")->count() > 0;
    std::reverse(given.rest.begin(), given.rest.end());
    app.parse(given.rest);
    if (app.get_subcommands().empty()) {
      throw Failure{absl::InvalidArgumentError("no command given; see kvctl --help")};
    }
  } catch (const CLI::Success& e) {
    return TellSuccess(app, e);
  } catch (const CLI::ParseError& e) {
    bool missing = dynamic_cast<const CLI::RequiredError*>(&e) != nullptr ||
                   dynamic_cast<const CLI::ExtrasError*>(&e) != nullptr;
    std::cerr << "kvctl: " << (missing ? ExplainMissing(app, e.what()) : Explain(e)) << "\nRun "
              << CommandOf(app, words) << " --help.\n";
    return 2;
  } catch (const Failure& failure) {
    Tell(context, failure);
    return failure.exit_code != 0 ? failure.exit_code : ExitCode(failure.status);
  } catch (const std::exception& e) {
    std::cerr << "kvctl: " << e.what() << "\n";
    return 7;
  }
  std::cout.flush();
  return exit_code;
}

}  // namespace kvd::kvctl
