// Layers against a model in which a commit writes every version at once.
#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "gtest/gtest.h"
#include "proto/foundation/encoding/crc32c.h"
#include "proto/foundation/runtime/random.h"
#include "server/storage/layers/layer_file.h"
#include "server/storage/layers/layer_steps.h"
#include "server/storage/layers/rows_iterator.h"
#include "server/storage/mvcc/mvcc_reader.h"
#include "server/storage/rocks/rocks_engine.h"
#include "tests/scratch_directory.h"
#include "tests/server/storage/counting_view.h"
#include "tests/sim/memory/memory_engine.h"

namespace kvd::storage {
namespace {

constexpr GroupId kLayersGroup{2};

class LayersModel {
 public:
  LayersModel(Engine* base, uint64_t seed)
      : base_(base), engine_(std::make_shared<LayeredEngine>(base, kLayersGroup)), random_(seed) {
    limits_.step_versions = 1 + Pick(12);
    limits_.file_bytes = 1 + Pick(400);
  }

  void Run(int steps) {
    for (int i = 0; i < steps && !testing::Test::HasFailure(); ++i) {
      uint64_t choice = Pick(100);
      if (choice < 45) {
        WriteVersion();
        continue;
      }
      if (choice < 60) Commit();
      if (choice >= 60 && choice < 88) Maintain();
      if (choice >= 88 && choice < 91)
        safe_point_ = safe_point_ + Pick(now_.value() - safe_point_.value());
      if (choice >= 91 && choice < 93) Erase();
      if (choice >= 93 && choice < 96) engine_->Reset(*LayerSet::Load(*base_, kLayersGroup));
      if (choice >= 96) {
        EXPECT_TRUE(base_->Flush().ok());
      }
      Compare();
    }
  }

