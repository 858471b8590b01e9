// etcd import.
#include <unistd.h>

#include <atomic>
#include <csignal>
#include <filesystem>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "client/kvctl/common/context.h"
#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/common/password.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/tools/etcd_import/keyspaces.h"
#include "client/tools/etcd_import/live_copy.h"
#include "client/tools/etcd_import/snapshots.h"
#include "proto/foundation/base/status_message.h"
#include "proto/foundation/names/host_port.h"
#include "proto/types/error_rules.h"
#include "proto/types/etcd_keyspace.h"

namespace kvd::kvctl {
namespace {

constexpr const char* kEtcdImportFooter =
    "Keys keep their revisions, versions and leases; their history, and etcd's users and roles, "
    "are\n"
    "not copied. Leases are kept alive during the import, and then start with their full TTL. The\n"
    "stores need --etcd-listen. No client may write to kvd's etcd keyspace meanwhile.\n"
    "In a keyspace that has been written before, the revision rises above all earlier ones, and\n"
    "watches are cancelled as compacted.\n"
    "To migrate a live etcd:\n"
    "  kvctl etcd import --follow https://etcd-1:2379,https://etcd-2:2379 --source-cacert ca.crt\n"
    "  wait for \"lag 0\", stop etcd's clients, press Ctrl-C, start the clients against kvd";

struct EtcdImportWords {
  etcd_import::SourceOptions source;  // `endpoints` may name a file
  std::string password_file;
  bool follow = false;
  bool dry_run = false;
  etcd_import::TargetOptions target;
  std::string wal_directory;
  bool force = false;
};

// A line that changes on a terminal; elsewhere a new line when there is news, every 2 s at most.
class EtcdProgressLine {
 public:
  ~EtcdProgressLine() {
    if (terminal_) std::cerr << "\r\x1b[K";
  }

