// backup verify.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "client/kvctl/backup/backup_target.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/text/format.h"
#include "client/tools/backup/report.h"
#include "client/tools/targets/chain_hold.h"
#include "client/tools/targets/deep_verification.h"
#include "client/tools/targets/maintenance.h"
#include "kvd/v1/backups.grpc.pb.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/foundation/encoding/utf8.h"
#include "proto/types/error_rules.h"

namespace kvd::kvctl {
namespace {

struct VerifyWords {
  TargetWords target;
  bool deep = false;
  std::optional<TimeArgument> at;
};

std::string DefectText(const absl::Status& defect) {
  constexpr size_t kErrorBytesMax = 900;
  return ToUtf8(FromAbsl(defect.message()).substr(0, kErrorBytesMax));
}

// For the restorable window. The stores' survey finds missing keys and archived chains, and also
// notices when they are back.
void ReportDefects(const BackupTarget& target, const std::vector<backup::Link>& links) {
  v1::ChangeScheduleRequest request;
  request.mutable_checked()->set_target(target.name());
  auto* defects = request.mutable_checked()->mutable_defects();
  for (const std::vector<backup::Link>& chain : backup::SplitIntoChains(links)) {
    auto first = std::ranges::find_if(chain, [](const auto& link) { return !link.damage.ok(); });
    if (first == chain.end() || backup::IsArchived(first->damage)) continue;
    if (first == chain.begin() && !absl::IsDataLoss(first->damage)) continue;
    if (defects->size() == backup::kChainDefectsMax) defects->erase(defects->begin());
    v1::ChainDefect* defect = defects->Add();
    defect->set_chain(first->chain);
    defect->set_intact_until(first == chain.begin() ? 0 : std::prev(first)->timestamp);
    defect->set_error(DefectText(first->damage));
  }
  // An older cluster refuses the request.
  target.tasks()->stores()->Call(&v1::Backups::Stub::ChangeSchedule, request).IgnoreError();
}

// For health, and so that a schedule replaces a defective chain.
void ReportVerification(const BackupTarget& target, client::AnyStore* stores, uint64_t chain,
                        uint64_t timestamp, const absl::Status& outcome) {
  v1::ChangeScheduleRequest request;
  v1::BackupVerification* verified = request.mutable_verified();
  verified->set_target(target.remote() ? target.name() : backup::ReportedName(target.name()));
  verified->set_chain(chain);
  verified->set_timestamp(timestamp);
  verified->set_error(DefectText(outcome));
  absl::Status status = stores->Call(&v1::Backups::Stub::ChangeSchedule, request).status();
  if (IsRetryable(status))
    PrintBackupNote(absl::StrCat("kvctl health will not show this result: ", status.message()));
}

// The newest chain that begins at or before `at`, even if it is defective.
uint64_t ChainAt(const std::vector<backup::Link>& links, uint64_t at) {
  uint64_t chain = 0;
  for (const backup::Link& link : links) {
    if (link.chain <= at && !link.partial) chain = std::max(chain, link.chain);
  }
  return chain;
}

void VerifyChecksums(const Context& context, const BackupTarget& target) {
  uint64_t newest = target.NewestKnown();
  std::vector<backup::Link> links = target.List();
  target.NoteUnfinishedChain(links);
  OrFail(backup::VerifyLinks(&links));
  // The retention of a schedule may have deleted a chain meanwhile.
  if (std::any_of(links.begin(), links.end(), [](const auto& link) { return !link.damage.ok(); })) {
    std::vector<backup::Link> left = target.List();
    std::erase_if(links, [&left](const backup::Link& link) {
      return !link.damage.ok() && link.chain != 0 && !left.empty() &&
             link.chain < left.front().chain;
    });
  }
  absl::Status all, current = target.CheckHasNewest(links, newest);
  const uint64_t chain = ChainAt(links, UINT64_MAX);
  absl::Status archived;
  for (const backup::Link& link : links) {
    // An archived backup must not hide a corrupt one.
    if (backup::IsArchived(link.damage)) {
      archived.Update(link.damage);
      continue;
    }
    if (!link.partial) all.Update(link.damage);
    if (!link.partial && link.chain == chain) current.Update(link.damage);
  }
  all.Update(current);
  all.Update(archived);
  if (all.ok()) all = backup::ChainTo(links, 0).status();
  if (!links.empty()) ShowAllLinks(context, links);
  if (newest != 0) ReportDefects(target, links);
  if (target.remote() && absl::IsDataLoss(current))
    ReportVerification(target, target.tasks()->stores(), chain, newest, current);
  OrFail(all);
}

void ShowDeepVerification(const Context& context, const backup::DeepVerification& done,
                          size_t backups, uint64_t at) {
  if (context.json()) {
    std::cout << "{" << JsonNumber("timestamp", done.timestamp) << ", \"time\": \""
              << backup::TimeOf(done.timestamp) << "\", \"hashes\": \""
              << (done.live ? "computed" : "recorded") << "\", \"ranges\": " << done.ranges
              << ", \"keys\": " << done.keys << ", \"backups\": " << backups
              << (done.difference.empty() ? "" : ", \"difference\": " + JsonText(done.difference))
              << "}\n";
  } else {
    std::cout << "verified " << backups << (backups == 1 ? " backup: " : " backups: ") << done.keys
              << " keys in " << done.ranges << (done.ranges == 1 ? " range" : " ranges")
              << " match the " << (done.live ? "cluster's" : "recorded") << " hashes as of "
              << backup::TimeOf(done.timestamp) << "\n";
  }
  if (!done.difference.empty()) {
    PrintBackupNote(absl::StrCat("warning: ", done.difference, "; unless the cluster was rolled ",
                                 "back after this backup, the backup is defective"));
  }
  if (done.timestamp == at) return;
  PrintBackupNote(absl::StrCat(
      done.difference.empty()
          ? absl::StrCat("this cluster does not have the history at ", backup::TimeOf(at), ", so ")
          : "",
      "the backups after ", backup::TimeOf(done.timestamp),
      " were checked only against their checksums"));
}

void VerifyHashes(const Context& context, const BackupTarget& target, const VerifyWords& words) {
  auto tasks = target.remote() ? target.tasks() : ConnectToStores(context);
  tasks->LimitRate(words.target.bytes_per_second);
  uint64_t newest = words.at ? 0 : target.NewestKnown();
  std::vector<backup::Link> links = target.List();
  uint64_t at = words.at ? TimestampOf(*words.at, links) : 0;
  absl::Status listed = target.CheckHasNewest(links, newest);
  auto chain = listed.ok() ? backup::ChainTo(links, at) : listed;
  if (chain.ok() && !words.at) at = chain->back().timestamp;
  const backup::ChainHold hold(chain.ok() ? chain->front() : backup::Link(), target.remote());
  auto done = chain.ok() ? backup::VerifyDeeply(*chain, at, target.remote() ? target.name() : "",
                                                tasks.get())
                         : chain.status();
  if (done.ok() ? done->difference.empty() : absl::IsDataLoss(done.status())) {
    uint64_t id = chain.ok() ? chain->front().chain : ChainAt(links, words.at ? at : UINT64_MAX);
    ReportVerification(target, tasks->stores(), id,
                       done.ok() ? done->timestamp : std::max(at, newest), done.status());
  }
  OrFail(done.status());
  ShowDeepVerification(context, *done, chain->size(), at);
}

}  // namespace

void AddBackupVerifyCommand(CLI::App* group, const Context& context) {
  CLI::App* command =
      group->add_subcommand("verify", "Read all backups, and check their checksums and chains");
  auto words = std::make_shared<VerifyWords>();
  AddTargetOptions(command, &words->target);
  CLI::Option* deep = command->add_flag(
      "--deep", words->deep,
      "Read one chain as a restore would, and compare its hash of each range with the cluster's");
  AddTimeOption(command, "--at", "Timestamp or time to verify (default: the newest backup)",
                SmallNumbers::kRefused, [words](const TimeArgument& at) { words->at = at; })
      ->needs(deep);
  AddReadRateOption(command, "32MiB", &words->target);
  command->callback([&context, words] {
    if (!words->deep) RefuseRateForDirectory(words->target);
    const BackupTarget target(context, words->target);
    words->deep ? VerifyHashes(context, target, *words) : VerifyChecksums(context, target);
  });
}

}  // namespace kvd::kvctl
