// One collection under all faults: writes through and around its indexes, index changes, repairs,
// clears and undos. Every write puts a stamp of its own into the record.
#include <algorithm>
#include <map>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "gtest/gtest.h"
#include "nlohmann/json.hpp"
#include "proto/collection/keys.h"
#include "tests/sim/recipes/recipe_work.h"
#include "tests/sim/recipes/undo_client.h"

namespace kvd::sim {
namespace {

using Json = nlohmann::json;

constexpr char kCollection[] = "c";
// Each index is on the field of its name. The first one is never dropped.
constexpr char kEmail[] = "email";  // unique
constexpr char kBadge[] = "badge";  // unique
constexpr char kTeam[] = "team";
constexpr const char* kIndexes[] = {kEmail, kBadge, kTeam};
constexpr uint64_t kTeams = 4;

const collections::Keys& KeysOfCollection() {
  static const collections::Keys keys(kCollection);
  return keys;
}

std::string AnyId(Random& random) { return std::to_string(10 + random.Below(24)); }

RequestItem ChangeOf(const std::string& index, bool drop, uint64_t wait_ms) {
  RequestItem item;
  v1::ChangeIndexRequest* change = item.mutable_change_index();
  change->set_name(kCollection);
  change->mutable_index()->set_name(index);
  change->mutable_index()->add_fields(index);
  change->mutable_index()->set_unique(index != kTeam);
  change->set_drop(drop);
  change->mutable_wait()->set_ms(wait_ms);
  return item;
}

// Below that version, no store marks a collection.
bool IsUpgraded(World& world) {
  return std::ranges::all_of(world.stores(), [](const auto& store) {
    return store.second->lost() || store.second->kept_identity().version == kProgramClusterVersion;
  });
}

struct CollectionLedger {
  struct Period {
    MonotonicTime began;
    MonotonicTime ended = MonotonicTime::max();
  };
  struct Write {
    bool refused = false;
    uint64_t applied_by = 0;      // the token of its first response
    std::set<uint64_t> versions;  // with which its stamp was read
  };

  // The indexes were wrong at some time in the period, although there was no mark.
  void NoteWrong(Period period, std::string finding) {
    wrong.emplace_back(period, std::move(finding));
  }

  void Check() const {
    for (const auto& [period, finding] : wrong) {
      auto overlaps = [&read = period](const Period& bypass) {
        return bypass.began <= read.ended && read.began <= bypass.ended;
      };
      EXPECT_TRUE(std::ranges::any_of(bypasses, overlaps)) << finding;
    }
    for (size_t stamp = 0; stamp < writes.size(); ++stamp) {
      const Write& write = writes[stamp];
      std::set<uint64_t> versions = write.versions;
      std::erase_if(versions, [this](uint64_t version) { return undos.contains(version); });
      EXPECT_LE(versions.size(), write.refused ? 0 : 1) << "write " << stamp;
      if (versions.empty() || write.applied_by == 0) continue;
      EXPECT_LE(*versions.rbegin(), write.applied_by) << "write " << stamp << " was applied again";
    }
  }

  RecipeEvents& events;
  std::vector<Write> writes;  // by stamp
  std::set<uint64_t> undos;   // their timestamps
  // Range deletes and undos cannot carry the mark, which is certain only when they have ended.
  std::vector<Period> bypasses;
  std::vector<std::pair<Period, std::string>> wrong;
};

class CollectionClient : public UndoClient {
 public:
  CollectionClient(World* world, Node node, CollectionLedger* ledger)
      : UndoClient(world, node), ledger_(*ledger) {}

 protected:
  MonotonicTime Now() { return world_.scheduler().now(); }

  CollectionLedger& ledger_;
};

class RecordWriter : public CollectionClient {
 public:
  using CollectionClient::CollectionClient;

 private:
  using Request = v1::WriteRecordRequest;

