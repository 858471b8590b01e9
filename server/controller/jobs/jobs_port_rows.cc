#include "server/controller/jobs/jobs_port_rows.h"

#include "absl/strings/str_cat.h"
#include "mapreduce/coordinator/state/command.h"
#include "proto/foundation/encoding/bytes.h"
#include "server/cluster/jobs/job_store.h"
#include "server/controller/jobs/jobs_port.h"

namespace kvd::node {
namespace {

constexpr Duration kRowsTimeout = milliseconds(10'000);
constexpr Duration kLookTimeout = milliseconds(10'000);

// One winner after the other: what a record takes is little.
class RowGathering : public std::enable_shared_from_this<RowGathering> {
 public:
  RowGathering(GroupCaller* caller, std::vector<jobs::Port::Winner> winners, bool all,
               bool may_be_files, jobs::Port::Done<jobs::Staged> done)
      : caller_(caller),
        winners_(std::move(winners)),
        all_(all),
        may_be_files_(may_be_files),
        done_(std::move(done)) {}

  void Ask() {
    if (at_ == winners_.size()) return Finish();
    wire::StoreRequest request;
    *request.mutable_job_rows()->mutable_attempt() = ToMessage(winners_[at_].attempt);
    request.mutable_job_rows()->set_from(from_);
    request.mutable_job_rows()->set_bytes_max(all_ ? jobs::kResultBytesMax : 0);
    caller_->ToStore(winners_[at_].store, std::move(request), kRowsTimeout,
                     [self = shared_from_this()](auto answer) { self->OnRows(std::move(answer)); });
  }

 private:
  void OnRows(absl::StatusOr<wire::StoreResponse> answer) {
    bool lost = absl::IsNotFound(answer.status()) || absl::IsDataLoss(answer.status());
    if (!answer.ok() && !lost) return done_(answer.status());
    if (lost) {
      staged_.lost.push_back(static_cast<uint32_t>(at_));
      return Next();
    }
    wire::JobRowsResponse& page = *answer->mutable_job_rows();
    if (!all_) return Next();
    from_ += static_cast<uint64_t>(page.rows_size());
    for (auto& row : *page.mutable_rows()) result_.add_rows()->Swap(&row);
    if (result_.ByteSizeLong() > jobs::kResultBytesMax) return TooMany();
    page.done() ? Next() : Ask();
  }

  void TooMany() {
    std::string why =
        absl::StrCat("the output has more than ", jobs::kResultBytesMax, " B, the limit of INLINE");
    if (!may_be_files_) {
      return done_(absl::InvalidArgumentError(
          absl::StrCat(why, ": have it written to keys, JSON lines or CSV")));
    }
    jobs::Staged staged;
    staged.to_files = why + ": it is kept in files, as JSON_LINES";
    done_(std::move(staged));
  }

  void Next() {
    ++at_;
    from_ = 0;
    Ask();
  }

  void Finish() {
    if (all_) staged_.result = result_.SerializeAsString();
    done_(std::move(staged_));
  }

  GroupCaller* const caller_;
  const std::vector<jobs::Port::Winner> winners_;
  const bool all_;
  const bool may_be_files_;
  const jobs::Port::Done<jobs::Staged> done_;
  size_t at_ = 0;
  uint64_t from_ = 0;
  jobs::Staged staged_;
  v1::FetchResultResponse result_;
};

// The keys that an output would replace, although no job has written them.
struct ClientKeys {
  uint64_t found = 0;
  std::string first;

  bool Take(const wire::JobCutResponse& page, wire::JobCutRequest* request) {
    if (page.client_keys() != 0 && (found == 0 || page.first_client_key() < first))
      first = page.first_client_key();
    found += page.client_keys();
    request->mutable_range()->set_start(page.next_key());
    return !page.next_key().empty();
  }
};

}  // namespace

void GatherRows(GroupCaller* caller, const std::vector<jobs::Port::Winner>& winners, bool all,
                bool may_be_files, jobs::Port::Done<jobs::Staged> done) {
  std::make_shared<RowGathering>(caller, winners, all, may_be_files, std::move(done))->Ask();
}

bool JobsPort::ProtectsOtherKeys(const jobs::JobKey& job, const jobs::JobSpec& spec) const {
  return spec.version_2 && spec.output.kind == jobs::OutputKind::kReplace &&
         !spec.output.replace_all && !HasPublished(job);
}

void JobsPort::CheckReplaced(const jobs::JobKey& job, const jobs::JobSpec& spec,
                             Done<jobs::Nothing> done) {
  if (spec.output.drop != jobs::Dropped::kNothing)
    return CheckDroppable(spec.output, std::move(done));
  if (!ProtectsOtherKeys(job, spec)) return done(jobs::Nothing());
  if (spec.query) return CheckAbsent(spec.output.prefix, std::move(done));
  const std::string& prefix = spec.output.prefix;
  std::vector<GroupId> groups = GroupsOf({PrefixRange(prefix)});
  if (groups.empty())
    return loop_->Post([done] { done(absl::UnavailableError("there is no group yet")); });
  auto keys = std::make_shared<ClientKeys>();
  FanIn calls(groups.size(), [keys, prefix, done = std::move(done)](const absl::Status& status) {
    if (!status.ok()) return done(status);
    if (keys->found == 0) return done(jobs::Nothing());
    done(absl::InvalidArgumentError(
        absl::StrCat("output.prefix ", Printable(prefix), " has ", keys->found,
                     keys->found == 1 ? " key" : " keys", " that no job has written, the first is ",
                     Printable(keys->first),
                     ". Nothing was replaced; output.replace_all (kvctl: --replace) permits it")));
  });
  for (GroupId group : groups) {
    wire::JobCutRequest request;
    request.set_group_id(group.value());
    request.mutable_range()->set_start(prefix);
    request.mutable_range()->set_end(PrefixEnd(prefix));
    request.set_find_client_keys(true);
    ReadPages(std::move(request), kLookTimeout, std::bind_front(&ClientKeys::Take, keys), calls);
  }
}

}  // namespace kvd::node
