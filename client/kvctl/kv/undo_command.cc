// undo.
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "client/kvctl/common/cancel_on_signal.h"
#include "client/kvctl/common/time_option.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/common/views.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/kv/kv_commands.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/tools/history/undo.h"
#include "proto/archive/manifest.h"
#include "proto/types/cluster_identity.h"
#include "proto/types/history_error.h"
#include "proto/types/table_descriptor.h"
#include "proto/types/timestamp_text.h"

namespace kvd::kvctl {
namespace {

struct UndoArgs {
  std::string prefix;
  std::vector<std::string> range;
  uint64_t to = 0;
  uint64_t until = 0;
  bool all = false;
  bool dry_run = false;
};

KeyRange RangeToUndo(const Context& context, const UndoArgs& args) {
  std::string prefix = OrFail(context.Bytes(args.prefix));
  KeyRange range{prefix, PrefixEnd(prefix)};
  if (!args.range.empty())
    range = {OrFail(context.Bytes(args.range[0])), OrFail(context.Bytes(args.range[1]))};
  if (range.Empty() && range.start != range.end)
    OrFail(absl::InvalidArgumentError("--range: the start must be below the end"));
  if (range == KeyRange() && !args.all)
    OrFail(
        absl::InvalidArgumentError("specify a prefix or --range; to revert all keys, use --all"));
  return range;
}

absl::Status ExplainUndoError(const absl::Status& status, uint64_t to) {
  std::optional<Timestamp> oldest = OldestRetained(status);
  if (!oldest) return status;
  return absl::OutOfRangeError(
      absl::StrCat("--to ", TimeText(Timestamp(to)),
                   " is before the retained history; the oldest usable time is ", TimeText(*oldest),
                   " (timestamp ", oldest->value(),
                   "). The settings history-retention-s and undo-window-s determine its length"));
}

void ShowUndo(const Context& context, const UndoArgs& args, const history::UndoResult& result) {
  const history::UndoCounts& counts = result.counts;
  for (const history::SkippedKey& skipped : counts.first_skipped)
    std::cerr << "kvctl: skipped " << Escape(skipped.key) << ": " << skipped.reason << "\n";
  if (counts.skipped > counts.first_skipped.size())
    std::cerr << "kvctl: skipped " << counts.skipped - counts.first_skipped.size() << " more\n";
  if (context.json()) {
    std::cout << "{\"written\": " << counts.written << ", \"deleted\": " << counts.deleted
              << ", \"skipped\": " << counts.skipped << ", \"descriptors\": " << result.descriptors
              << ", \"revived_items\": " << counts.revived_items
              << ", \"dry_run\": " << (args.dry_run ? "true" : "false") << ", "
              << JsonNumber("to", args.to) << ", " << JsonNumber("version", result.first_write)
              << "}\n";
    return;
  }
  std::cout << (args.dry_run ? "dry run: " : "OK ") << counts.written << " written, "
            << counts.deleted << " deleted, " << counts.skipped << " skipped";
  if (result.descriptors != 0) std::cout << "; table descriptors: " << result.descriptors;
  if (counts.revived_items != 0)
    std::cout << "; finished or deleted queue items revived: " << counts.revived_items;
  std::cout << (args.dry_run ? "; nothing was changed\n" : "\n");
}

// Submits the views again whose DROP the undo has reverted. Their rows alone would become stale.
void ResumeDroppedViews(Context& context, const history::UndoOptions& undone) {
  for (const View& view : ListViews(context, undone.range)) {
    const bool reverted =
        view.dropped() > undone.to && (undone.until == 0 || view.dropped() <= undone.until);
    if (!reverted || !undone.range.Contains(PrefixRange(view.prefix()))) continue;
    client::JobsClient jobs = JobsOf(context);
    v1::GetJobRequest get;
    get.set_job_id(view.job_id());
    auto dropped = jobs.Call(&v1::Jobs::Stub::GetJob, get);
    if (dropped.ok() && dropped->job().submitted() > undone.to) continue;
    const absl::StatusOr<uint64_t> resumed =
        dropped.ok() ? jobs.Submit(backup::AsRestoredJob(dropped->job().spec()), /*nonce=*/0)
                     : dropped.status();
    if (resumed.ok()) {
      std::cerr << "job " << *resumed << " maintains the view " << Escape(view.prefix())
                << " again\n";
    } else {
      std::cerr << "kvctl: warning: " << Escape(view.prefix())
                << " is restored as a table that no job updates: " << resumed.status().message()
                << "\n";
    }
  }
}

void RunUndo(Context& context, const UndoArgs& args) {
  history::UndoOptions options{.range = RangeToUndo(context, args),
                               .to = args.to,
                               .until = args.until,
                               .dry_run = args.dry_run};
  if (args.until != 0 && args.until <= args.to) {
    OrFail(absl::InvalidArgumentError(
        absl::StrCat("--until ", args.until, " must be after --to ", args.to)));
  }
  if (options.range.Empty()) return ShowUndo(context, args, {});
  client::AnyStore stores = context.stores();
  std::unique_ptr<Bulk> bulk = OrFail(context.bulk());
  absl::Status supported = bulk->CheckSupported();
  if (absl::IsUnimplemented(supported)) {
    OrFail(absl::FailedPreconditionError(
        absl::StrCat("undo needs cluster version ", kBulkClusterVersion, ": upgrade all stores")));
  }
  OrFail(supported);
  CancelOnSignal cancel;
  options.cancel = cancel.flag();
  auto result = history::Undo(OrFail(context.client()), bulk.get(), &stores, options);
  if (!args.dry_run) cancel.ExitIfInterrupted(result.status());
  OrFail(ExplainUndoError(result.status(), args.to));
  ShowUndo(context, args, *result);
  if (!args.dry_run && result->first_write != 0) ResumeDroppedViews(context, options);
  if (!args.dry_run) TouchedCollections(options.range).WarnIfMarked(context);
  PrintUndoHint(context, options.range, result->first_write, result->window, result->single_change);
}

}  // namespace

void AddUndoCommand(CLI::App& app, Context& context) {
  auto args = std::make_shared<UndoArgs>();
  CLI::App* command =
      app.add_subcommand("undo", "Return a prefix or a range to its state at an earlier time");
  auto* prefix = command->add_option("prefix", args->prefix, "Every key that starts with this");
  auto* range =
      command
          ->add_option("--range", args->range,
                       "START END: keys from START up to, but not including, END; one may be empty")
          ->expected(2)
          ->allow_extra_args(false)
          ->excludes(prefix);
  command->add_flag("--all", args->all, "Revert all keys")->excludes(prefix)->excludes(range);
  AddTimeOption(command, "--to", "The earlier time, such as 5m or 14:30", SmallNumbers::kRefused,
                &args->to)
      ->required();
  AddTimeOption(command, "--until",
                "Revert only the writes up to this time, and skip keys that were written later",
                SmallNumbers::kRefused, &args->until);
  command->add_flag("--dry-run", args->dry_run, "Count the keys that differ; change nothing");
  command->footer(
      "Writes only the keys that differ, atomically. kvctl diff --since lists changed values.\n"
      "An undo is a new write, so it can itself be undone.");
  command->callback([&context, args] { RunUndo(context, *args); });
}

}  // namespace kvd::kvctl