  void Run() override {
    id_ = AnyId(random());
    stamp_ = ledger_.writes.size();
    ledger_.writes.emplace_back();
    Json record = {{"stamp", stamp_},
                   {kEmail, random().Below(60)},
                   {kBadge, random().Below(600)},
                   {kTeam, random().Below(kTeams)}};
    if (random().Chance(0.15) && IsUpgraded(world_)) return WriteDirectly(record);
    RequestItem item;
    Request* write = item.mutable_write_record();
    write->set_name(kCollection);
    write->set_id(id_);
    if (random().Chance(0.4))
      write->set_action(random().Chance(0.3) ? Request::DELETE : Request::PATCH);
    if (write->action() == Request::PATCH) record.erase(kIndexes[random().Below(3)]);
    if (write->action() != Request::DELETE) write->set_json(record.dump());
    if (write->action() != Request::DELETE && random().Chance(0.2) && IsUpgraded(world_))
      write->set_ttl_ms(random().Between(1, 1'000));
    if (random().Chance(0.85)) return Write(item);
    write->mutable_plan();
    Ask(item, [this](const ResponseItem& planned) { Commit(planned.write_record().plan()); });
  }

  // Most such puts violate no unique index, and so need no mark.
  void WriteDirectly(Json record) {
    if (random().Chance(0.9)) record[kEmail] = record[kBadge] = 1'000 + stamp_;
    RequestItem item;
    item.mutable_put()->set_key(KeysOfCollection().Record(id_));
    item.mutable_put()->set_value(record.dump());
    if (random().Chance(0.2)) item.mutable_delete_()->set_key(KeysOfCollection().Record(id_));
    ++ledger_.events["direct writes"];
    Write(item);
  }

  // The batch has the form of a released client's transaction.
  void Commit(const v1::TransactionPlan& plan) {
    if (plan.writes().empty()) return Again();
    RequestItem item;
    for (const v1::PlannedRead& read : plan.reads()) {
      v1::Condition* same = item.mutable_batch()->add_conditions();
      same->set_key(read.key());
      read.rows().empty() ? same->set_absent(true) : same->set_value_equals(read.rows(0).value());
    }
    // A program may read through the collection, and write the record as a plain key.
    const bool plain = random().Chance(0.1) && IsUpgraded(world_);
    for (const v1::BatchOperation& write : plan.writes()) {
      if (!plain || !KeysOfCollection().entries().Contains(write.key()))
        *item.mutable_batch()->add_operations() = write;
    }
    Write(item);
  }

  void Write(const RequestItem& item) {
    Submit(item, [this](const Response& response) {
      CollectionLedger::Write& write = ledger_.writes[stamp_];
      write.refused = absl::IsAlreadyExists(response.status());
      ledger_.events["unique violations"] += write.refused ? 1 : 0;
      if (!lost() && !response.ok()) return Again();
      const ResponseItem& first = lost() ? *lost() : *response;
      write.applied_by = std::max(first.write_record().header().token(), first.write().version());
      lost() ? ReadBack() : Again();
    });
  }

  void ReadBack() {
    RequestItem item;
    item.mutable_get()->set_key(KeysOfCollection().Record(id_));
    Ask(item, [this](const ResponseItem& response) {
      if (const v1::Version& version = response.get().version(); response.get().found())
        ledger_.writes.at(Json::parse(version.value())["stamp"]).versions.insert(version.version());
      Again();
    });
  }

  std::string id_;
  size_t stamp_ = 0;
};

// Compares the result of a query with the records at its timestamp.
class RecordFinder : public CollectionClient {
 public:
  using CollectionClient::CollectionClient;

 private:
  void Run() override {
    period_.began = Now();
    RequestItem item;
    query_.Clear();
    query_.set_name(kCollection);
    query_.set_index(kIndexes[random().Below(3)]);
    if (query_.index() != kBadge && random().Chance(0.3))
      query_.add_values(std::to_string(random().Below(query_.index() == kTeam ? kTeams : 60)));
    *item.mutable_find_records() = query_;
    Submit(item, [this](const Response& response) {
      period_.ended = Now();
      if (!response.ok()) return Again();
      const v1::FindRecordsResponse& found = response->find_records();
      Read(KeysOfCollection().records(), found.timestamp(), [this, found](const Snapshot* records) {
        if (records != nullptr) Compare(found, *records);
        Again();
      });
    });
  }

  void Compare(const v1::FindRecordsResponse& found, const Snapshot& records) {
    std::map<std::pair<uint64_t, std::string>, std::string> matching;
    std::set<uint64_t> emails;
    for (const auto& [key, version] : records.rows) {
      const Json record = Json::parse(version.value());
      ledger_.writes.at(record["stamp"]).versions.insert(version.version());
      emails.insert(record[kEmail].get<uint64_t>());
      const uint64_t value = record[query_.index()];
      const std::string id(KeysOfCollection().SuffixOf(key));
      if (query_.values().empty() || query_.values(0) == std::to_string(value))
        matching[{value, id}] = id + version.value();
    }
    ++ledger_.events[found.needs_repair() ? "queries with the mark" : "queries without the mark"];
    if (found.needs_repair()) return;
    std::string expected, actual;
    for (const auto& [entry, text] : matching) absl::StrAppend(&expected, text, "\n");
    for (const auto& record : found.records())
      absl::StrAppend(&actual, record.id(), record.json(), "\n");
    const std::string subject = absl::StrCat(query_.ShortDebugString(), " at ", found.timestamp());
    if (actual != expected)
      ledger_.NoteWrong(period_, absl::StrCat(subject, ":\n", actual, "instead of\n", expected));
    if (emails.size() != records.rows.size())
      ledger_.NoteWrong(period_, subject + ": two records have the same email");
  }

  v1::FindRecordsRequest query_;
  CollectionLedger::Period period_;
};

class IndexChanger : public CollectionClient {
 public:
  using CollectionClient::CollectionClient;

 private:
  void Run() override {
    if (random().Chance(0.8)) return Again();
    const bool drop = random().Chance(0.4);
    Ask(ChangeOf(kIndexes[random().Between(1, 2)], drop, random().Below(2) * 1'000),
        [this, drop](const ResponseItem& response) {
          if (response.change_index().begun() && response.change_index().done())
            ++ledger_.events[drop ? "index drops" : "index builds"];
          Again();
        });
  }
};

// Verifies, repairs or clears the collection, with pauses between the pages.
class CollectionKeeper : public CollectionClient {
 public:
  using CollectionClient::CollectionClient;

 private:
  void Run() override {
    if (random().Chance(0.7)) return Again();
    if (random().Chance(0.05)) return Clear("");
    RequestItem item;
    item.mutable_get_collection()->set_name(kCollection);
    Ask(item, [this](const ResponseItem& response) {
      if (response.get_collection().needs_repair()) return Repair("");
      ledger_.events["repairs that removed the mark"] += std::exchange(repaired_, false) ? 1 : 0;
      Again();
    });
  }

  void Repair(const std::string& token) {
    RequestItem item;
    item.mutable_verify_collection()->set_name(kCollection);
    item.mutable_verify_collection()->set_repair(true);
    item.mutable_verify_collection()->set_page_token(token);
    Ask(item, [this](const ResponseItem& response) {
      const std::string next = response.verify_collection().next_page_token();
      repaired_ = next.empty();
      repaired_ ? Again() : After(milliseconds(random().Below(100)), [=, this] { Repair(next); });
    });
  }

  void Clear(const std::string& token) {
    repaired_ = false;
    RequestItem item;
    item.mutable_clear_collection()->set_name(kCollection);
    item.mutable_clear_collection()->set_page_token(token);
    Ask(item, [this](const ResponseItem& response) {
      const std::string& next = response.clear_collection().next_page_token();
      ledger_.events["clears"] += next.empty() ? 1 : 0;
      next.empty() ? Again() : Clear(next);
    });
  }

  bool repaired_ = false;
};

// Deletes ranges, and undoes the whole collection or a part. As it does one at a time, no undo
// restores a state from before a mark.
class RangeChanger : public CollectionClient {
 public:
  using CollectionClient::CollectionClient;

 private:
  void Run() override {
    if (random().Chance(0.92) || !IsUpgraded(world_)) return Again();
    const collections::Keys& keys = KeysOfCollection();
    if (random().Chance(0.5)) return Revert(PrefixRange(keys.prefix()), "undos");
    const KeyRange parts[] = {keys.entries(),
                              keys.EntriesOf(kEmail),
                              keys.records(),
                              {keys.Record(AnyId(random())), keys.records().end}};
    const KeyRange& part = parts[random().Below(std::size(parts))];
    random().Chance(0.5) ? Revert(part, "partial undos") : DeleteRange(part);
  }

  void Revert(const KeyRange& range, const std::string& kind) {
    Undo(range, [this, kind](const Undone& undone) {
      if (undone.committed == 0) return;
      ++ledger_.events[kind];
      ledger_.undos.insert(undone.committed);
      ledger_.bypasses.push_back({undone.began, Now()});
    });
  }

  void DeleteRange(const KeyRange& range) {
    RequestItem item;
    item.mutable_delete_range()->mutable_range()->set_start(range.start);
    item.mutable_delete_range()->mutable_range()->set_end(range.end);
    ledger_.bypasses.push_back({Now()});
    auto done = [this](const Response& response) {
      if (response.ok()) ledger_.bypasses.back().ended = Now();
      ledger_.events["range deletes"] += response.ok() ? 1 : 0;
      Again();
    };
    Submit(item, done, std::chrono::seconds(30));
  }
};

class CollectionWork : public RecipeWork {
 public:
  explicit CollectionWork(World* world)
      : RecipeWork(world, kCollection, KeysOfCollection().records()) {
    for (const char* kind : {"direct writes", "queries with the mark", "queries without the mark",
                             "index builds", "index drops", "undos", "partial undos", "clears",
                             "range deletes", "repairs that removed the mark"})
      events_[kind] = 0;
    Add<RecordWriter>(3, &ledger_);
    Add<RecordFinder>(1, &ledger_);
    Add<IndexChanger>(1, &ledger_);
    Add<CollectionKeeper>(1, &ledger_);
    Add<RangeChanger>(1, &ledger_);
  }

  void SetUp() override {
    RecipeWork::SetUp();
    Change(kEmail, /*drop=*/false);
  }

  void Check() override {
    const MonotonicTime now = world_.scheduler().now();
    if (const std::string found = Verify(/*repair=*/false); !found.empty() && !NeedsRepair())
      ledger_.NoteWrong({now}, "at the end: " + found);
    ledger_.Check();
    // A repair keeps the mark while an index is being built, or a unique value is repeated.
    Change(kBadge, /*drop=*/true);
    Change(kTeam, /*drop=*/false);
    DeleteRepeatedEmails();
    Verify(/*repair=*/true);
    EXPECT_EQ(Verify(/*repair=*/false), "");
    EXPECT_FALSE(NeedsRepair());
  }

 private:
  std::string BusyKey(Random& random) override {
    const collections::Keys& keys = KeysOfCollection();
    const std::string inner[] = {kCollection,          keys.repair_mark(),
                                 keys.entries().start, keys.EntriesOf(kTeam).start,
                                 keys.records().start, keys.Record(AnyId(random))};
    return inner[std::min(random.Below(std::size(inner) + 2), std::size(inner) - 1)];
  }

  void Change(const std::string& index, bool drop) {
    for (int i = 0; !Insist(ChangeOf(index, drop, 5'000)).change_index().done(); ++i)
      ASSERT_LT(i, 20) << "the change of " << index << " does not end";
  }

  bool NeedsRepair() {
    RequestItem item;
    item.mutable_get_collection()->set_name(kCollection);
    return Insist(item).get_collection().needs_repair();
  }

  // Returns the findings.
  std::string Verify(bool repair) {
    RequestItem item;
    v1::VerifyCollectionRequest* verify = item.mutable_verify_collection();
    verify->set_name(kCollection);
    verify->set_repair(repair);
    std::string findings;
    do {
      const v1::VerifyCollectionResponse page = Insist(item).verify_collection();
      findings += absl::StrJoin(page.findings(), "; ");
      verify->set_page_token(page.next_page_token());
    } while (!verify->page_token().empty());
    return findings;
  }

  void DeleteRepeatedEmails() {
    RequestItem list, remove;
    list.mutable_find_records()->set_name(kCollection);
    remove.mutable_write_record()->set_name(kCollection);
    remove.mutable_write_record()->set_action(v1::WriteRecordRequest::DELETE);
    const v1::FindRecordsResponse all = Insist(list).find_records();
    std::set<uint64_t> emails;
    for (const v1::FindRecordsResponse::Record& record : all.records()) {
      remove.mutable_write_record()->set_id(record.id());
      if (!emails.insert(Json::parse(record.json())[kEmail].get<uint64_t>()).second) Insist(remove);
    }
  }

  CollectionLedger ledger_{events_};
};

TEST(CollectionWorld, QueriesAgreeWithTheRecordsUnlessTheyReportTheMark) {
  RunRecipeSeeds([](World* world, uint64_t) { return std::make_unique<CollectionWork>(world); });
}

}  // namespace
}  // namespace kvd::sim
