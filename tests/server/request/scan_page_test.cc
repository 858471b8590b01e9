// Pages of a scan. What is remembered of ranges without live keys changes no answer, whatever is
// written, published, moved, given up or taken in.
#include "server/request/dispatch/scan_page.h"

#include "absl/strings/str_cat.h"
#include "proto/foundation/runtime/random.h"
#include "tests/install_snapshot.h"
#include "tests/server/group/output_replica.h"

namespace kvd::service {
namespace {

using shard::AnswerOf;
using shard::Command;
using shard::CommandKind;
using shard::Of;
using shard::Operation;
using shard::OutputStepKind;
using shard::Replica;
using shard::ShardStep;

// All rows, page by page.
struct ScanAnswer {
  std::vector<std::string> rows;
  uint64_t count = 0;
  int pages = 0;
};

ScanAnswer ScanAll(v1::ScanRequest request, const ScanSource& source) {
  ScanAnswer all;
  const uint64_t limit = request.limit();
  for (bool done = false; !done; ++all.pages) {
    v1::ScanResponse page;
    KeyRange range{request.range().start(), request.range().end()};
    EXPECT_TRUE(FillPage(request, range, source, &page).ok());
    EXPECT_EQ(page.done(), page.resume_key().empty());
    for (const auto& row : page.rows()) {
      all.rows.push_back(
          absl::StrCat(row.key(), "@", row.version().version(), "=", row.version().value()));
    }
    all.count += page.count();
    done = page.done() || (limit != 0 && all.count >= limit);
    if (limit != 0 && !done) request.set_limit(limit - all.count);
    if (request.reverse()) {
      request.mutable_range()->set_end(page.resume_key());
    } else {
      request.mutable_range()->set_start(page.resume_key());
    }
    if (all.pages > 1'000) {
      ADD_FAILURE() << "it gets no further";
      break;
    }
  }
  return all;
}

ScanSource SourceOf(Replica& replica, Timestamp at, uint64_t worth = 1'000) {
  replica.group->empty_ranges()->SetWorth(worth);
  return {replica.group->reader(), at, replica.group->empty_ranges(),
          at >= replica.group->meta().clock};
}

v1::ScanRequest Head(const std::string& start, const std::string& end, bool reverse = false) {
  v1::ScanRequest request;
  request.mutable_range()->set_start(start);
  request.mutable_range()->set_end(end);
  request.set_limit(1);
  request.set_reverse(reverse);
  return request;
}

Command Delete(const std::string& key) {
  Command command = shard::Put(key, "");
  command.operations[0].type = Operation::Type::kDelete;
  return command;
}

TEST(ScanPage, AQueuesHeadIsFoundWithoutReadingWhatWasConsumed) {
  Replica r;
  auto job = [](int i) { return absl::StrCat("q/", 100'000 + i); };
  for (int i = 0; i < 4'000; ++i) r.Apply(shard::Put(job(i), "job"));
  for (int i = 0; i < 3'000; ++i) r.Apply(Delete(job(i)));
  for (bool reverse : {false, true}) {
    // From behind, the queue's end is what lies before its live keys.
    v1::ScanRequest request = reverse ? Head("q/", job(2'999), true) : Head("q/", "q0");
    std::vector<std::string> plain = ScanAll(request, {r.group->reader(), r.now()}).rows;
    EXPECT_EQ(ScanAll(request, SourceOf(r, r.now())).rows, plain);
    storage::EmptyRanges& known = *r.group->empty_ranges();
    std::optional<KeyRange> left = KeyRange{request.range().start(), request.range().end()};
    auto part = known.TakePart(&left, r.now(), reverse);
    EXPECT_TRUE(part.skipped) << reverse;
    EXPECT_TRUE(reverse || part.range->start == job(3'000));
  }
  // Whoever consumes goes on from there.
  for (int i = 3'000; i < 3'100; ++i) {
    ASSERT_EQ(ScanAll(Head("q/", "q0"), SourceOf(r, r.now())).rows.at(0).substr(0, 8), job(i));
    r.Apply(Delete(job(i)));
  }
  // A job that is put back comes first, and the others are found as before.
  r.Apply(shard::Put(job(7), "again"));
  EXPECT_EQ(ScanAll(Head("q/", "q0"), SourceOf(r, r.now())).rows.at(0).substr(0, 8), job(7));
  r.Apply(Delete(job(7)));
  EXPECT_EQ(ScanAll(Head("q/", "q0"), SourceOf(r, r.now())).rows.at(0).substr(0, 8), job(3'100));
  EXPECT_LE(r.group->empty_ranges()->size(), 2u);
}

TEST(ScanPage, ALimitBoundsACountToo) {
  Replica r;
  for (int i = 0; i < 9; ++i) r.Apply(shard::Put(absl::StrCat("k", i), "v"));
  v1::ScanRequest request = Head("", "");
  request.set_count_only(true);
  request.set_limit(4);
  EXPECT_EQ(ScanAll(request, SourceOf(r, r.now())).count, 4u);
}

// A client of gRPC refuses larger messages unless it is told otherwise: only a value that is as
// large by itself makes one.
TEST(ScanPage, APageIsNoLargerThanClientsTake) {
  constexpr size_t kClientTakes = 4 << 20;
  Replica r;
  r.Apply(shard::Put("a", std::string(200'000, 'a')));
  r.Apply(shard::Put("b", std::string(kClientTakes - 10'000, 'b')));
  r.Apply(shard::Put("c", "c"));
  v1::ScanRequest request;
  std::vector<int> rows;
  for (std::string start;;) {
    v1::ScanResponse page;
    ASSERT_TRUE(FillPage(request, {start, ""}, SourceOf(r, r.now()), &page).ok());
    EXPECT_LE(page.ByteSizeLong(), kClientTakes);
    rows.push_back(page.rows_size());
    if (page.done()) break;
    start = page.resume_key();
  }
  EXPECT_EQ(rows, (std::vector{1, 1, 1}));
}

// A shard that leaves and comes back brings versions of times at which the range was known empty.
TEST(ScanPage, AShardThatComesBackIsReadAnew) {
  Replica r;
  for (int i = 0; i < 30; ++i) r.Apply(shard::Put(absl::StrCat("k", 10 + i), "v"));
  for (int i = 0; i < 30; ++i) r.Apply(Delete(absl::StrCat("k", 10 + i)));
  EXPECT_TRUE(ScanAll(Head("", ""), SourceOf(r, r.now(), 5)).rows.empty());
  EXPECT_EQ(r.group->empty_ranges()->size(), 1u);
  auto step = [&](StepKind kind, uint64_t operation, uint64_t epoch) {
    ShardStep s;
    s.kind = kind;
    s.operation = OperationId(operation);
    s.shard = shard::kShard;
    s.epoch = Epoch(epoch);
    s.peer = GroupId(3);
    return s;
  };
  auto apply = [&](const ShardStep& s) {
    shard::CommandResult result = r.Apply(Replica::Of(s));
    EXPECT_TRUE(result.status.ok()) << ToString(s.kind) << ": " << result.status;
  };
  Timestamp then = r.now();
  apply(step(StepKind::kBeginExport, 9, 1));
  apply(step(StepKind::kFreeze, 9, 1));
  apply(step(StepKind::kDrop, 9, 2));
  apply(step(StepKind::kBeginImport, 10, 3));
  ShardStep import = step(StepKind::kImport, 10, 3);
  import.at = r.now();
  storage::Version version;
  version.crc32c = ValueChecksum("k5", "theirs");
  version.value = "theirs";
  std::string encoded = storage::Encode(version);
  shard::AppendRow(&import.rows, {"k5", then, encoded});
  apply(import);
  ShardStep complete = step(StepKind::kCompleteImport, 10, 3);
  complete.at = import.at;
  apply(complete);
  EXPECT_EQ(ScanAll(Head("", ""), SourceOf(r, r.now(), 5)).rows,
            std::vector{absl::StrCat("k5@", then.value(), "=theirs")});
}

class ScanPageSeeds : public testing::TestWithParam<uint64_t> {
 protected:
  std::string Key() {
    // Most in the range of the outputs.
    return absl::StrCat(random_.Chance(0.8)   ? "o"
                        : random_.Chance(0.5) ? "n"
                                              : "p",
                        10 + random_.Below(40));
  }
  shard::CommandResult All(const Command& command) {
    twin_.Apply(command);
    return r_.Apply(command);
  }
  void Write() {
    uint64_t pick = random_.Below(20);
    if (pick < 6) {
      All(shard::Put(Key(), absl::StrCat(++written_), random_.Chance(0.2) ? 1 : 0));
    } else if (pick < 17) {
      All(Delete(Key()));
    } else {
      Command range;
      range.kind = CommandKind::kDeleteRange;
      range.range = {Key(), "q"};
      All(range);
    }
  }
  void Collect() {
    Command raise;
    raise.kind = CommandKind::kSafePoint;
    raise.safe_point = r_.now() - random_.Below(200);
    All(raise);
    r_.engine.Collect(
        storage::GcFilter([&](GroupId) { return r_.group->meta().safe_point; }, true));
  }
  // The other replica was ahead, and its state takes this one's place.
  void Install() {
    for (auto n = random_.Below(9); n > 0; --n) {
      twin_.Apply(random_.Chance(0.5) ? shard::Put(Key(), absl::StrCat(++written_))
                                      : Delete(Key()));
    }
    auto snapshot = *twin_.group->TakeSnapshot();
    auto stage = *r_.group->StageSnapshot();
    for (uint64_t i = 0;; ++i) {
      auto chunk = *snapshot->Read(i);
      ASSERT_TRUE(AddNow(*stage, chunk.data).ok());
      if (chunk.last) break;
    }
    ASSERT_TRUE(
        InstallNow(*r_.group, std::move(stage), snapshot->meta(), r_.group->replica()).ok());
  }
  // The next step of an output of a job: its rows count from the commit on.
  void Publish() {
    shard::OutputOwner owner{Timestamp(70 + job_), job_};
    switch (phase_++) {
      case 0: token_ = AnswerOf(All(Of(shard::OpenStep(random_.Chance(0.5)), owner))).token; break;
      case 1: {
        shard::Rows rows;
        for (int i = 10; i < 50; ++i) {
          if (random_.Chance(0.1)) rows.emplace_back(absl::StrCat("o", i), "published");
        }
        All(Of(shard::StageStep(token_, rows), owner));
        break;
      }
      case 2:
        prepared_ =
            AnswerOf(All(Of(shard::Step(OutputStepKind::kPrepare, token_), owner))).prepared;
        break;
      case 3: All(Of(shard::CommitStep(prepared_ + random_.Below(100)), owner)); break;
      default: {
        shard::OutputStep resolve = shard::Step(OutputStepKind::kResolve);
        resolve.limit = static_cast<uint32_t>(random_.Between(1, 3));
        if (!AnswerOf(All(Of(resolve, owner))).done) return;
        phase_ = 0;
        ++job_;
      }
    }
  }
  void Check() {
    v1::ScanRequest request;
    if (random_.Chance(0.7)) request.mutable_range()->set_start(Key());
    if (random_.Chance(0.3)) request.mutable_range()->set_end(Key());
    KeyRange range{request.range().start(), request.range().end()};
    if (range.Empty()) return;
    request.set_reverse(random_.Chance(0.4));
    request.set_limit(random_.Below(4));
    request.set_count_only(random_.Chance(0.1));
    Timestamp at = r_.now();
    if (random_.Chance(0.2)) at = std::max(r_.group->meta().floor, at - random_.Below(300));
    // What a store does too: only then it looks whether that could be told.
    ScanAnswer got = ScanAll(request, SourceOf(r_, at, random_.Between(1, 9)));
    if (r_.group->MustWait(range, at)) return;
    ScanAnswer plain = ScanAll(request, {r_.group->reader(), at});
    EXPECT_EQ(got.rows, plain.rows)
        << "from " << range.start << " to " << range.end << (request.reverse() ? " backwards" : "");
    EXPECT_EQ(got.count, plain.count);
    known_ += r_.group->empty_ranges()->size();
  }

  Random random_{GetParam()};
  Replica r_;
  Replica twin_;
  uint64_t written_ = 0;
  uint64_t job_ = 1;
  int phase_ = 0;
  Timestamp token_;
  Timestamp prepared_;
  size_t known_ = 0;
};

TEST_P(ScanPageSeeds, AnswersAreThoseOfAPlainScan) {
  for (int i = 0; i < 600 && !HasFailure(); ++i) {
    uint64_t pick = random_.Below(100);
    if (pick < 40) {
      Write();
    } else if (pick < 44) {
      Collect();
    } else if (pick < 45) {
      Install();
    } else if (pick < 55) {
      Publish();
    } else {
      Check();
    }
  }
  EXPECT_GT(known_, 0u) << "nothing was remembered";
}

INSTANTIATE_TEST_SUITE_P(Seeds, ScanPageSeeds, testing::Range<uint64_t>(1, 200));

}  // namespace
}  // namespace kvd::service
