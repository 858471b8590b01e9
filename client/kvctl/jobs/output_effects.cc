#include "client/kvctl/jobs/output_effects.h"

#include <iostream>

#include "client/kvctl/common/dry_run.h"
#include "client/kvctl/common/undo_hint.h"
#include "client/kvctl/jobs/job_view.h"
#include "client/kvctl/text/format.h"
#include "client/kvctl/transfer/affected_objects.h"
#include "client/kvctl/transfer/restore_checks.h"
#include "client/kvctl/transfer/touched_collections.h"
#include "client/tools/tables/descriptors.h"

namespace kvd::kvctl {

OutputEffects::OutputEffects(Context& context, const v1::JobSpec& spec)
    : context_(context), spec_(spec), replaces_(spec.output().kind() == v1::JobOutput::REPLACE) {
  bool in_keys = replaces_ || spec.output().kind() == v1::JobOutput::MERGE;
  // The stores refuse an empty prefix.
  if (!in_keys || spec.output().prefix().empty()) return;
  range_ = PrefixRange(spec.output().prefix());
  // A user may write a prefix without the permission to read it.
  had_keys_ = tables::HasKeys(OrFail(context.client()), *range_).value_or(true);
  if (spec.output().drop() != v1::JobOutput::DROP_UNSPECIFIED) {
    // The stores refuse to drop other objects, and a table without rows still has its columns.
    auto table = tables::ReadDescriptor(OrFail(context.client()), spec.output().prefix());
    had_keys_ = had_keys_ || !table.ok() || table->has_value();
    return;
  }
  // Without replace_all, a query fails instead of replacing any key.
  bool removes = replaces_ && (spec.output().replace_all() || !spec.has_query());
  if (had_keys_ && removes) AffectedObjects(context, *range_).Print();
}

void OutputEffects::ShowDryRunResult() const {
  uint64_t keys = range_ ? OrFail(CountKeysIn(OrFail(context_.client()), *range_)) : 0;
  if (!spec_.has_query()) {
    v1::DryRunRequest check;
    *check.mutable_spec() = spec_;
    check.set_records(1);
    OrFail(JobsOf(context_).Call(&v1::Jobs::Stub::DryRun, check).status());
  }
  if (keys > 0 && replaces_ && !spec_.output().replace_all()) {
    std::string prefix = Escape(spec_.output().prefix());
    if (spec_.has_query())
      throw Failure{absl::FailedPreconditionError("table " + prefix +
                                                  " already exists; --replace replaces it")};
    std::cerr << "kvctl: without --replace, the job fails unless jobs have written all keys of "
              << prefix << "\n";
  }
  ShowDryRun(context_, {{replaces_ || !range_ ? "keys_to_replace" : "keys_to_merge_with", keys}});
}

void OutputEffects::PrintUndo(const v1::JobStatus& job) const {
  if (range_) TouchedCollections(*range_).WarnIfMarked(context_);
  if (had_keys_) PrintOutputUndo(context_, job);
}

void PrintOutputUndo(const Context& context, const v1::JobStatus& job) {
  if (job.output_timestamp() == 0 && !job.has_standing()) return;
  if (job.has_standing())
    std::cerr << "an undo needs kvctl job cancel " << job.job_id() << " first\n";
  PrintUndoHint(context, PrefixRange(job.spec().output().prefix()),
                job.has_standing() ? job.submitted() : job.output_timestamp(),
                std::chrono::seconds(job.undo_seconds()), /*single_change=*/!job.has_standing());
}

}  // namespace kvd::kvctl