  // Nothing of the layers is left once the safe point has passed them.
  void Finish() {
    safe_point_ = now_;
    for (int i = 0; i < 10'000 && engine_->layers() != nullptr; ++i) Maintain();
    ASSERT_EQ(engine_->layers(), nullptr);
    Compare();
    auto it = base_->NewIterator({});
    for (it->Seek(""); it->Valid(); it->Next())
      EXPECT_FALSE(IsLayerData(it->key()) && !it->value().empty());
  }

 private:
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  uint64_t Pick(uint64_t below) { return below == 0 ? 0 : random_.Next() % below; }
  std::string Key() {
    std::string key(1, static_cast<char>('a' + Pick(8)));
    return key.append(Pick(4), Pick(2) == 0 ? '\0' : '\xff');
  }
  KeyRange Range() {
    KeyRange range{Pick(6) == 0 ? "" : Key(), Pick(6) == 0 ? "" : Key()};
    return range.Empty() ? KeyRange{range.end, range.start + "x"} : range;
  }
  static std::string Stored(const std::string& key, VersionKind kind, const std::string& value) {
    if (kind != VersionKind::kValue) return Encode(Version{.kind = kind});
    return Encode(Version{.crc32c = ValueChecksum(key, value), .value = value});
  }
  void Both(const std::string& key, const std::string& value, WriteBatch& batch) {
    batch.Put(key, value);
    ToModel(key, value);
  }
  void ToModel(const std::string& key, const std::string& value) {
    auto batch = model_.NewBatch();
    batch->Put(key, value);
    EXPECT_TRUE(model_.Write(*batch).ok());
  }

  void WriteVersion() {
    now_ = now_ + 1;
    std::string key = Key();
    auto kind = static_cast<VersionKind>(Pick(2) == 0 ? 0 : Pick(3));
    auto batch = base_->NewBatch();
    Both(VersionKey(kLayersGroup, key, now_), Stored(key, kind, absl::StrCat(now_.value())),
         *batch);
    EXPECT_TRUE(base_->Write(*batch).ok());
  }

  void Commit() {
    Timestamp token = now_ + 1;
    now_ = now_ + 2;
    std::vector<KeyRange> ranges = Subtract({Range()}, Pick(3) == 0 ? Range() : KeyRange{"y", "z"});
    if (ranges.empty()) return;
    auto batch = base_->NewBatch();
    if (Pick(5) == 0) {
      std::string key = Key();
      Both(VersionKey(kLayersGroup, key, now_), Stored(key, VersionKind::kOutcome, ""), *batch);
    }
    if (Pick(2) == 0) {
      Replace(ranges);
      engine_->Add({{now_, LayerKind::kTombstone, token}, ranges}, *batch);
    }
    if (Pick(3) != 0 && StageRows(ranges, token, *batch))
      engine_->Add({{now_, LayerKind::kRows, token}, ranges}, *batch);
    EXPECT_TRUE(base_->Write(*batch).ok());
  }

  void Replace(const std::vector<KeyRange>& ranges) {
    for (const KeyRange& range : ranges) {
      for (const auto& [key, value] : Live(model_, range, now_ - 1, false))
        ToModel(VersionKey(kLayersGroup, key, now_), Stored(key, VersionKind::kTombstone, ""));
    }
  }

  bool StageRows(const std::vector<KeyRange>& ranges, Timestamp token, WriteBatch& batch) {
    std::map<std::string, bool> rows;
    for (uint64_t i = Pick(40); i > 0; --i) {
      std::string key = Key();
      for (const KeyRange& range : ranges) {
        if (range.Contains(key)) rows[key] = Pick(5) == 0;
      }
    }
    RowBlockBuilder builder;
    for (const auto& [key, deletes] : rows) {
      std::string value = absl::StrCat("bulk", now_.value());
      builder.Add({.key = key, .value = value, .deletes = deletes});
      ToModel(VersionKey(kLayersGroup, key, now_),
              Stored(key, deletes ? VersionKind::kTombstone : VersionKind::kValue, value));
      if (Pick(4) == 0 || key == rows.rbegin()->first)
        batch.Put(BlockKey(kLayersGroup, token, key), builder.Finish());
    }
    return !rows.empty();
  }

  void Erase() {
    KeyRange range = Range();
    auto [lower, upper] = VersionBounds(kLayersGroup, range);
    for (Engine* engine : {base_, static_cast<Engine*>(&model_)}) {
      auto batch = engine->NewBatch();
      batch->DeleteRange(lower, upper);
      if (engine == base_) engine_->Erase(range, kTimestampMax, *batch);
      EXPECT_TRUE(engine->Write(*batch).ok());
    }
  }

  void Maintain() {
    SharedLayers layers = engine_->layers();
    if (layers == nullptr) return;
    const Layer& layer = layers->layers()[Pick(layers->layers().size())];
    auto batch = base_->NewBatch();
    std::optional<KeyRange> done = layer.id.kind == LayerKind::kRows
                                       ? TakeRows(layers, layer, *batch)
                                       : TakeTombstone(*layers, layer, *batch);
    if (!done) return;
    engine_->Shrink(layer.id, *done, *batch);
    EXPECT_TRUE(base_->Write(*batch).ok());
  }

  std::optional<KeyRange> TakeRows(const SharedLayers& layers, const Layer& layer,
                                   WriteBatch& batch) {
    const LayerSet::Rows& rows = *std::ranges::find(layers->rows(), layer.id, &Layer::id);
    if (Pick(2) == 0) return WriteRows(*engine_, rows, limits_, batch).value();
    LayerFile file(engine_, layers, &rows, limits_);
    while (file.Step()) {
    }
    // As after a crash: the file is ingested, and the layer is unchanged.
    if (Pick(5) == 0) return std::nullopt;
    return file.result().value();
  }

  std::optional<KeyRange> TakeTombstone(const LayerSet& layers, const Layer& layer,
                                        WriteBatch& batch) {
    if (layer.id.at > safe_point_) {
      bool older_rows = !layers.rows().empty() && layers.rows().front().id.at < layer.id.at;
      if (older_rows) return std::nullopt;
      return ExpandTombstone(*engine_, layer, limits_, batch).value();
    }
    Purged purged = PurgeHidden(*engine_, layer, limits_, batch).value();
    engine_->Erase(purged.range, layer.id.at, batch);
    if (purged.hidden) engine_->DeleteAndNote(*purged.hidden, batch);
    purged_ = std::max(purged_, layer.id.at);
    return purged.range;
  }

  static Pairs Live(const View& view, const KeyRange& range, Timestamp at, bool reverse) {
    Pairs pairs;
    auto row = [&](const std::string& key, Timestamp timestamp, const Version& version) {
      pairs.emplace_back(key, absl::StrCat(std::string(version.value), "@", timestamp.value()));
      return true;
    };
    auto scanned =
        MvccReader(&view, kLayersGroup).Scan({.range = range, .at = at, .reverse = reverse}, row);
    EXPECT_TRUE(scanned.ok()) << scanned.status();
    return pairs;
  }

  // The versions above `above`, forwards or backwards.
  static Pairs Versions(const View& view, const KeyRange& range, Timestamp above, bool hint,
                        bool reverse) {
    IterateOptions options{.above = hint ? above : Timestamp()};
    std::tie(options.lower, options.upper) = VersionBounds(kLayersGroup, range);
    Pairs pairs;
    auto it = view.NewIterator(options);
    reverse ? it->SeekForPrev(options.upper) : it->Seek(options.lower);
    for (; it->Valid(); reverse ? it->Prev() : it->Next()) {
      if (TimestampOf(it->key()) > above) pairs.emplace_back(it->key(), it->value());
    }
    EXPECT_TRUE(it->status().ok()) << it->status();
    return pairs;
  }

  void CompareSeeks(const View& view, Timestamp at) {
    std::string key = Key();
    auto found = MvccReader(&view, kLayersGroup).Get(key, at).value();
    auto expected = MvccReader(&model_, kLayersGroup).Get(key, at).value();
    EXPECT_EQ(found ? found->bytes : "none", expected ? expected->bytes : "none");
    std::string position = VersionKey(kLayersGroup, key, at + 1);
    EXPECT_EQ(view.Get(position).value(), model_.Get(position).value());
    if (purged_) return;
    IterateOptions options;
    std::tie(options.lower, options.upper) = VersionBounds(kLayersGroup, KeyRange());
    auto it = view.NewIterator(options);
    auto model = model_.NewIterator(options);
    for (int i = 0; i < 12; ++i) {
      uint64_t move = Pick(i > 0 && model->Valid() ? 4 : 2);
      position = VersionKey(kLayersGroup, Key(), Timestamp(1 + Pick(now_.value())));
      for (Iterator* each : {it.get(), model.get()}) {
        if (move == 0) each->Seek(position);
        if (move == 1) each->SeekForPrev(position);
        if (move == 2) each->Next();
        if (move == 3) each->Prev();
      }
      ASSERT_EQ(it->Valid(), model->Valid()) << move;
      if (!it->Valid()) continue;
      ASSERT_EQ(it->key(), model->key()) << move;
      ASSERT_EQ(it->value(), model->value());
    }
  }

  void Compare() {
    std::unique_ptr<View> snapshot = Pick(2) == 0 ? engine_->Snapshot() : nullptr;
    const View& view = snapshot != nullptr ? *snapshot : *engine_;
    Timestamp at = Pick(2) == 0 ? now_ : safe_point_ + Pick(now_.value() - safe_point_.value());
    KeyRange range = Pick(2) == 0 ? KeyRange() : Range();
    bool reverse = Pick(3) == 0;
    EXPECT_EQ(Live(view, range, at, reverse), Live(model_, range, at, reverse));
    EXPECT_EQ(Versions(view, range, purged_, false, reverse),
              Versions(model_, range, purged_, false, reverse));
    // With the hint, pairs that were erased may appear.
    Pairs changed = Versions(view, range, at, true, false);
    Pairs expected = Versions(model_, range, at, false, false);
    EXPECT_TRUE(std::ranges::includes(changed, expected));
    CompareSeeks(view, at);
  }

  Engine* const base_;
  const std::shared_ptr<LayeredEngine> engine_;
  MemoryEngine model_;
  Random random_;
  LayerLimits limits_;
  Timestamp now_{10};
  Timestamp safe_point_{1};
  Timestamp purged_;  // versions up to here may have been removed
};

TEST(LayersTest, ReadLikeOrdinaryVersionsInMemory) {
  for (uint64_t seed = 1; seed <= 100 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    MemoryEngine base;
    LayersModel model(&base, seed);
    model.Run(120);
    model.Finish();
  }
}

TEST(LayersTest, ReadLikeOrdinaryVersionsInRocksDb) {
  for (uint64_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    ScratchDirectory directory;
    auto base = RocksEngine::Open(directory.path() + "/data", {});
    ASSERT_TRUE(base.ok()) << base.status();
    LayersModel model(base->get(), seed);
    model.Run(200);
    model.Finish();
  }
}

// Rows are not ingested while disk space is low, so their layer must not hold back other garbage.
TEST(LayersTest, CompactionsKeepOnlyTheTombstonesAboveALayer) {
  MemoryEngine base;
  LayeredEngine engine(&base, kLayersGroup);
  auto batch = base.NewBatch();
  RowBlockBuilder builder;
  builder.Add({.key = "a", .value = "row"});
  batch->Put(BlockKey(kLayersGroup, Timestamp(1), "a"), builder.Finish());
  engine.Add({{Timestamp(2), LayerKind::kRows, Timestamp(1)}, {KeyRange()}}, *batch);
  const std::string overwritten = VersionKey(kLayersGroup, "a", Timestamp(3));
  batch->Put(overwritten, Encode(Version{.crc32c = ValueChecksum("a", "put"), .value = "put"}));
  batch->Put(VersionKey(kLayersGroup, "a", Timestamp(4)),
             Encode(Version{.kind = VersionKind::kTombstone}));
  ASSERT_TRUE(base.Write(*batch).ok() && base.Flush().ok());

  base.Collect(GcFilter([](GroupId) { return Timestamp(5); }, /*sees_all_levels=*/true,
                        [&](GroupId group) { return DurableLayerPin(base, group).value(); }));
  EXPECT_FALSE(base.Get(overwritten).value());
  EXPECT_FALSE(MvccReader(&engine, kLayersGroup).Get("a", Timestamp(5)).value());
}

TEST(LayersTest, ARangeTombstoneDeletesAKeyWhoseOwnTombstoneIsHidden) {
  MemoryEngine base;
  LayeredEngine engine(&base, kLayersGroup);
  auto batch = base.NewBatch();
  batch->Put(VersionKey(kLayersGroup, "a", Timestamp(1)),
             Encode(Version{.crc32c = ValueChecksum("a", "put"), .value = "put"}));
  batch->Put(VersionKey(kLayersGroup, "a", Timestamp(2)),
             Encode(Version{.kind = VersionKind::kTombstone}));
  engine.Hide({Timestamp(1), Timestamp(2)});
  engine.Add({{Timestamp(4), LayerKind::kTombstone, Timestamp(3)}, {KeyRange()}}, *batch);
  ASSERT_TRUE(base.Write(*batch).ok());

  EXPECT_TRUE(MvccReader(&engine, kLayersGroup).Get("a", Timestamp(3)).value());
  EXPECT_FALSE(MvccReader(&engine, kLayersGroup).Get("a", Timestamp(4)).value());
  // Watches and backups need the delete as a version.
  EXPECT_TRUE(engine.Get(VersionKey(kLayersGroup, "a", Timestamp(4))).value());
}

// The expansion of a range tombstone seeks each replaced key, and most of them may have no row.
TEST(LayersTest, AscendingSeeksBetweenRowsDoNotReadTheBlockAgain) {
  MemoryEngine base;
  RowBlockBuilder builder;
  for (const char* key : {"a", "c", "e"}) builder.Add({.key = key, .value = "row"});
  auto batch = base.NewBatch();
  batch->Put(BlockKey(kLayersGroup, Timestamp(1), "e"), builder.Finish());
  ASSERT_TRUE(base.Write(*batch).ok());
  const LayerSet layers(kLayersGroup,
                        {{{Timestamp(2), LayerKind::kRows, Timestamp(1)}, {KeyRange{"", "e"}}}});
  CountingView view(&base);
  RowsIterator it(view, kLayersGroup, &layers.rows().front(), {});
  for (const char* gap : {"b", "d"}) {
    for (int i = 100; i < 200; ++i) {
      it.Seek(VersionKey(kLayersGroup, absl::StrCat(gap, i), Timestamp(2)));
      ASSERT_EQ(it.Valid() ? it.user_key() : "none", *gap == 'b' ? "c" : "none");
    }
  }
  EXPECT_EQ(view.TakeSteps(), 1u);
}

TEST(LayersTest, AFileIsNotIngestedAfterItsKeysWereErased) {
  MemoryEngine base;
  auto engine = std::make_shared<LayeredEngine>(&base, kLayersGroup);
  auto batch = base.NewBatch();
  RowBlockBuilder builder;
  builder.Add({.key = "a", .value = "1"});
  batch->Put(BlockKey(kLayersGroup, Timestamp(1), "a"), builder.Finish());
  engine->Add({{Timestamp(2), LayerKind::kRows, Timestamp(1)}, {KeyRange()}}, *batch);
  ASSERT_TRUE(base.Write(*batch).ok());
  SharedLayers layers = engine->layers();
  LayerFile file(engine, layers, &layers->rows().front(), LayerLimits());
  ASSERT_TRUE(file.Step());
  EXPECT_EQ(DurableLayerPin(base, kLayersGroup).value(), Timestamp(1));
  ASSERT_TRUE(file.Step());

  batch = base.NewBatch();
  engine->Erase(KeyRange(), kTimestampMax, *batch);
  ASSERT_TRUE(base.Write(*batch).ok());
  EXPECT_FALSE(file.Step());
  EXPECT_TRUE(absl::IsAborted(file.result().status()));
  for (const auto& [key, value] : base.contents()) EXPECT_FALSE(IsVersionKey(key));
}

}  // namespace
}  // namespace kvd::storage
