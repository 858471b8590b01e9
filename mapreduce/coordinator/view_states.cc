#include "mapreduce/coordinator/view_states.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "mapreduce/interface/doubt_counters.h"
#include "proto/foundation/encoding/bytes.h"
#include "proto/types/table_descriptor.h"

namespace kvd::jobs {
namespace {

// If its input keeps changing, a healthy view is up to two runs and one pause old.
constexpr uint64_t kViewLagMsMax = 10'000;
constexpr uint64_t kViewLagRunsMax = 4;

std::string StaleWarning(const ViewState& view, Timestamp now, const std::string& cause) {
  const uint64_t age_s = (MillisOf(now) - MillisOf(std::min(now, view.current))) / 1'000;
  return absl::StrCat("the view ", Printable(view.prefix), " is stale",
                      view.current ? absl::StrCat(" (", age_s, " s old)") : "", ": ", cause);
}

std::string OwnWarning(const ViewState& view, const Standing& standing, Timestamp now) {
  const uint64_t current_until_ms =
      MillisOf(standing.current) + kViewLagMsMax + kViewLagRunsMax * standing.took_ms;
  if (standing.failure.empty() && MillisOf(now) <= current_until_ms) return "";
  return StaleWarning(
      view, now,
      absl::StrCat(standing.failure.empty() ? "its update is delayed" : "its last update failed",
                   "; see kvctl job show ", view.job.value()));
}

// For a view that is not stale.
std::string DoubtWarning(const ViewState& view, const Entry& entry) {
  const bool outdated = std::ranges::any_of(entry.counters, [](const auto& counter) {
    const std::string& name = counter.first;
    return counter.second != 0 && (name.starts_with(mapreduce::kCutValues) ||
                                   name.starts_with(mapreduce::kUntypedValues) ||
                                   name.starts_with(mapreduce::kOmittedFields));
  });
  const bool has_figures = !mapreduce::ColumnsOfFigures(entry.counters).empty();
  if (entry.job.bad_count == 0 && !outdated && !has_figures) return "";
  return absl::StrCat("the view ", Printable(view.prefix),
                      outdated      ? " reads a table whose inferred types are outdated"
                      : has_figures ? " reads numbers or times as text"
                                    : " omits bad records",
                      "; see kvctl job show ", view.job.value());
}

bool ReadsView(const JobSpec& reader, const ViewState& view) {
  return std::ranges::any_of(reader.inputs, [rows = PrefixRange(view.prefix)](const KeyRange& in) {
    return in.Overlaps(rows);
  });
}

void MarkDependentViews(const State& state, Timestamp now, std::vector<ViewState>* views) {
  std::vector<const ViewState*> stale;
  for (const ViewState& view : *views) {
    if (!view.warning.empty()) stale.push_back(&view);
  }
  for (size_t next = 0; next < stale.size(); ++next) {
    const ViewState& source = *stale[next];
    for (ViewState& view : *views) {
      if (!view.warning.empty() || !ReadsView(*state.Find(view.job)->spec, source)) continue;
      view.current = std::min(view.current, source.current);
      view.warning = StaleWarning(
          view, now, absl::StrCat("it reads the stale output of job ", source.job.value()));
      stale.push_back(&view);
    }
  }
}

}  // namespace

std::vector<ViewState> ViewStates(const State& state, const std::vector<EndedView>& ended,
                                  Timestamp now) {
  std::vector<ViewState> views;
  for (const auto& [id, entry] : state.jobs()) {
    const Standing& standing = entry.job.standing;
    if (IsOver(entry.job.state) || standing.runs == 0) continue;
    ViewState view{id, entry.spec->output.prefix, standing.current};
    view.warning = OwnWarning(view, standing, now);
    views.push_back(std::move(view));
  }
  for (const auto& [id, prefix] : ended) {
    const Entry* entry = state.Find(id);
    ViewState view{id, prefix, entry != nullptr ? entry->job.standing.current : Timestamp()};
    view.warning = StaleWarning(view, now,
                                absl::StrCat("its job has failed permanently; kvctl job cancel ",
                                             id.value(), " dismisses this warning"));
    views.push_back(std::move(view));
  }
  MarkDependentViews(state, now, &views);
  for (ViewState& view : views) {
    if (view.warning.empty()) view.warning = DoubtWarning(view, *state.Find(view.job));
  }
  return views;
}

std::vector<std::string> StaleInputs(const std::vector<ViewState>& views, const JobSpec& reader) {
  std::vector<std::string> warnings;
  for (const ViewState& view : views) {
    const bool reads_past = reader.timestamp && reader.timestamp <= view.current;
    if (view.warning.empty() || reads_past || !ReadsView(reader, view)) continue;
    if (warnings.size() < kWarningsMax) warnings.push_back(view.warning);
  }
  return warnings;
}

}  // namespace kvd::jobs