  void Show(const etcd_import::Progress& progress) {
    auto now = std::chrono::steady_clock::now();
    if (progress == shown_ || now - shown_at_ < std::chrono::milliseconds(terminal_ ? 100 : 2'000))
      return;
    shown_ = progress;
    shown_at_ = now;
    std::string line = absl::StrCat("copied ", progress.keys, " of ", progress.keys_total, " keys");
    if (progress.copied) absl::StrAppend(&line, " and ", progress.changes, " changes");
    absl::StrAppend(&line, ", ", HumanBytes(progress.bytes), ", ", progress.leases,
                    " leases, revision ", progress.revision);
    if (progress.copied) absl::StrAppend(&line, ", lag ", progress.lag_revisions);
    std::cerr << (terminal_ ? "\r" + line + "\x1b[K" : line + "\n");
  }

 private:
  const bool terminal_ = isatty(STDERR_FILENO) != 0;
  etcd_import::Progress shown_;
  std::chrono::steady_clock::time_point shown_at_;
};

// While it lives, a first SIGINT or SIGTERM only asks for the end; a second one ends the process.
class EndRequest {
 public:
  EndRequest() {
    made_ = false;
    struct sigaction action = {};
    action.sa_handler = [](int) { made_ = true; };
    action.sa_flags = SA_RESETHAND | SA_RESTART;
    sigaction(SIGINT, &action, &interrupt_before_);
    sigaction(SIGTERM, &action, &terminate_before_);
  }
  ~EndRequest() {
    sigaction(SIGINT, &interrupt_before_, nullptr);
    sigaction(SIGTERM, &terminate_before_, nullptr);
  }
  static bool made() { return made_; }

 private:
  static inline std::atomic<bool> made_ = false;
  struct sigaction interrupt_before_ = {}, terminate_before_ = {};
};

absl::StatusOr<int64_t> ImportEtcdFile(const EtcdImportWords& words, etcd_import::Target* target) {
  const std::string& path = words.source.endpoints;
  if (words.follow)
    return absl::InvalidArgumentError("--follow needs a live etcd, and " + path + " is a file");
  auto file = OrFail(etcd_import::InputFile::Open(path));
  OrFail(target->Check());
  etcd_import::MemberOptions member{.wal_directory = words.wal_directory};
  if (words.force) {
    member.on_incomplete = [](const std::string& doubt) {
      std::cerr << "kvctl: warning: " << doubt << "\n";
    };
  }
  absl::Status status = etcd_import::IsKvdSnapshot(*file) ? CopyKvdSnapshot(*file, target)
                                                          : CopyEtcdSnapshot(*file, member, target);
  return status.ok() ? target->Finish() : status;
}

absl::StatusOr<int64_t> ImportLiveEtcd(const Context& context, const EtcdImportWords& words,
                                       etcd_import::Target* target) {
  // Check kvd first, so that its error comes before the password prompt.
  uint64_t own_cluster = OrFail(target->Check());
  etcd_import::SourceOptions options = words.source;
  options.timeout = context.timeout();
  if (!options.user.empty()) {
    options.password = OrFail(ReadPassword("--source-password-file", words.password_file,
                                           "Password for " + options.user + " at the source"));
  }
  auto source = etcd_import::Source::Open(options);
  if (ShouldChangeStore(source.status())) {
    // With a passing status, the message would get a guess about the TLS of kvd's stores.
    throw Failure{absl::UnknownError(source.status().message()), ExitCode(source.status())};
  }
  OrFail(source.status());
  if (own_cluster == (*source)->cluster_id())
    return absl::InvalidArgumentError(options.endpoints + " is the target cluster itself");
  // Until the copy has caught up, a signal ends the process as usual.
  std::optional<EndRequest> end;
  return CopyLive(source->get(), target, [&] {
    if (words.follow && !end) {
      end.emplace();
      std::cerr << (isatty(STDERR_FILENO) != 0 ? "\r\x1b[K" : "")
                << "following the source; stop its clients, then press Ctrl-C\n";
    }
    return words.follow && !EndRequest::made();
  });
}

// Whether `source` begins with a URL or with HOST:PORT.
bool BeginsWithEndpoint(const std::string& source) {
  std::string first = source.substr(0, source.find(','));
  absl::StripAsciiWhitespace(&first);
  if (first.ends_with('/')) first.pop_back();
  return first.find("://") != std::string::npos || ParseHostPort(first).ok();
}

void RunEtcdImport(Context& context, const EtcdImportWords& words) {
  if (words.target.metadata.contains(kKeyspaceMetadata)) {
    client::AnyStore stores = context.stores();
    OrFail(etcd_import::CheckKeyspaceExists(&stores, words.target.metadata.at(kKeyspaceMetadata)));
  }
  if (words.dry_run) {
    auto named = words.target.metadata.find(kKeyspaceMetadata);
    KeyRange keys =
        EtcdRangeOf(named != words.target.metadata.end() ? named->second : kDefaultKeyspace);
    return ShowDryRun(context, {{"deleted", OrFail(CountKeysIn(OrFail(context.client()), keys))}});
  }
  std::optional<EtcdProgressLine> line(std::in_place);
  etcd_import::Target target(context.answering(), context.timeout(), context.security(),
                             words.target,
                             [&line](const etcd_import::Progress& now) { line->Show(now); });
  std::error_code error;
  bool is_file = std::filesystem::exists(words.source.endpoints, error) ||
                 error == std::errc::permission_denied;
  if (!is_file && !BeginsWithEndpoint(words.source.endpoints)) {
    throw Failure{absl::InvalidArgumentError(absl::StrCat(
        words.source.endpoints,
        " does not exist: it is neither a file nor a list of endpoints (HOST:PORT or URLs)"))};
  }
  auto keys = is_file ? ImportEtcdFile(words, &target) : ImportLiveEtcd(context, words, &target);
  line.reset();
  const etcd_import::Progress& done = target.progress();
  if (!keys.ok() && (done.keys + done.changes > 0 || done.keys_removed > 0)) {
    std::string state = done.copied ? absl::StrCat("the changes up to revision ", done.revision)
                                    : "only a part of the keys";
    throw Failure{WithSuffix(keys.status(), " (kvd has ", state, ")")};
  }
  OrFail(keys.status());
  if (context.json()) {
    std::cout << "{\"keys\": " << *keys << ", \"leases\": " << done.leases
              << ", \"changes\": " << done.changes << ", \"bytes\": " << done.bytes << ", "
              << JsonNumber("revision", done.revision) << ", "
              << JsonNumber("target_revision", done.target_revision) << "}\n";
    return;
  }
  std::cout << "imported " << *keys << " keys and " << done.leases << " leases at revision "
            << done.revision << ", " << HumanBytes(done.bytes) << "\n";
  if (done.target_revision != done.revision) {
    std::cout << "kvd continues from revision " << done.target_revision
              << "; watches from earlier revisions are cancelled as compacted\n";
  }
  if (done.changes > 0 && !words.follow) {
    std::cerr << "kvctl: the source has changed during the import, and its later changes are not "
                 "in kvd; --follow copies them\n";
  }
}

}  // namespace

void AddEtcdCommands(CLI::App& app, Context& context) {
  auto words = std::make_shared<EtcdImportWords>();
  CLI::App* group = app.add_subcommand("etcd", "Manage etcd keyspaces, and migrate from etcd")
                        ->require_subcommand(1);
  AddKeyspaceCommands(group, context);
  CLI::App* command =
      group->add_subcommand("import", "Copy a live etcd or a snapshot file into a keyspace");
  command->footer(kEtcdImportFooter);
  command
      ->add_option("source", words->source.endpoints,
                   "Endpoints of an etcd, separated by commas; a file of `etcdctl snapshot save`, "
                   "from etcd or from kvd; or a stopped member's member/snap/db")
      ->required();
  command->add_option_function<std::string>(
      "--keyspace",
      [words](const std::string& name) { words->target.metadata[kKeyspaceMetadata] = name; },
      "Target keyspace (default: that of the user or the port, otherwise default)");
  command->add_flag("--follow", words->follow, "Continue copying changes until interrupted");
  command->add_flag("--replace", words->target.replace,
                    "First delete the existing keys and leases");
  command
      ->add_flag("--dry-run", words->dry_run,
                 "Count the keys that --replace would delete; change nothing")
      ->needs("--replace");
  command
      ->add_option("--bump-revision", words->target.bump_revision,
                   "Continue at least this far above the source's revision, for clients that have "
                   "seen later revisions than a snapshot has")
      ->check(CLI::Range(int64_t{1}, int64_t{1'000'000'000'000'000}));
  command->add_option("--wal-dir", words->wal_directory,
                      "Directory with the WAL of a member/snap/db (default: member/wal)");
  command->add_flag("--force", words->force,
                    "Import a member/snap/db even if its WAL is missing or has later writes");
  command->add_option("--source-cacert", words->source.ca_file,
                      "File with the CA of etcd's certificates (default: the system's)");
  CLI::Option* certificate = command->add_option("--source-cert", words->source.certificate_file,
                                                 "File with a client certificate for etcd");
  CLI::Option* key =
      command->add_option("--source-key", words->source.key_file, "File with its key");
  certificate->needs(key);
  key->needs(certificate);
  CLI::Option* user = command->add_option("--source-user", words->source.user,
                                          "A user of etcd who may read all keys");
  user->check([](const std::string& name) {
    bool has_password = name.find(':') != std::string::npos;
    return has_password ? "specify only the name, and the password in --source-password-file" : "";
  });
  command
      ->add_option("--source-password-file", words->password_file,
                   "File with that user's password (default: prompt)")
      ->needs(user);
  command->callback([&context, words] { RunEtcdImport(context, *words); });
}

}  // namespace kvd::kvctl
